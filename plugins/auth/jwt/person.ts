import { personNamed, type Person } from '../../../model/person.ts'
import { identityFault } from '../files/parsing.ts'
import type { Bearer } from './claims.ts'
import type { IssuerSettings } from './settings.ts'

/** Returns the person who has signed in, or who has started the job. */
export function personOf (
  issuer: string, { url, clientId }: IssuerSettings, { identity, actor }: Bearer, claims: Record<string, unknown>
): Person {
  const first = (...names: string[]): string | undefined => names.map((name) => claims[name])
    .map((value) => Number.isSafeInteger(value) ? String(value) : value)
    .find((value): value is string => typeof value === 'string' && identityFault(value) === null)
  const lowered = (field: 'address' | 'login' | 'ciLogin', ...names: string[]): Person => {
    const value = first(...names)
    return value === undefined ? {} : { [field]: value.toLowerCase() }
  }
  const account = (of: string, ...names: string[]): Person => {
    const id = first(...names)
    return id === undefined ? {} : { account: { issuer: of, id } }
  }
  if (actor !== undefined) {
    // The `sub` of a job names a repository. In GitLab, `user_id` is the `sub` of the person.
    return { ...account(url, 'actor_id', 'user_id'), ...lowered('address', 'user_email'), login: actor.toLowerCase(), isStarter: true }
  }
  return {
    ...personNamed(identity.slice(issuer.length + 1)),
    // Kubernetes clusters can have the same URL. Entra ID has another `sub` for each client, but one `oid`.
    ...account(clientId === undefined ? issuer : url, 'oid', 'sub'),
    ...String(claims.email_verified) === 'true' && lowered('address', 'email'),
    ...lowered('login', 'preferred_username', 'nickname'),
    ...lowered('ciLogin', 'ci_login'),
  }
}
