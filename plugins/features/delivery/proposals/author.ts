import type { FastifyInstance, FastifyRequest } from 'fastify'
import { distinctPeople, personBehind, type Person } from '../../../../model/person.ts'
import type { ProposalAuthor, ProposalRecord } from '../../../../model/proposal-record.ts'
import type { AccessControl } from '../../../auth/index.ts'
import type { Rights } from '../../../auth/rights/rights.ts'

/** Describes the caller, so that its rights can be checked again after the request. */
export function describeAuthor ({ access, database }: FastifyInstance, request: FastifyRequest): ProposalAuthor {
  const principal = request.caller?.principal
  if (principal === undefined || principal.kind === 'anonymous') return { roots: [] }
  if (!access.isOn && principal.kind !== 'plugin') return { roots: [] }
  const { identity } = principal
  return {
    identity,
    ...access.of(request).authored.attribution,
    roots: database.access.rootsOf(identity),
    ...database.clusterVersion >= 4 && { people: distinctPeople(access.of(request).people) },
    ...principal.kind !== 'token' && { sponsor: access.permissions.sponsorOf(principal) },
  }
}

/** Before cluster version 4, a proposal stores only names. */
export function peopleOf ({ people, roots, actor }: ProposalAuthor): Person[] {
  return people ?? (actor === undefined ? roots.map(personBehind) : [{ login: actor.toLowerCase(), isStarter: true }])
}

/** Says why the author of a proposal could no longer make it, or returns null. */
export function authorRefusal (access: AccessControl, record: ProposalRecord): string | null {
  if (access.mode !== 'enforced') return null
  const { author: { identity = 'an anonymous caller' }, needsApproval, scope } = record
  const rights = rightsOf(access, record)
  if (typeof rights === 'string') return `the token of its author, ${identity}, ${rights}`
  const role = needsApproval ? 'propose' : 'write'
  const lost = scope.find((tenant) => !rights.covers(role, tenant))
  return lost === undefined ? null : `its author, ${identity}, no longer has the ${role} role on ${lost}`
}

function rightsOf ({ permissions }: AccessControl, { author, state }: ProposalRecord): Rights | 'was revoked' | 'has expired' {
  const { identity, tokenId = '', sponsor } = author
  if (identity === undefined) return permissions.ofLocal(null).rights
  if (sponsor !== undefined) return permissions.withAnonymous(permissions.ofSponsor(sponsor).grant)
  const token = permissions.records.tokenOf(identity, tokenId)
  if (token === undefined) return 'was revoked'
  const { grant, expiresAt } = permissions.ofToken(token)
  // A rollout can last longer than the token of the job that has started it.
  return state === 'open' && expiresAt <= permissions.trust.now ? 'has expired' : permissions.withAnonymous(grant)
}
