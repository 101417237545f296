import { tenantRoles, tokenIdentity, type TokenRecord } from '../../../model/access.ts'
import { distinctPeople } from '../../../model/person.ts'
import { Problem } from '../../../model/problem.ts'
import type { Caller } from './caller.ts'
import type { Permissions } from './permissions.ts'
import { Rights, type Grant } from '../rights/rights.ts'

/** Maximum length of a chain of tokens in which each token has created the next one. */
export const generationsMax = 8

type Origin = Pick<TokenRecord, 'creator' | 'parent' | 'sponsor'>

/**
 * Decides what one caller may do with tokens and rules, at one moment (docs/decisions/0106). A caller can grant only
 * the rights that it has, for no longer than it has them.
 */
export class Delegation {
  readonly #caller: Caller
  readonly #permissions: Permissions
  readonly #rights: Rights
  readonly #expiresAt: number
  /** The caller's token, its parent, and so on. Empty for other credentials. */
  readonly #line: TokenRecord[]

  /** @param caller has just passed the check of its route */
  constructor (caller: Caller, permissions: Permissions) {
    const { records } = permissions
    const { expiresAt, token } = caller.standing!
    this.#caller = caller
    this.#permissions = permissions
    this.#rights = new Rights(caller.grant)
    this.#expiresAt = expiresAt
    this.#line = token === undefined ? [] : records.lineOf(records.tokens.get(token)!)
  }

  /** @throws Problem GRANT_REFUSED unless the caller has all these rights */
  assertHas (grant: Grant): void {
    const missing = this.#rights.missingFrom(grant)
    if (missing !== null) throw refused(`you do not have ${missing}, so you cannot grant it`)
  }

