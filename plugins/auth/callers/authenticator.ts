import type { FastifyRequest } from 'fastify'
import { loginPrefix, secretPrefix, tokenIdentity } from '../../../model/access.ts'
import { Problem } from '../../../model/problem.ts'
import { authorizationOf } from '../../http/feed-cookie.ts'
import { clientNetwork, FailureLimiter } from '../credentials/failure-limiter.ts'
import { readLoginToken } from '../credentials/login-token.ts'
import { Passwords, type Hashes } from '../files/password-file.ts'
import type { Permissions } from './permissions.ts'
import { anonymous, type Credential, type Principal, type Verifier } from '../credentials/principal.ts'
import { digestOf, type Tokens } from '../files/token-file.ts'

export interface AuthenticatorOptions {
  /** Returns the current password hashes. Null without a password file. */
  hashes: (() => Hashes) | null
  /** Returns the current tokens. Null without a token file. */
  tokens: (() => Tokens) | null
  permissions: Permissions
  /** Returns true if the cluster has replicated tokens. */
  isReplicated: () => boolean
  /** Failed attempts allowed per minute from one address. */
  failuresMax: number
}

/**
 * The limit for a user name is this many times the limit for an address. With a lower limit for user names, an attacker
 * could easily lock out a user by trying many passwords.
 */
const nameLimitFactor = 10

/** Maximum length of an identity. The failure limiter truncates longer names, to limit its memory usage. */
const nameCharactersMax = 256

type FilePrincipal = Extract<Principal, { kind: 'file' }>

/**
 * Identifies the caller of a request. The Authorization header takes precedence over the client certificate. Invalid
 * credentials are rejected even if an anonymous caller would have access. Cached passwords and valid tokens are never
 * rate limited, so an attacker who tries many passwords cannot lock out an active user.
 */
export class Authenticator {
  /** Verifies the bearer tokens that are neither in the files nor in the cluster. */
  verifier: Verifier = () => null
  readonly #options: AuthenticatorOptions
  readonly #passwords: Passwords
  readonly #addressLimiter: FailureLimiter
  readonly #nameLimiter: FailureLimiter

  constructor (options: AuthenticatorOptions) {
    const { hashes, failuresMax } = options
    this.#options = options
    this.#passwords = new Passwords(hashes ?? (() => new Map()))
    this.#addressLimiter = new FailureLimiter(failuresMax)
    this.#nameLimiter = new FailureLimiter(failuresMax * nameLimitFactor)
  }

  /** Authentication schemes for the `WWW-Authenticate` header. */
  get schemes (): string[] {
    const { hashes, tokens, isReplicated } = this.#options
    return [...hashes === null ? [] : ['Basic'], ...tokens === null && !isReplicated() ? [] : ['Bearer']]
  }

  /**
   * @throws Problem UNAUTHENTICATED for invalid credentials; TOO_MANY_ATTEMPTS if a limit prevented the check;
   * NOT_READY if the tokens of this node may be outdated
   */
  identify (request: FastifyRequest): Principal | Promise<Principal> {
    const authorization = authorizationOf(request)
    // Without password and token files, only client certificates identify callers.
    if (authorization === undefined || this.schemes.length === 0) {
      const { clientCertificate } = request
      if (clientCertificate === null) return anonymous
      const { identity, subject, expiresAt } = clientCertificate
      if (identity === null) return { kind: 'anonymous', identity, certificate: subject }
      return { kind: 'certificate', identity, validUntil: () => expiresAt }
    }
    const [, scheme = '', credentials = ''] = /^([A-Za-z]+) +(\S+) *$/.exec(authorization) ?? []
    // A connection has no address after a reset. All such requests share one limit.
    const address = clientNetwork(request.ip ?? 'unknown')
    if (scheme.toLowerCase() === 'bearer') return this.#bearer(credentials, address)
    if (scheme.toLowerCase() === 'basic') return this.#basic(credentials, address)
    throw this.#unauthenticated('the Authorization header is malformed or has an unsupported scheme')
  }

  #bearer (token: string, address: string): Principal | Promise<Principal> {
    const { tokens, permissions: { trust }, isReplicated } = this.#options
    const digest = digestOf(token)
    const identity = tokens?.().identityOf(digest) ?? null
    if (identity !== null) return { kind: 'file', identity, isValid: () => tokens!().identityOf(digest) === identity }
    if (token.startsWith(secretPrefix)) {
      const hash = digest.toString('hex')
      // This node may not have applied the creation of the token yet.
      return (trust.isValid ? this.#replicated(hash) : null) ??
        this.#whenCurrent(() => this.#replicated(hash) ?? this.#accept(null, address))
    }
    if (token.startsWith(loginPrefix)) {
      // Like a password, a login needs no leader once this node has the key.
      const hasKey = this.#options.permissions.records.loginKey !== null
      return hasKey ? this.#login(token, address) : this.#whenCurrent(() => this.#login(token, address))
    }
    const needsTrust = isReplicated() && !trust.isValid
    return needsTrust ? this.#whenCurrent(() => this.#verify(token, address)) : this.#verify(token, address)
  }

