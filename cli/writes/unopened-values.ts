import { shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { isLive } from '../../model/consumer.ts'
import { isSealed } from '../../model/sealed/format.ts'
import type { ChangePage } from '../../presentation/responses.ts'
import { programText } from '../../presentation/rollout-progress.ts'
import type { Call } from '../api/call.ts'
import { listConsumers } from '../api/consumers.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { readChanges } from './revert-write.ts'
import type { Write } from './undo-write.ts'

/**
 * Names the programs that have confirmed a direct write, but cannot open its sealed values. A
 * rollout has them in its results.
 */
export async function warnAboutUnopened (
  call: Call, tenants: string[], { previous, revision }: Write
): Promise<void> {
  const programs = new Set<string>()
  for (const tenant of tenants) {
    const changes = await readChanges(call, { tenant, descendants: true }, previous, revision)
    const sealed = new Set(changes.filter(isDirectAndSealed).map(({ collection }) => collection))
    if (sealed.size === 0) continue
    const query = `limit=100000&since=${previous}&until=${revision}`
    for (const each of (await listConsumers(call, tenant, query)).consumers.filter(isLive)) {
      if (each.keepsSealed?.some((name) => sealed.has(name))) programs.add(programText(each))
    }
  }
  if (programs.size === 0) return
  printWarning(`${escapeLine(shortList([...programs]))} cannot open the sealed values of this ` +
    'write. Add --unseal, or a Secret under the controller.')
}

function isDirectAndSealed ({ rollout, data }: ChangePage['changes'][number]): boolean {
  return rollout === undefined && isSealed(JSON.stringify(data ?? null))
}
