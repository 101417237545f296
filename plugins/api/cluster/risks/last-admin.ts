import type { FastifyInstance } from 'fastify'
import { riskDays, type Risk } from '../../../../model/risk.ts'
import { localIdentity } from '../../../auth/credentials/principal.ts'

const dayMs = 86_400_000

/** Returns a risk if all administrators have tokens, and the last of them expires soon. */
export function lastAdminRisks (app: FastifyInstance): Risk[] {
  const { permissions, isReplicated } = app.access
  if (!isReplicated) return []
  const horizon = permissions.trust.now + riskDays * dayMs
  let last: { name: string, expiresAt: number } | null = null
  for (const token of permissions.records.tokens.values()) {
    if (!token.rights.admin) continue
    const { grant, expiresAt } = permissions.ofToken(token)
    if (!grant.admin) continue
    if (expiresAt > horizon) return []
    if (last === null || expiresAt > last.expiresAt) last = { name: token.name, expiresAt }
  }
  if (last === null || hasOtherAdmin(app)) return []
  const date = new Date(last.expiresAt).toISOString()
  return [{
    problem: `The last credential with the admin role, the token ${last.name}, ends on ${date}.`,
    solution: 'A token cannot extend itself. Give the role to a person: changewell rules --help. ' +
      'Or follow "Replace a lost token" in docs/operating/access.md.',
    date,
  }]
}

/** Returns true if a password, a token file, a certificate or an issuer can give the role. */
function hasOtherAdmin ({ access, config }: FastifyInstance): boolean {
  const { permissions } = access
  const { rules, issuers } = permissions.records
  const hasIssuer = issuers.size > 0 || config.authServiceAccounts
  const source = config.clientCa === '' ? 'file' : 'certificate'
  const isIssued = hasIssuer &&
    [...rules.values()].some(({ subject, rights }) => rights.admin && !localIdentity(subject))
  return isIssued || access.list().some(({ identity: name, admin }) => (
    name === null ? admin : permissions.ofSponsor({ source, name, subjects: [] }).grant.admin))
}
