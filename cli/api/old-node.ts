/*
 * Recognizes the nodes of earlier releases: how they refuse a newer request, and which fields their responses lack.
 * Also has the messages about them. The caller decides whether to fail or to continue in another way.
 *
 * Two larger replacements have files of their own in `cli/writes`: `ask-verdict.ts` judges the consumers for 0.2.0 and
 * 0.3.0, and `revert-write.ts` takes a write back on 0.2.0.
 */
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Consumer } from '../../model/consumer.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import type { Promotion, TenantHistory } from '../../presentation/responses.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { isRejection, RejectedError, type Call } from './call.ts'
import type { Change } from './change.ts'

/* Refusals */

export function lacksRoute (error: unknown): boolean {
  return isRejection(error, 'ROUTE_NOT_FOUND')
}

/** The node knows the path, but only with other methods. */
function lacksMethod (error: unknown): boolean {
  return isRejection(error, 'METHOD_NOT_ALLOWED')
}

/** The node knows the request, but the cluster waits for the upgrade of other members. */
export function awaitsUpgrade (error: unknown): boolean {
  return isRejection(error, 'CLUSTER_VERSION_TOO_LOW')
}

/** A cluster has no proposals and no rollouts until all its members run at least 0.3.0. */
export function lacksProposals (error: unknown): boolean {
  return lacksRoute(error) || awaitsUpgrade(error)
}

/** Commands send only valid values in these query parameters, so a node that names one does not know it. */
export function lacksParameter (error: unknown, name: 'inherit' | 'collection'): boolean {
  return error instanceof RejectedError && error.problem.field === name
}

/** The client library reports that the node has no shared collections. */
export function lacksInheritance ({ code }: { code: string }): boolean {
  return code === 'INHERITANCE_UNSUPPORTED'
}

/**
 * Returns the last segment of the field that a node does not know, such as `ring` for `/changes/0/ring`.
 *
 * All releases send the same code and field for an unknown field and for an invalid value, such as a ring without a
 * parent or a TTL that is too long. Only the English `reason` differs, so this function must compare it.
 */
function unknownFieldOf (error: unknown): string | undefined {
  if (!isRejection(error, 'INVALID_FIELD')) return undefined
  const { field, reason } = error.problem
  const isUnknown = reason === 'is not a known field' || reason === 'is not a known query parameter'
  return isUnknown ? field?.split('/').at(-1) : undefined
}

/** An import can be a revert since 0.5.0. */
export function lacksReverts (error: unknown): boolean {
  return unknownFieldOf(error) === 'isRevert'
}

/** A submission can have `expect` since cluster version 6. */
export function lacksExpect (error: unknown): boolean {
  if (unknownFieldOf(error) === 'expect') return true
  return isRejection(error, 'CLUSTER_VERSION_TOO_LOW') && 'required' in error.problem && error.problem.required === 6
}

/** The types of changes that an import of 0.2.0 can have. */
const earlyChangeTypes = ['put', 'delete', 'tenant-create', 'collection-create']

/** Returns true if an import is refused because the node does not know the type of this change, or its fields. */
export function lacksChangeType (error: unknown, { type }: Pick<Change, 'type'>): boolean {
  if (!isRejection(error, 'INVALID_FIELD') || earlyChangeTypes.includes(type)) return false
  if (error.problem.field?.endsWith('/type')) return true
  return ['shared', 'pattern', 'schema', 'ifSchemas'].includes(unknownFieldOf(error) ?? '')
}

/** Returns true if an import with sharing or schemas may be refused only because it has them. */
export function mayLackUpdatesInImports (error: unknown): boolean {
  return lacksRoute(error) || awaitsUpgrade(error) || isRejection(error, 'INVALID_FIELD')
}

/* Messages */

const upgradeAdvice = 'Nothing was written. Upgrade all members, then retry.'
const statusAdvice = 'To see which members remain, run: changewell status'

/** For the commands that continue without a feature, or that put the text into a message of their own. */
export const oldNodeTexts = {
  login: 'The node is too old.',
  atomicImports: 'this node cannot check or write all keys at once. Upgrade it.',
  schemas: 'this node runs a release without schemas. Upgrade all members.',
  sharingAndSchemas: 'This node runs a release without sharing and schemas. Upgrade all members.',
  changeTypes: 'the node runs a release that cannot change sharing and schemas, or delete collections and tenants, ' +
    `in one write. ${upgradeAdvice} ${statusAdvice}`,
  undo: 'the node runs a release without undo, and a revert cannot take back this write.',
  inheritedHistory: 'the node runs a release whose history has no inherited changes',
  rolloutsInHistory: 'the node runs a release whose history lists no running or aborted rollouts.',
  expect: '--expect and Changewell-Expect have no effect, because the cluster judges no requests until all members run release 0.6.0.',
  httpChecks: '--allow-http needs release 0.4.0. Upgrade all members, or use https.',
  checkTests: 'this node cannot test a check, or fill in {name}, {instances} and {hosts}. Upgrade it to release 0.4.0.',
}

function oldNodeError (feature: string): ExplainedError {
  return new ExplainedError(`the node runs a release without ${feature}. ${upgradeAdvice} ${statusAdvice}`)
}

