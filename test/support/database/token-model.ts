import { tokenNameOf, type TokenRecord } from '../../../model/access.ts'
import type { AccessCommand, Command, LeaseGrant, WriteCommand } from '../../../model/types.ts'

/** A simple model of tokens and their leases at cluster version 3, for the commands of `tokenCommand`. */
export class TokenModel {
  readonly tokens = new Map<string, TokenRecord>()
  readonly leases = new Map<string, LeaseGrant>()
  /** The lease of each key that has one. */
  readonly leasedKeys = new Map<string, string>()
  epoch = 0
  #rulesEpoch = 0

  /** Returns the code of the rejection, or null. */
  execute (command: Command): string | null {
    if (command.kind === 'access') return this.#changeAccess(command)
    if (command.kind === 'write') return this.#write(command)
    if (command.kind === 'lease-grant' && !this.leases.has(command.lease.id)) this.leases.set(command.lease.id, command.lease)
    if (command.kind !== 'lease-revoke') return null
    for (const [key, lease] of this.leasedKeys) if (lease === command.id) this.leasedKeys.delete(key)
    return this.leases.delete(command.id) ? null : 'LEASE_NOT_FOUND'
  }

  #changeAccess ({ change, epoch, expectedTokens = [], timestamp }: AccessCommand): string | null {
    if (change.action === 'token-expire') {
      const ended = change.names.filter((name) => this.#hasEnded(name, timestamp))
      for (const name of ended) this.#delete(name)
      if (ended.length > 0) this.epoch++
      return null
    }
    const isCurrent = epoch >= this.#rulesEpoch && expectedTokens.every(({ name, id, hash }) => (
      this.#exists(name, id) && [undefined, this.tokens.get(name)!.hash].includes(hash)))
    if (!isCurrent) return 'ACCESS_CHANGED'
    if (change.action === 'token-create') {
      if (this.tokens.has(change.token.name)) return 'TOKEN_EXISTS'
      this.tokens.set(change.token.name, change.token)
      this.epoch ||= 1
      return null
    }
    if (change.action === 'token-rotate') {
      if (!this.tokens.has(change.token.name)) return 'TOKEN_NOT_FOUND'
      this.tokens.set(change.token.name, change.token)
    } else if (change.action === 'token-revoke') {
      if (!this.tokens.has(change.name)) return 'TOKEN_NOT_FOUND'
      this.#delete(change.name)
    } else {
      this.#rulesEpoch = this.epoch + 1
    }
    this.epoch++
    return null
  }

  #write ({ author, attribution, timestamp, then }: WriteCommand): string | null {
    const [name, tokenId] = [tokenNameOf(author!)!, attribution!.tokenId!]
    if (!this.#exists(name, tokenId)) return 'UNAUTHENTICATED'
    if (this.#isExpired(name, timestamp) || this.#isExpired(this.tokens.get(name)!.parent, timestamp)) return 'CREDENTIAL_EXPIRED'
    const { key, lease } = then[0]!
    if (lease === undefined) {
      this.leasedKeys.delete(key!)
      return null
    }
    const grant = this.leases.get(lease)
    if (grant?.holder !== author || grant?.tokenId !== tokenId) return 'LEASE_NOT_FOUND'
    this.leasedKeys.set(key!, lease)
    return null
  }

  #exists (name: string, id: string): boolean {
    return this.tokens.has(name) && (this.tokens.get(name)!.id ?? '') === id
  }

  #isExpired (name: string | undefined, now: number): boolean {
    return (this.tokens.get(name ?? '')?.expiresAt ?? Infinity) <= now
  }

  #hasEnded (name: string, now: number): boolean {
    const parent = this.tokens.get(name)?.parent
    return this.#isExpired(name, now) || (parent !== undefined && !this.tokens.has(parent))
  }

  #delete (name: string): void {
    this.tokens.delete(name)
    for (const child of this.tokens.values()) if (child.parent === name) this.#delete(child.name)
  }
}
