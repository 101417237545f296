import { tokenIdentity, type Attribution, type Sponsor, type TokenRecord } from '../../../model/access.ts'
import { Problem } from '../../../model/problem.ts'
import type { AccessRecords } from '../../../storage/rows/access-records.ts'
import type { AuthFiles } from '../files/auth-files.ts'
import type { Trust } from './trust.ts'
import { localSubject, type Credential, type Principal } from '../credentials/principal.ts'
import { allRights, mergeGrants, noRights, Rights, type Grant } from '../rights/rights.ts'

/** The current rights of a caller. */
export interface Standing {
  rights: Rights
  /** Milliseconds since 1970, or Infinity. */
  expiresAt: number
  /** The rights while the trust has ended. Null if the caller is then not accepted. */
  withoutTrust: Rights | null
  /** The name of the caller's token. */
  token?: string
  attribution?: Attribution
}

const none = new Rights(noRights)
const all = new Rights(allRights)

/** Computes the rights of callers from the files, the rules and the tokens. */
export class Permissions {
  readonly #files: AuthFiles
  readonly #records: () => AccessRecords
  /** By identity in the files or in a certificate. Null is the anonymous caller. */
  readonly #local = new Map<string | null, Standing>()
  /** By the hash of a secret. */
  readonly #tokens = new Map<string, Standing>()
  #credentials = new WeakMap<Credential, Standing>()
  #podIssuer: string | null = null
  readonly trust: Trust

  constructor (files: AuthFiles, records: () => AccessRecords, trust: Trust) {
    this.#files = files
    this.#records = records
    this.trust = trust
  }

  get records (): AccessRecords {
    return this.#records()
  }

  /** Call this after each change of the files or of the epoch. */
  forget (): void {
    this.#local.clear()
    this.#tokens.clear()
    this.#credentials = new WeakMap()
  }

