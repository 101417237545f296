import { escapeLine } from '../../../../lib/escape-controls.ts'
import type { TenantRollouts } from '../../../../presentation/responses.ts'
import { RejectedError, type StreamCall } from '../../api/call.ts'
import { nameOf } from '../../api/item.ts'
import { tenantPath } from '../../api/paths.ts'
import type { PlaceName } from '../../api/place.ts'
import { readJson } from '../../api/raw-json.ts'
import { styled } from '../../terminal/guard.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { timeText } from '../../terminal/time.ts'

type Rollout = TenantRollouts['rollouts'][number]

/** Returns the rollouts for a place that are running, or were aborted since a time. They have made no last write. */
export async function readRollouts (
  send: StreamCall, { tenant, collection }: PlaceName, since: string, own: boolean
): Promise<Rollout[]> {
  const found: Rollout[] = []
  try {
    for (const query = new URLSearchParams({ since }); ;) {
      const { rollouts, next } = await readJson<TenantRollouts>(send, `${tenantPath(tenant)}/rollouts?${query}`)
      found.push(...rollouts)
      if (next === null) break
      query.set('before', String(next))
    }
  } catch (error) {
    if (!(error instanceof RejectedError) || error.problem.status !== 404) throw error
    if (error.problem.code !== 'TENANT_NOT_FOUND') printWarning('the node runs a release whose history lists no running or aborted rollouts.')
  }
  const isListed = (key: Rollout['keys'][number]): boolean => (
    key.collection === (collection ?? key.collection) && (!own || key.from === tenant))
  return found.map((rollout) => ({ ...rollout, keys: rollout.keys.filter(isListed) }))
    .filter(({ keys, hasMoreKeys }) => keys.length > 0 || hasMoreKeys)
}

export function describeTrial (rollout: Rollout, tenant: string): string {
  const { id, state, author, message, updatedAt, keys, hasMoreKeys } = rollout
  const head = [`rollout ${id}`, timeText(updatedAt), author, state].filter((part) => part !== undefined).join('  ')
  const lines = [
    ...message === undefined ? [] : [`"${message}"`],
    ...keys.map(({ collection, key, from }) => (
      `? ${nameOf(tenant, collection, key)}${key === undefined ? '/' : ''}${from === tenant ? '' : ` (from ${from})`}`)),
    ...hasMoreKeys ? ['? and more keys'] : [],
  ]
  return `${[styled('bold', escapeLine(head)), ...lines.map(escapeLine)].join('\n')}\n`
}
