import type { RolloutPart } from '../../../presentation/reached-rollout.ts'
import { RejectedError, type StreamCall } from '../../api/call.ts'
import type { SubtreeName } from '../../api/subtree.ts'
import { readJson } from '../../api/raw-json.ts'
import { readTenantRollouts } from '../../api/tenant-rollouts.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { oldNodeTexts } from '../../api/old-node.ts'

/** Returns the rollouts for a subtree that are running, or were aborted since a time. They have made no last write. */
export async function readRollouts (
  send: StreamCall, subtree: SubtreeName, since: string, own: boolean
): Promise<RolloutPart[]> {
  try {
    const found = await readTenantRollouts((path) => readJson(send, path), subtree.tenant, { since })
    return found.flatMap((rollout) => partIn(rollout, subtree, own) ?? [])
  } catch (error) {
    if (!(error instanceof RejectedError) || error.problem.status !== 404) throw error
    if (error.problem.code !== 'TENANT_NOT_FOUND') printWarning(oldNodeTexts.rolloutsInHistory)
    return []
  }
}

/**
 * Returns the rollout with only the keys of a subtree, or null if it has none.
 *
 * @param own omits inherited keys
 */
export function partIn (
  rollout: RolloutPart, { tenant, collection }: SubtreeName, own: boolean
): RolloutPart | null {
  const keys = rollout.keys.filter((key) => (
    key.collection === (collection ?? key.collection) && (!own || key.from === tenant)))
  return keys.length > 0 || rollout.hasMoreKeys ? { ...rollout, keys } : null
}
