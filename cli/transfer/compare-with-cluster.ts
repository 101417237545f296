import { escapeLine } from '../../lib/escape-controls.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { openStreamCall } from '../api/call.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { withProgress } from '../terminal/progress.ts'
import { Comparison, parentsOf, type KeyListener } from './comparison.ts'
import { FaultList } from './fault-list.ts'
import type { Item, Source } from '../api/item.ts'
import { openSnapshot, unlessMissing } from '../api/subtree.ts'
import { readDump } from '../api/read-dump.ts'

/** The current values of the keys that differ, by their revision. */
export type CurrentValues = Map<number, Buffer>

/**
 * @param options.showsValues true to keep the current values of changed keys, as many as an atomic write can have
 * @throws ExplainedError if the source is invalid
 */
export async function compareWithCluster (
  source: Source, url: string,
  options: { deletes: true | undefined, showsValues: boolean, onKey: KeyListener | undefined }
): Promise<{ comparison: Comparison, before: CurrentValues }> {
  const comparison = new Comparison(options.deletes === true)
  comparison.onUnchanged = options.onKey
  await addWanted(comparison, source)
  const before: CurrentValues = new Map()
  let bytes = 0
  await addFound(comparison, url, ({ value }) => {
    if (!options.showsValues || before.size === importChangesMax || bytes > importBytesMax) return
    before.set(value!.revision!, Buffer.from(value!.data))
    bytes += value!.data.length
  })
  const { count, example } = comparison.ending
  if (count > 0) {
    printWarning(`values with a TTL replace permanent values, which do not return when the keys expire (${count}, such as ${JSON.stringify(example)}).`)
  }
  return { comparison, before }
}

/** Checks the whole source, so that nothing is written if a part of it is invalid. */
async function addWanted (comparison: Comparison, source: Source): Promise<void> {
  const faults = new FaultList()
  await withProgress({ label: 'reading', unit: 'keys', total: null }, async (update) => {
    for await (const item of source()) {
      const fault = comparison.want(item)
      if (fault !== null) faults.add(escapeLine(`${item.place}: ${fault}`))
      update(comparison.wantedKeys)
    }
  })
  if (faults.count > 0) throw new ExplainedError(`nothing was written, because the source has errors:\n${faults.text}`)
}

async function addFound (comparison: Comparison, url: string, onChanged: (item: Item) => void): Promise<void> {
  const send = await openStreamCall(url)
  await withProgress({ label: 'comparing', unit: 'keys', total: null }, async (update) => {
    let keys = 0
    for (const place of comparison.topSubtrees()) {
      const snapshot = await unlessMissing(openSnapshot(send, place))
      if (snapshot === null) {
        for (const parent of parentsOf(place.tenant)) {
          if (await unlessMissing(send('GET', `/tenants/${encodeURIComponent(parent)}`)) !== null) break
          comparison.want({ place: '', tenant: parent })
        }
        continue
      }
      for await (const item of readDump(snapshot, url)) {
        if (comparison.found(item)) onChanged(item)
        if (item.value !== undefined) update(++keys)
      }
    }
  })
}
