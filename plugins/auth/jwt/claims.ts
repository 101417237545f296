import { identityFault } from '../files/parsing.ts'
import type { IssuerSettings } from './settings.ts'

/** A JWT is invalid. The message is the reason. It can contain claims, but never the token. */
export class InvalidToken extends Error {
  /** The unverified claims that tell an operator which client has sent the token. */
  claimed: { iss?: string, sub?: string } = {}
}

/** The caller that the claims of a token describe. */
export interface Bearer {
  /** `ISSUER:NAME` */
  identity: string
  /** The subjects of all rules that apply to the caller. */
  subjects: string[]
  /** The person who has started a CI job. */
  actor?: string
}

/** GitHub Actions and GitLab name the person who has started a job in these claims. */
const actorClaims = ['actor', 'user_login']

/** These claims differ in each token, or are the same in all tokens of an issuer. Rules cannot use them. */
const technicalClaims = new Set(['iss', 'aud', 'exp', 'iat', 'nbf', 'jti', 'nonce', 'at_hash', 'c_hash', 'auth_time'])

/** Longer names of claims are ignored. Each value of a list repeats the name, so this limits the memory of a token. */
const claimNameCharactersMax = 200

/**
 * Returns the caller of a verified token.
 *
 * @param issuer short name of the issuer
 * @throws InvalidToken if the claims contain no usable name, or an incomplete list of groups
 */
export function bearerOf (
  issuer: string, { nameClaim, groupsClaim }: IssuerSettings, payload: Record<string, unknown>
): Bearer {
  const claims = new Map<string, string[]>()
  for (const [name, value] of Object.entries(payload)) if (!technicalClaims.has(name)) flatten(name, value, claims)
  // Some issuers let their users enter any address. Amazon Cognito sends the flag as a string.
  if (claims.has('email') && claims.get('email_verified')?.[0] !== 'true') {
    if (nameClaim === 'email') throw new InvalidToken(unverifiedReason(claims.has('email_verified')))
    claims.delete('email')
  }
  // Microsoft Entra ID replaces more than 200 groups with a URL. A node never calls a URL from a token.
  if (claims.has(`_claim_names/${groupsClaim}`)) {
    throw new InvalidToken('the issuer has omitted its groups, because there are too many. Let the issuer send only the groups that rules use')
  }
  const [name, ...otherNames] = claims.get(nameClaim) ?? []
  if (name === undefined || name === '' || otherNames.length > 0) throw new InvalidToken(`its claim "${nameClaim}" must contain one name`)
  const identity = `${issuer}:${name}`
  const fault = identityFault(identity)
  if (fault !== null) throw new InvalidToken(`its claim "${nameClaim}" is not usable: ${fault}`)
  const groups = (claims.get(groupsClaim) ?? []).map((group) => `group:${issuer}:${group}`)
  const others = [...claims].flatMap(([claim, values]) => values.map((value) => `claim:${issuer}:${claim}=${value}`))
  const actor = actorClaims.map((claim) => payload[claim]).find(isUsableName)
  return { identity, subjects: [`user:${identity}`, ...groups, ...others], ...actor !== undefined && { actor } }
}

function unverifiedReason (hasFlag: boolean): string {
  const reason = 'its email address is not verified (claim "email_verified")'
  return hasFlag ? reason : `${reason}. If the issuer omits this claim, set the issuer with --userinfo or another --name-claim`
}

function isUsableName (value: unknown): value is string {
  return typeof value === 'string' && identityFault(value) === null
}

/** Adds the values of a claim as texts. A nested claim gets a name such as `kubernetes.io/namespace`. */
function flatten (name: string, value: unknown, claims: Map<string, string[]>): void {
  // With `=` in the name, the subject would also match another claim.
  if (name.includes('=') || name.length > claimNameCharactersMax) return
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    for (const [member, inner] of Object.entries(value)) flatten(`${name}/${member}`, inner, claims)
    return
  }
  // Two large numbers can be equal after parsing.
  const values = [value].flat().filter((item) => typeof item === 'string' || typeof item === 'boolean' || Number.isSafeInteger(item))
  if (values.length > 0) claims.set(name, values.map(String))
}
