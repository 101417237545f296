import { RejectedError, type StreamCall } from '../../api/call.ts'
import type { PlaceName } from '../../api/place.ts'
import { readJson } from '../../api/raw-json.ts'
import { readTenantRollouts, type ReachedRollout } from '../../api/tenant-rollouts.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { oldNodeTexts } from '../../api/old-node.ts'

/** Returns the rollouts for a place that are running, or were aborted since a time. They have made no last write. */
export async function readRollouts (
  send: StreamCall, place: PlaceName, since: string, own: boolean
): Promise<ReachedRollout[]> {
  try {
    const found = await readTenantRollouts((path) => readJson(send, path), place.tenant, { since })
    return found.flatMap((rollout) => partIn(rollout, place, own) ?? [])
  } catch (error) {
    if (!(error instanceof RejectedError) || error.problem.status !== 404) throw error
    if (error.problem.code !== 'TENANT_NOT_FOUND') printWarning(oldNodeTexts.rolloutsInHistory)
    return []
  }
}

/**
 * Returns the rollout with only the keys of a place, or null if it has none.
 *
 * @param own omits inherited keys
 */
export function partIn (
  rollout: ReachedRollout, { tenant, collection }: PlaceName, own: boolean
): ReachedRollout | null {
  const keys = rollout.keys.filter((key) => (
    key.collection === (collection ?? key.collection) && (!own || key.from === tenant)))
  return keys.length > 0 || rollout.hasMoreKeys ? { ...rollout, keys } : null
}