  async #whenCurrent (identify: () => Principal | Promise<Principal>): Promise<Principal> {
    const { trust } = this.#options.permissions
    if (!await trust.renew()) throw trust.problem
    return identify()
  }

  #replicated (hash: string): Principal | null {
    const token = this.#options.permissions.records.tokenByHash(hash)
    return token === undefined ? null : { kind: 'token', identity: tokenIdentity(token.name), hash }
  }

  #login (token: string, address: string): Principal {
    const { hashes, permissions: { records: { loginKey }, trust } } = this.#options
    const hashOf = (user: string): string | undefined => hashes?.().get(user)
    const login = loginKey === null ? null : readLoginToken(token, hashOf, loginKey)
    if (login === null) throw this.#countFailure(address, 'the login is invalid, for example because the password has changed')
    const [hash, expiresAt] = [hashOf(login.user), login.expiresAt ?? Infinity]
    if (trust.now >= expiresAt) throw new Problem('CREDENTIAL_EXPIRED', { expiredAt: new Date(expiresAt).toISOString() })
    return { kind: 'file', identity: login.user, isValid: () => hashOf(login.user) === hash && trust.now < expiresAt }
  }

  #verify (token: string, address: string): Principal | Promise<Principal> {
    const reject = (error: unknown): never => {
      const isFailure = error instanceof Problem && error.code === 'UNAUTHENTICATED'
      throw isFailure ? this.#countFailure(address, (error as Problem<'UNAUTHENTICATED'>).params.reason) : error
    }
    let found
    try {
      found = this.verifier(token)
    } catch (error) {
      return reject(error)
    }
    if (found instanceof Promise) return found.then((each) => this.#accept(each, address), reject)
    return this.#accept(found, address)
  }

  #accept (credential: Credential | null, address: string): Principal {
    if (credential === null) throw this.#countFailure(address, 'the token is invalid')
    return { kind: 'issuer', identity: credential.identity, credential }
  }

  #basic (credentials: string, address: string): Principal | Promise<Principal> {
    const [, name = null, password = ''] = /^([^:]*):(.*)$/s.exec(Buffer.from(credentials, 'base64').toString()) ?? []
    if (name === null) throw this.#unauthenticated('the Basic credentials have no colon between user name and password')
    const { hashes } = this.#options
    if (hashes === null) throw this.#countFailure(address, 'this node accepts only bearer tokens')
    const hash = hashes().get(name)
    const identification: FilePrincipal = {
      kind: 'file', identity: name, passwordHash: hash, isValid: () => hash !== undefined && hashes().get(name) === hash,
    }
    if (this.#passwords.isCached(name, password)) return identification
    return this.#checkPassword(identification, name, password, address)
  }

  async #checkPassword (
    identification: FilePrincipal, name: string, password: string, address: string
  ): Promise<Principal> {
    const isNew = !this.#passwords.isPending(name, password)
    const limitedName = name.slice(0, nameCharactersMax)
    if (isNew) {
      this.#assertNoWait(this.#addressLimiter.waitSeconds(address))
      this.#assertNoWait(this.#nameLimiter.waitSeconds(limitedName))
      if (this.#passwords.isQueueFull) this.#assertNoWait(1)
      this.#addressLimiter.add(address)
      this.#nameLimiter.add(limitedName)
    }
    const isCorrect = await this.#passwords.check(name, password)
    if (isCorrect && isNew) {
      this.#addressLimiter.undo(address)
      this.#nameLimiter.undo(limitedName)
    }
    // The password file may have been reloaded during the check.
    if (isCorrect && identification.isValid()) return identification
    throw this.#unauthenticated('the user name or password is wrong')
  }

  /** Counts a failed attempt that needed no password check, such as an invalid token. */
  #countFailure (address: string, reason: string): Problem {
    this.#assertNoWait(this.#addressLimiter.waitSeconds(address))
    this.#addressLimiter.add(address)
    return this.#unauthenticated(reason)
  }

  #assertNoWait (retryAfterSeconds: number): void {
    if (retryAfterSeconds > 0) throw new Problem('TOO_MANY_ATTEMPTS', { retryAfterSeconds })
  }

  #unauthenticated (reason: string): Problem {
    return new Problem('UNAUTHENTICATED', { reason, schemes: this.schemes })
  }
}