  /** Call this regularly. The expiry of a token changes no epoch, and the end of a certificate is unknown here. */
  forgetEnded (): void {
    const { now } = this.trust
    for (const [hash, { expiresAt }] of this.#tokens) if (expiresAt <= now) this.#tokens.delete(hash)
    this.#local.clear()
  }

  /** Names the issuer that this node accepts although the records do not contain it. */
  setPodIssuer (name: string | null): void {
    this.#podIssuer = name
    this.forget()
  }

  /** Returns null if the credentials were revoked. */
  standingOf (principal: Principal): Standing | null {
    switch (principal.kind) {
      case 'token': return this.#tokens.get(principal.hash) ?? this.#ofSecret(principal.hash)
      case 'issuer': return principal.credential.isValid() ? this.#ofCredential(principal.credential) : null
      case 'plugin': return { rights: all, expiresAt: Infinity, withoutTrust: all }
      case 'file': return principal.isValid() ? this.ofLocal(principal.identity) : null
      default: return this.ofLocal(principal.identity)
    }
  }

  /** @param identity a name in the files or in a certificate; null for an anonymous caller */
  ofLocal (identity: string | null): Standing {
    let standing = this.#local.get(identity)
    if (standing === undefined) {
      // The default policy gives all rights to each certificate, but applies only to nodes that have files.
      const own = this.#files.isConfigured ? this.#files.policy.value.rightsOf(identity) : none
      const subjects = identity === null ? [] : [localSubject(identity)]
      const rights = new Rights(mergeGrants(own.grant, this.#ofSubjects(subjects)))
      standing = { rights, expiresAt: Infinity, withoutTrust: own }
      this.#local.set(identity, standing)
    }
    return standing
  }

  /** Returns the rights and the expiry of a token, as limited by its ancestors and their sponsor. */
  ofToken (token: TokenRecord): { grant: Grant, expiresAt: number } {
    const line = this.records.lineOf(token)
    if (line.at(-1)!.parent !== undefined) return { grant: noRights, expiresAt: 0 }
    const { sponsor } = line.at(-1)!
    const limits = line.slice(1).map(({ rights }) => new Rights(rights))
    if (sponsor !== undefined) limits.push(this.ofSponsor(sponsor))
    return {
      grant: limits.reduce((grant, rights) => rights.limit(grant), token.rights),
      expiresAt: this.records.expiryOf(token),
    }
  }

  /**
   * Returns the reason why a token cannot write anymore, or null. Unlike the state machine, this method also knows the
   * rights that the token has lost with its creator, which can depend on the files.
   *
   * @param id see `Attribution.tokenId`
   */
  writerProblem (identity: string, id: string): Problem | null {
    const ended = this.records.endProblem(identity, id, this.trust.now)
    if (ended !== null) return ended
    const { hash } = this.records.tokenOf(identity, id)!
    const { rights } = this.standingOf({ kind: 'token', identity, hash })!
    return rights.has('write') ? null : new Problem('FORBIDDEN', { identity, role: 'write', tenant: null })
  }

  /** Describes a caller without a token, so that `ofSponsor` can find its rights after the request. */
  sponsorOf (principal: Exclude<Principal, { kind: 'anonymous' | 'token' }>): Sponsor {
    if (principal.kind !== 'issuer') return { source: principal.kind, name: principal.identity, subjects: [] }
    const { issuer, subjects } = principal.credential
    return { source: 'issuer', name: issuer, subjects: subjects.filter((each) => this.records.rules.has(each)) }
  }

  ofSponsor ({ source, name, subjects }: Sponsor): Rights {
    if (source === 'plugin') return all
    if (source === 'issuer') {
      const exists = this.records.issuers.has(name) || name === this.#podIssuer
      return exists ? new Rights(this.#ofSubjects(subjects)) : none
    }
    return source === 'certificate' || this.#files.hasCredentials(name) ? this.ofLocal(name).rights : none
  }

  isInFiles (identity: string): boolean {
    return this.#files.identities.includes(identity)
  }

  /** Adds the rights that every caller has. */
  withAnonymous (grant: Grant): Rights {
    return new Rights(mergeGrants(this.ofLocal(null).rights.grant, grant))
  }

  /** Returns false if a caller has the role `metrics` only because anonymous callers have it. */
  hasOwnMetrics (principal: Principal): boolean {
    switch (principal.kind) {
      case 'anonymous': return false
      case 'token': return this.#hasTokenMetrics(principal.hash)
      case 'issuer': return this.#ofSubjects(principal.credential.subjects).metrics
      default: return this.#hasLocalMetrics(principal.identity)
    }
  }

  #hasTokenMetrics (hash: string): boolean {
    const token = this.records.tokenByHash(hash)
    if (token === undefined || !this.ofToken(token).grant.metrics) return false
    // A local sponsor can also pass on the rights of anonymous callers.
    const { sponsor } = this.records.lineOf(token).at(-1)!
    return sponsor === undefined || sponsor.source === 'issuer' || this.#hasLocalMetrics(sponsor.name)
  }

  #hasLocalMetrics (identity: string): boolean {
    if (this.#files.isConfigured && this.#files.policy.value.ownGrantOf(identity).metrics) return true
    return this.trust.isValid && this.#ofSubjects([localSubject(identity)]).metrics
  }

  #ofSecret (hash: string): Standing | null {
    const token = this.records.tokenByHash(hash)
    if (token === undefined) return null
    const { grant, expiresAt } = this.ofToken(token)
    const identity = tokenIdentity(token.name)
    const root = this.records.rootOf(identity)
    const standing = {
      rights: this.withAnonymous(grant),
      expiresAt: hash === token.hash ? expiresAt : Math.min(expiresAt, token.previous!.expiresAt),
      withoutTrust: null,
      token: token.name,
      attribution: { tokenId: token.id ?? '', ...(root !== identity && { root }) },
    }
    this.#tokens.set(hash, standing)
    return standing
  }

  #ofCredential (credential: Credential): Standing {
    let standing = this.#credentials.get(credential)
    if (standing === undefined) {
      const { subjects, expiresAt, actor } = credential
      standing = { rights: this.withAnonymous(this.#ofSubjects(subjects)), expiresAt, withoutTrust: null }
      if (actor !== undefined) standing.attribution = { actor }
      this.#credentials.set(credential, standing)
    }
    return standing
  }

  #ofSubjects (subjects: readonly string[]): Grant {
    return subjects.flatMap((subject) => this.records.rules.get(subject)?.rights ?? []).reduce(mergeGrants, noRights)
  }
}