/* Error handlers. Each one throws the errors that it does not explain unchanged. */

/**
 * Returns the handler for a route that nodes of an earlier release lack.
 *
 * @param feature such as `promotions`
 */
export function explainOldNode (feature: string): (error: unknown) => never {
  return (error) => { throw lacksRoute(error) ? oldNodeError(feature) : error }
}

/** For a request that can create a ring. Rings came with 0.3.0. */
export function explainMissingRings (error: unknown): never {
  throw unknownFieldOf(error) === 'ring' ? oldNodeError('rings') : error
}

/** For a protection. `requireTrial` came with 0.6.0. */
export function explainMissingRequiredTrials (error: unknown): never {
  throw unknownFieldOf(error) === 'requireTrial' ? oldNodeError('--require-trial') : error
}

/** For a write of a key. TTLs and leases came with 0.2.0, and `--for` with 0.3.0. */
export function explainMissingExpiry (error: unknown): never {
  const field = unknownFieldOf(error)
  if (field !== 'ttlSeconds' && field !== 'lease' && field !== 'keepPrevious') throw error
  const feature = field === 'keepPrevious' ? '--for' : 'keys that expire'
  throw new ExplainedError(`the node runs a release without ${feature}. ${upgradeAdvice}`)
}

/** Patches came with 0.2.0. */
export function explainMissingPatches (error: unknown): never {
  if (!lacksMethod(error)) throw error
  throw new ExplainedError('the node runs a release without patches. Upgrade it, or run: changewell edit')
}

/** For a submission, and for the routes of proposals. Both came with 0.3.0. */
export function explainMissingProposals (error: unknown): never {
  const field = unknownFieldOf(error)
  const isOld = field === 'propose' || field === 'stages' || lacksRoute(error)
  throw isOld ? oldNodeError('proposals and rollouts') : error
}

/** The erasure came with 0.4.0. */
export function explainMissingErasure (error: unknown): never {
  throw lacksMethod(error) || lacksRoute(error) ? oldNodeError('the erasure of proposals') : error
}

/** The undo came with 0.3.0, and the undo of a part with 0.4.0. */
export function explainMissingUndo (error: unknown): never {
  if (lacksRoute(error)) throw oldNodeError('undo')
  throw unknownFieldOf(error) === 'tenant' ? oldNodeError('undo --tenant') : error
}

/** For the history that an audit reads. */
export function explainMissingApprovals (error: unknown): never {
  if (!lacksParameter(error, 'inherit')) throw error
  throw new ExplainedError('the node runs a release without approvals. Upgrade it, or run: changewell history')
}

/** @param tenant undefined for the consumers of all tenants */
export function explainMissingConsumers (tenant: string | undefined): (error: unknown) => never {
  return (error) => {
    if (!lacksRoute(error)) throw error
    const noun = instanceNoun(process.stderr)
    throw new ExplainedError(tenant === undefined
      ? `the node runs a release that lists only the ${noun}s of one tenant. Name a tenant.`
      : `the node runs a release that does not know ${noun}s. Upgrade the cluster.`)
  }
}

/* Responses */

/** @throws ExplainedError if the cluster cannot run a stage with a percentage */
export async function assertKnowsPercentages (call: Call, stage: string): Promise<void> {
  const { clusterVersion = 1 } = (await call<{ clusterVersion?: number }>('GET', '/cluster')).body
  if (clusterVersion >= 4) return
  throw new ExplainedError(`the stage ${stage} needs cluster version 4. Upgrade all members.`)
}

/** Before cluster version 4, the settings have no entity tag. A proxy can then add a tag of its own. */
export function isSettingsTag (etag: string | undefined): etag is string {
  return etag !== undefined && /"[0-9a-f]{32}"$/.test(etag)
}

type History = Pick<TenantHistory<RawJson>, 'trimmed' | 'missing'>

/** Returns which changes a history lacks. Release 0.3.0 ends the list at the first gap, and sends only `trimmed`. */
export function missingIn ({ trimmed, missing }: History): NonNullable<History['missing']> {
  return missing ?? { all: trimmed, children: [], childCount: 0 }
}

type Exclusions = Pick<Promotion, 'excluded' | 'excludedCount' | 'sealed' | 'sealedCount'>

/** Nodes of earlier releases exclude no keys from a promotion, and omit these fields. */
export function exclusionsOf (promotion: Partial<Exclusions>): Exclusions {
  const { excluded = [], excludedCount = 0, sealed = [], sealedCount = 0 } = promotion
  return { excluded, excludedCount, sealed, sealedCount }
}

/** Returns true if a consumer rejects a revision up to `until`. Release 0.2.0 also lists later rejections. */
export function rejectsUpTo ({ state, lag, rejected }: Consumer, until: number): boolean {
  return state === 'rejected' && (lag > 0 || rejected!.revision <= until)
}

/** Returns true if a conflict names the state before the undone write. Release 0.3.0 omits `previous`. */
export function hasPrevious<Conflict extends { previous?: number }> (
  conflict: Conflict
): conflict is Conflict & { previous: number } {
  return conflict.previous !== undefined
}
