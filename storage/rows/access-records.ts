import {
  tenantRoles, tokenIdentity, tokenNameOf, type AccessMode, type IssuerRecord, type RuleRecord, type TokenRecord,
} from '../../model/access.ts'
import { personBehind, type Person } from '../../model/person.ts'
import { Problem } from '../../model/problem.ts'
import type { RecipientRecord } from '../../model/sealed/recipient.ts'
import type { AccessHead, AccessItem } from './access.ts'
import { Tally } from './tally.ts'

/** The tokens, rules, issuers and recipients in memory. A change replaces the object of a record. */
export class AccessRecords {
  /** True if authentication is on for the whole cluster. */
  isEnabled = false
  mode: AccessMode = 'off'
  /** See `AccessHead.isPermissive`. */
  isPermissive: boolean | undefined
  /** See `AccessHead.epoch`. */
  epoch = 0
  /** See `AccessHead.rulesEpoch`. */
  rulesEpoch: number | undefined
  /** Signs login tokens. Null before the first login. */
  loginKey: string | null = null
  readonly tokens = new Map<string, TokenRecord>()
  readonly rules = new Map<string, RuleRecord>()
  readonly issuers = new Map<string, IssuerRecord>()
  /** By the id of the tenant, and by name. */
  readonly recipients = new Map<number, Map<string, RecipientRecord>>()
  /** The places that the tokens take in their table, for each result of `ownerOfToken`. */
  readonly places = new Tally()
  readonly #byHash = new Map<string, TokenRecord>()
  readonly #children = new Map<string, Set<string>>()
  #sortedNames: string[] | null = null

  /** The sorted names of all tokens. Later changes do not affect the list. */
  get tokenNames (): readonly string[] {
    this.#sortedNames ??= [...this.tokens.keys()].sort()
    return this.#sortedNames
  }

  get recipientCount (): number {
    return [...this.recipients.values()].reduce((sum, { size }) => sum + size, 0)
  }

  /** Returns the token whose current or previous secret has this hash. */
  tokenByHash (hash: string): TokenRecord | undefined {
    return this.#byHash.get(hash)
  }

  /**
   * Returns undefined if the token was revoked, also if another token has its name.
   *
   * @param id see `Attribution.tokenId`
   */
  tokenOf (identity: string, id: string): TokenRecord | undefined {
    const token = this.tokens.get(tokenNameOf(identity) ?? '')
    return (token?.id ?? '') === id ? token : undefined
  }

  /** Returns the time at which a token or one of its ancestors expires, or Infinity. */
  expiryOf (token: TokenRecord): number {
    return this.lineOf(token).reduce((first, { expiresAt }) => Math.min(first, expiresAt ?? Infinity), Infinity)
  }

  /**
   * Returns the problem for a write whose token is revoked or has expired. The state machine stores this problem.
   *
   * @param now milliseconds since 1970
   */
  endProblem (identity: string, id: string, now: number): Problem | null {
    const token = this.tokenOf(identity, id)
    if (token === undefined) return new Problem('UNAUTHENTICATED', { reason: 'the token was revoked', schemes: ['Bearer'] })
    const expiresAt = this.expiryOf(token)
    return now < expiresAt ? null : new Problem('CREDENTIAL_EXPIRED', { expiredAt: new Date(expiresAt).toISOString() })
  }

  /** Returns the tokens that a token has created, directly or not. The order is the same on all nodes. */
  descendantsOf (name: string): TokenRecord[] {
    const names = [name]
    for (const parent of names) for (const child of this.#children.get(parent) ?? []) names.push(child)
    return names.slice(1).sort().map((each) => this.tokens.get(each)!)
  }

  /** Returns the token, its parent, and so on. The line of a revoked token can be incomplete. */
  lineOf (token: TokenRecord): TokenRecord[] {
    const line = [token]
    for (const { parent } of line) {
      const next = parent === undefined ? undefined : this.tokens.get(parent)
      if (next !== undefined) line.push(next)
    }
    return line
  }

  /**
   * Returns the identity that is responsible for an identity. A token, and a token of a token, count as their creator.
   * A token that an administrator has created is its own root, like each identity that is not a token.
   */
  rootOf (identity: string): string {
    const token = this.tokens.get(tokenNameOf(identity) ?? '')
    if (token === undefined) return identity
    const top = this.#lineToRoot(token).at(-1)!
    return top.sponsor === undefined ? tokenIdentity(top.name) : top.creator!
  }

  /** Returns the root of an identity, followed by the earlier roots that can still know its secret. */
  rootsOf (identity: string): string[] {
    const token = this.tokens.get(tokenNameOf(identity) ?? '')
    const line = token === undefined ? [] : this.#lineToRoot(token)
    return [...new Set([this.rootOf(identity), ...line.flatMap(({ formerRoots = [] }) => formerRoots)])]
  }

  /** Returns the people who can know the secret of an identity. Without stored facts, the names of its roots count. */
  peopleOf (identity: string): Person[] {
    const token = this.tokens.get(tokenNameOf(identity) ?? '')
    const stored = token === undefined ? [] : this.#lineToRoot(token).flatMap(({ people = [] }) => people)
    return stored.length > 0 ? stored : this.rootsOf(identity).map(personBehind)
  }

  /** Like `lineOf`, but ends before the token of an administrator. */
  #lineToRoot (token: TokenRecord): TokenRecord[] {
    const line = this.lineOf(token)
    const admin = line.findIndex(({ rights }, at) => at > 0 && rights.admin)
    return admin === -1 ? line : line.slice(0, admin)
  }

