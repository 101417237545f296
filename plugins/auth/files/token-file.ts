import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { identityFault, linesOf, type Parsed } from './parsing.ts'

/** Minimum length of a token. Shorter tokens could be guessed. */
const tokenCharactersMin = 20

/** Characters of a bearer token (RFC 6750, section 2.1). */
const tokenPattern = /^[A-Za-z0-9._~+/-]+=*$/

/** A name such as `team #1` has no comment. */
const trailingComment = /\s+#(?!\d).*$/

/** Maps bearer tokens to identities. Only the SHA-256 digests of tokens are kept. */
export class Tokens {
  readonly #tokens = new Map<string, { digest: Buffer, identity: string }>()
  /**
   * Secret for hashing the map keys. Without this secret, the duration of a lookup could help attackers to guess a
   * token.
   */
  readonly #secret = randomBytes(32)
  readonly #identities = new Set<string>()

  get size (): number {
    return this.#tokens.size
  }

  /** Returns false if the token already exists. */
  add (digest: Buffer, identity: string): boolean {
    const key = this.#key(digest)
    if (this.#tokens.has(key)) return false
    this.#tokens.set(key, { digest, identity })
    this.#identities.add(identity)
    return true
  }

  identityOf (digest: Buffer): string | null {
    if (this.#tokens.size === 0) return null
    const found = this.#tokens.get(this.#key(digest))
    return found !== undefined && timingSafeEqual(found.digest, digest) ? found.identity : null
  }

  identities (): ReadonlySet<string> {
    return this.#identities
  }

  #key (digest: Buffer): string {
    return createHmac('sha256', this.#secret).update(digest).digest('base64')
  }
}

export function digestOf (token: string): Buffer {
  return createHash('sha256').update(token).digest()
}

/**
 * Parses a token file. Each line has a token, white space and an identity. The token is either plain text or `sha256:`
 * with its SHA-256 digest in hex. An identity can have several tokens.
 */
export function parseTokens (text: string): Parsed<Tokens> {
  const value = new Tokens()
  const faults: Parsed<Tokens>['faults'] = []
  for (const { line, content } of linesOf(text)) {
    const [, token = content, name = ''] = /^(\S+)\s+(.*)$/.exec(content.replace(trailingComment, '')) ?? []
    const reason = name === '' ? 'missing name after the token' : identityFault(name) ?? tokenFault(token)
    if (reason !== null) faults.push({ line, reason })
    else if (!value.add(parseDigest(token), name)) faults.push({ line, reason: 'duplicate token; remove one' })
  }
  if (value.size === 0 && faults.length === 0) faults.push({ line: 0, reason: 'the file contains no tokens; add a line with a token and a name' })
  return { value, faults }
}

/** Returns why a token is invalid, or null. The reason never contains the token, because faults are logged. */
function tokenFault (token: string): string | null {
  if (token.startsWith('sha256:')) {
    return /^sha256:[0-9a-fA-F]{64}$/.test(token)
      ? null
      : 'sha256: must be followed by 64 hex digits; create them with: printf %s "$TOKEN" | sha256sum'
  }
  if (!tokenPattern.test(token)) return 'the token contains invalid characters; create a token with: openssl rand -hex 32'
  if (token.length >= tokenCharactersMin) return null
  return `the token has ${token.length} characters, but at least ${tokenCharactersMin} are required; create a token with: openssl rand -hex 32`
}

function parseDigest (token: string): Buffer {
  return token.startsWith('sha256:') ? Buffer.from(token.slice('sha256:'.length), 'hex') : digestOf(token)
}
