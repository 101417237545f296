import { stringify } from 'node:querystring'
import type { Change, ChangePage, Revert } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Call } from '../api/call.ts'
import { tenantPath } from '../api/paths.ts'
import { oldNodeTexts } from '../api/old-node.ts'

/** Thrown if no revert takes back exactly the write. */
export class NoExactRevertError extends ExplainedError {}

interface RevertedWrite {
  tenant: string
  previous: number
  revision: number
}

/**
 * Takes back a write on a node that has no undo. This works for keys without a lease in one
 * collection that existed before the write, if no later write is in the way.
 *
 * @returns the revision of the revert
 */
export async function revertWrite (
  call: Call, write: RevertedWrite, message: string
): Promise<number> {
  const { previous, revision } = write
  const filter = { tenant: write.tenant, descendants: true }
  const changes = await readChanges(call, filter, previous, revision)
  if (!areKeysOfOneCollection(changes)) throw new NoExactRevertError(oldNodeTexts.undo)

  const first = changes[0]!
  const tenant = first.tenant!
  const keys = new Set(changes.map(({ key }) => key))
  const scope = { collection: first.collection!, ...keys.size === 1 && { key: first.key! } }
  async function revert (fields: object): Promise<Revert> {
    const request = { revision: previous, ...scope, ...fields }
    return (await call<Revert>('POST', `${tenantPath(tenant)}/revert`, request)).body
  }

  const preview = await revert({ dryRun: true })
  // The plan guards against changes after this check.
  const [later] = await readChanges(call, { tenant, ...scope }, revision, preview.revision)
  if (later !== undefined) {
    throw new NoExactRevertError(`a revert would also undo the later revision ${later.revision}.`)
  }
  const startsInsideWrite = preview.from !== previous
  const omitsLeasedKeys = preview.changes.length !== keys.size
  if (startsInsideWrite || omitsLeasedKeys) throw new NoExactRevertError(oldNodeTexts.undo)
  return (await revert({ plan: preview.plan, message })).revision
}

function areKeysOfOneCollection (changes: Change[]): boolean {
  const [first] = changes
  return first !== undefined && changes.every(({ tenant, collection, key }) => (
    tenant === first.tenant && collection === first.collection && key !== undefined))
}

/** Returns the changes after one revision, up to another. */
export async function readChanges (
  call: Call, filter: Record<string, string | boolean>, after: number, until: number
): Promise<Change[]> {
  const found: Change[] = []
  for (let since = after; since < until;) {
    const query = stringify({ ...filter, since })
    const { changes, lastRevision } = (await call<ChangePage>('GET', `/changes?${query}`)).body
    found.push(...changes.filter((change) => change.revision <= until))
    since = lastRevision
  }
  return found
}