  /** Returns true if a token has expired, or has lost the token or the issuer that it depends on. */
  hasEnded ({ expiresAt, parent, sponsor }: TokenRecord, now: number): boolean {
    if (expiresAt !== null && expiresAt <= now) return true
    if (parent !== undefined) return !this.tokens.has(parent)
    return sponsor?.source === 'issuer' && !this.issuers.has(sponsor.name)
  }

  put (item: AccessItem): void {
    if ('access' in item) this.#putHead(item.access)
    else if ('rule' in item) this.rules.set(item.rule.subject, item.rule)
    else if ('issuer' in item) this.issuers.set(item.issuer.name, item.issuer)
    else if ('loginKey' in item) this.loginKey = item.loginKey
    else if ('recipient' in item) this.#putRecipient(item.recipient)
    else if ('token' in item) this.#putToken(item.token)
  }

  delete (item: AccessItem): void {
    if ('rule' in item) this.rules.delete(item.rule.subject)
    else if ('issuer' in item) this.issuers.delete(item.issuer.name)
    else if ('recipient' in item) this.#deleteRecipient(item.recipient)
    else if ('token' in item) this.#deleteToken(item.token.name)
  }

  #putHead (head: AccessHead): void {
    Object.assign(this, head, { isEnabled: true, mode: head.isPermissive ? 'permissive' : 'enforced' })
  }

  #putRecipient (recipient: RecipientRecord): void {
    const own = this.recipients.get(recipient.tenantId) ?? new Map<string, RecipientRecord>()
    this.recipients.set(recipient.tenantId, own.set(recipient.name, recipient))
  }

  #deleteRecipient ({ tenantId, name }: RecipientRecord): void {
    const own = this.recipients.get(tenantId)!
    own.delete(name)
    if (own.size === 0) this.recipients.delete(tenantId)
  }

  #putToken (token: TokenRecord): void {
    const { name, hash, previous, parent } = token
    if (!this.#unindex(name)) this.#sortedNames = null
    this.tokens.set(name, token)
    this.places.add(ownerOfToken(token), placesOf(token))
    this.#byHash.set(hash, token)
    if (previous !== undefined) this.#byHash.set(previous.hash, token)
    if (parent !== undefined) this.#children.set(parent, (this.#children.get(parent) ?? new Set<string>()).add(name))
  }

  #deleteToken (name: string): void {
    this.#unindex(name)
    this.tokens.delete(name)
    this.#sortedNames = null
  }

  /** Returns false if the token does not exist. */
  #unindex (name: string): boolean {
    const token = this.tokens.get(name)
    if (token === undefined) return false
    const { hash, previous, parent } = token
    this.places.add(ownerOfToken(token), -placesOf(token))
    this.#byHash.delete(hash)
    if (previous !== undefined) this.#byHash.delete(previous.hash)
    if (parent === undefined) return true
    const siblings = this.#children.get(parent)!
    siblings.delete(name)
    if (siblings.size === 0) this.#children.delete(parent)
    return true
  }
}

/** Returns the identity for whose share a token counts. */
export function ownerOfToken ({ root, creator }: TokenRecord): string {
  return root ?? creator ?? ''
}

const placeBytes = 2048

/** Memory for a string in a list, in addition to its text. */
const nameBytes = 32

/** A token with long lists of tenants takes several places. The state machine uses this number. */
export function placesOf ({ rights, sponsor, formerRoots = [], people = [] }: TokenRecord): number {
  const names = [...tenantRoles.flatMap((role) => rights[role] ?? []), ...sponsor?.subjects ?? [], ...formerRoots]
  names.push(...people.map((person) => JSON.stringify(person)))
  const bytes = names.reduce((sum, name) => sum + nameBytes + name.length, 0)
  return 1 + Math.floor(bytes / placeBytes)
}
