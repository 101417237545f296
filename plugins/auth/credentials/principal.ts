import type { JobCommit } from '../../../model/commit.ts'
import type { Person } from '../../../model/person.ts'
import { Problem } from '../../../model/problem.ts'

/** A token of an issuer, after its verification. */
export interface Credential {
  /** The author of the caller's changes: `ISSUER:NAME`. */
  identity: string
  /** The name of the issuer record. */
  issuer: string
  /** The person who has started a CI job, as the issuer names them. It gives no rights. */
  actor?: string
  person?: Person
  commit?: JobCommit | undefined
  /** The caller has the rights of the rules for these subjects. */
  subjects: readonly string[]
  /** Milliseconds since 1970. */
  expiresAt: number
  /** The latest expiry of the tokens that the caller creates. The default is `expiresAt`. */
  grantsUntil?: number
  /** Returns false if the verification no longer holds. Runs for each check of a permission, so it must be fast. */
  isValid: () => boolean
}

/**
 * Verifies a bearer token. Returns null if the token has another format. Rights are cached for each object that this
 * function returns.
 *
 * @throws Problem UNAUTHENTICATED, which counts as a failed attempt; any other problem
 */
export type Verifier = (token: string) => Credential | null | Promise<Credential | null>

/** The caller of a request, according to its credentials. */
export type Principal =
  /** `certificate` is the subject of a client certificate that contains no name. */
  { kind: 'anonymous', identity: null, certificate?: string } |
  /** `passwordHash` is set if the request contains the password. */
  { kind: 'file', identity: string, isValid: () => boolean, passwordHash?: string | undefined } |
  { kind: 'certificate', identity: string, validUntil: () => number } |
  { kind: 'token', identity: string, hash: string } |
  { kind: 'plugin', identity: string } |
  { kind: 'issuer', identity: string, credential: Credential }

export const anonymous: Principal = { kind: 'anonymous', identity: null }

/** Returns the subject of an identity from the files or a certificate. A colon would make it that of an issuer. */
export function localSubject (identity: string): string {
  return `user:${identity.replaceAll('%', '%25').replaceAll(':', '%3A')}`
}

/** The reverse of `localSubject`. Returns null for the subject of an issuer. */
export function localIdentity (subject: string): string | null {
  return /^user:([^:]+)$/.exec(subject)?.[1]!.replaceAll('%3A', ':').replaceAll('%25', '%') ?? null
}

export const subjectCharactersMax = 512

export const subjectPattern = /^(user:[^:]+|(user|group):[^:]+:.+|claim:[^:]+:[^=]+=.*)$/

/** @throws Problem INVALID_FIELD */
export function checkSubject (subject: string): void {
  if (subjectPattern.test(subject) && !/[\p{Cc}\p{Cs}]/u.test(subject)) return
  throw new Problem('INVALID_FIELD', {
    field: 'subject', reason: 'must be user:NAME, user:ISSUER:NAME, group:ISSUER:GROUP or claim:ISSUER:CLAIM=VALUE, without control characters',
  })
}
