import { stringify } from 'node:querystring'
import type { Change, ChangePage, Revert } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Call } from '../api/call.ts'
import { tenantPath } from '../api/paths.ts'
import { oldNodeTexts } from '../api/old-node.ts'

/** Thrown if no revert takes back exactly the write. */
export class NoExactRevertError extends ExplainedError {}

/**
 * Takes back a write on a node of release 0.2, which has no undo. This works for keys without a lease in one
 * collection that existed before the write, if no later write is in the way.
 *
 * @returns the revision of the revert
 */
export async function revertWrite (
  call: Call, { tenant, previous, revision }: { tenant: string, previous: number, revision: number }, message: string
): Promise<number> {
  const changes = await readChanges(call, { tenant, descendants: true }, previous, revision)
  const [first] = changes
  const isPlain = first !== undefined && changes.every((change) => (
    change.tenant === first.tenant && change.collection === first.collection && change.key !== undefined))
  const unsupported = new NoExactRevertError(oldNodeTexts.undo)
  if (!isPlain) throw unsupported
  const keys = new Set(changes.map(({ key }) => key))
  const scope = { collection: first.collection!, ...keys.size === 1 && { key: first.key! } }
  const revert = async (fields: object): Promise<Revert> => (
    await call<Revert>('POST', `${tenantPath(first.tenant!)}/revert`, { revision: previous, ...scope, ...fields })).body
  const preview = await revert({ dryRun: true })
  // The plan guards against changes after this check.
  const [later] = await readChanges(call, { tenant: first.tenant!, ...scope }, revision, preview.revision)
  if (later !== undefined) throw new NoExactRevertError(`a revert would also undo the later revision ${later.revision}.`)
  // `from` differs if `previous` is inside the write. Changes are missing if keys have a lease.
  if (preview.from !== previous || preview.changes.length !== keys.size) throw unsupported
  return (await revert({ plan: preview.plan, message })).revision
}

/** Returns the changes after one revision, up to another. */
export async function readChanges (
  call: Call, filter: Record<string, string | boolean>, after: number, until: number
): Promise<Change[]> {
  const found: Change[] = []
  for (let since = after; since < until;) {
    const { changes, lastRevision } = (await call<ChangePage>('GET', `/changes?${stringify({ ...filter, since })}`)).body
    found.push(...changes.filter((change) => change.revision <= until))
    since = lastRevision
  }
  return found
}
