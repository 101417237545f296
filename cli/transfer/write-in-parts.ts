import { openCall, openStreamCall } from '../api/call.ts'
import { explainMissingRings } from '../api/old-node.ts'
import { withProgress } from '../terminal/progress.ts'
import { creationsOf, deletesOf, putsOf } from './changes.ts'
import type { Comparison } from './comparison.ts'
import type { Source } from '../api/item.ts'
import { streamWrites, type StreamOptions } from './stream-writes.ts'

interface PartsOptions extends StreamOptions {
  url: string
  count: number
  /** Called when all tenants and collections exist. */
  beforeValues?: () => Promise<void>
}

/**
 * Makes each change with a write of its own. Deletes keys only after all other writes have succeeded.
 *
 * @throws ExplainedError if a write fails. Other writes may have succeeded.
 */
export async function writeInParts (
  comparison: Comparison, source: Source, { url, count, beforeValues, ...options }: PartsOptions
): Promise<void> {
  const call = await openCall(url)
  for (const { tenant, collection, ring } of creationsOf(comparison)) {
    const path = collection === undefined ? '/tenants' : `/tenants/${encodeURIComponent(tenant)}/collections`
    await call('POST', path, { name: collection ?? tenant, ring }).catch(explainMissingRings)
  }
  await beforeValues?.()
  const deletes = deletesOf(comparison)
  const puts = count - deletes.length
  const send = await openStreamCall(url)
  await withProgress({ label: 'writing', unit: 'keys', total: count }, async (update) => {
    if (puts > 0) {
      await streamWrites(send, putsOf(comparison, source), options, update).catch((error: Error) => {
        if (deletes.length > 0) error.message += '\nNo key was deleted.'
        throw error
      })
    }
    if (deletes.length > 0) await streamWrites(send, deletes, options, (done) => update(puts + done))
  })
}