  sees (token: TokenRecord): boolean {
    return this.manages(token) || (this.#rights.audit && this.#caller.identity !== null)
  }

  /** Returns true if the caller may see and revoke a token. */
  manages (token: TokenRecord): boolean {
    const rights = this.#rights
    if (this.#caller.identity === null) return false
    if (rights.admin) return true
    if (this.#line.includes(token)) return token === this.#line[0]
    if (this.#hasCreated(token)) return true
    const { admin, metrics, audit = false } = token.rights
    const tenants = tenantRoles.flatMap((role) => token.rights[role] ?? [])
    return !admin && !metrics && !audit && rights.missingFrom(token.rights) === null &&
      tenants.every((name) => rights.covers('write', name))
  }

  /** @throws Problem TOKEN_NOT_FOUND, which does not reveal whether the token exists */
  managed (name: string): TokenRecord {
    const token = this.#permissions.records.tokens.get(name)
    if (token === undefined || !this.manages(token)) throw new Problem('TOKEN_NOT_FOUND', { name })
    return token
  }

  /**
   * Returns a new token.
   *
   * @param seconds the lifetime, or undefined for the longest one that the caller can grant
   * @throws Problem GRANT_REFUSED
   */
  create (name: string, rights: Grant, seconds: number | undefined, hash: string): TokenRecord {
    const { now } = this.#permissions.trust
    this.#assertCanOwn(1)
    this.assertHas(rights)
    const expiresAt = this.#checkedExpiry(seconds === undefined ? this.#grantsUntil : now + seconds * 1000)
    const origin = this.#origin
    const people = origin.sponsor?.source === 'issuer' && { people: this.#caller.people }
    return { name, rights, hash, expiresAt, ...origin, ...people, createdAt: now }
  }

  /**
   * Returns a token with a new secret. The caller learns this secret, so the rules for a new token apply, and the
   * caller takes the place of the creator.
   *
   * @param seconds the new lifetime, or undefined to keep the expiry
   * @throws Problem GRANT_REFUSED
   */
  rotate (token: TokenRecord, seconds: number | undefined, overlapSeconds: number, hash: string): TokenRecord {
    const { records, trust: { now } } = this.#permissions
    const { creator, parent, sponsor, ...kept } = token
    const { principal } = this.#caller
    const isOwn = token === this.#line[0]
    if (isOwn && principal.kind === 'token' && principal.hash !== token.hash) throw refused('this secret was replaced, so it cannot rotate its token')
    if (!isOwn) {
      if (this.#line.includes(token)) throw refused(`your token depends on the token "${token.name}", so it cannot rotate that token`)
      const depth = records.lineOf(token).length
      const depths = new Set(records.descendantsOf(token.name).map((each) => records.lineOf(each).length))
      this.#assertCanOwn(Math.max(depth, ...depths) - depth + 1)
      this.assertHas(token.rights)
    }
    const { expiresAt: current } = this.#permissions.ofToken(token)
    if (seconds === undefined && current <= now) throw refused(`the token "${token.name}" has expired, so it needs a new lifetime`)
    const expiresAt = this.#checkedExpiry(seconds === undefined ? current : now + seconds * 1000)
    // The previous secret must not gain time or rights from the new creator.
    const gainsRights = !isOwn && new Rights(this.#permissions.ofToken(token).grant).missingFrom(token.rights) !== null
    if (gainsRights) this.#assertRevivesNone(token)
    if (current <= now) this.#assertExtendsNone(token)
    const previous = { hash: token.hash, expiresAt: Math.min(current, gainsRights ? now : now + overlapSeconds * 1000) }
    if (isOwn) return { ...token, hash, previous, expiresAt }
    const people = [...this.#rights.admin ? [] : this.#caller.people, ...records.peopleOf(tokenIdentity(token.name))]
    return { ...kept, ...this.#origin, people: distinctPeople(people), hash, previous, expiresAt }
  }

  /** The previous creator may still have the secrets of the descendants, which would get their rights back. */
  #assertRevivesNone (token: TokenRecord): void {
    const permissions = this.#permissions
    const current = new Rights(permissions.ofToken(token).grant)
    const reduced = permissions.records.descendantsOf(token.name)
      .find(({ parent, rights }) => parent === token.name && current.missingFrom(rights) !== null)
    if (reduced === undefined) return
    throw refused(`the rotation would give lost rights back to the token "${reduced.name}", which "${token.name}" has created; ` +
      'revoke or rotate that token first')
  }

  /** A descendant can have a later expiry than an expired token, and would work again. */
  #assertExtendsNone (token: TokenRecord): void {
    const { records, trust: { now } } = this.#permissions
    const unexpired = records.descendantsOf(token.name)
      .find(({ parent, expiresAt }) => parent === token.name && (expiresAt ?? Infinity) > now)
    if (unexpired === undefined) return
    throw refused(`the new lifetime would also apply to the token "${unexpired.name}", which has expired with "${token.name}"; ` +
      'revoke or rotate that token first')
  }

  #hasCreated (token: TokenRecord): boolean {
    const line = this.#permissions.records.lineOf(token)
    const { kind, identity } = this.#caller.principal
    const { creator, sponsor } = line.at(-1)!
    return kind === 'token' ? line.includes(this.#line[0]!) : sponsor?.source === kind && creator === identity
  }

  /** @param generations the length of the longest chain of tokens that the caller gets */
  #assertCanOwn (generations: number): void {
    if (this.#caller.identity === null) throw refused('anonymous callers cannot create tokens')
    if (!this.#rights.admin && !this.#rights.has('propose') && !this.#rights.has('approve')) {
      throw refused('creating a token requires the admin role, or the write, propose or approve role on a tenant')
    }
    if (this.#line.length + generations > generationsMax) {
      throw refused(`at most ${generationsMax} tokens can have created each other in a chain; use a token that is earlier in the chain`)
    }
  }

  get #grantsUntil (): number {
    const { principal } = this.#caller
    if (principal.kind === 'certificate') return principal.validUntil()
    return principal.kind === 'issuer' ? principal.credential.grantsUntil ?? this.#expiresAt : this.#expiresAt
  }

  #checkedExpiry (expiresAt: number): number | null {
    const limit = this.#grantsUntil
    if (expiresAt <= limit) return expiresAt === Infinity ? null : Math.floor(expiresAt)
    throw refused(`you can grant rights only until ${new Date(limit).toISOString()}; choose a shorter lifetime for the token`)
  }

  get #origin (): Origin {
    const { principal, identity: creator } = this.#caller
    if (principal.kind === 'token') return { creator, parent: this.#line[0]!.name }
    // An administrator can also write permanent rules. Its tokens belong to the cluster.
    if (this.#rights.admin || principal.kind === 'anonymous') return { creator }
    return { creator, sponsor: this.#permissions.sponsorOf(principal) }
  }
}

function refused (reason: string): Problem {
  return new Problem('GRANT_REFUSED', { reason })
}
