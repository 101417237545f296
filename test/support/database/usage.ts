import { isDeepStrictEqual } from 'node:util'
import type { Store } from '../../../storage/rows/store.ts'
import { readCatalog } from '../../../storage/read/catalog.ts'
import { readUsage } from '../../../storage/read/usage.ts'
import { decodeChange } from '../../../storage/rows/change.ts'
import { allKeys } from '../../../storage/rows/keys.ts'
import type { Usage, UsageRow } from '../../../storage/rows/usage.ts'
import { decodeValue, isLive } from '../../../storage/rows/value.ts'
import { UsageCounters } from '../../../storage/rows/usage-counters.ts'

const fields = ['keys', 'bytes', 'historyChanges', 'historyBytes'] as const

/**
 * Counts all values and changes of a store, and compares the result with the stored counters and with the counters in
 * memory.
 *
 * @throws Error if a counter is wrong
 */
export async function assertUsage (store: Store, counters?: UsageCounters): Promise<void> {
  const expected = await recount(store)
  const stored = await readUsage(store)
  assertEqual(stored.map(shown).sort(), expected.map(shown).sort())
  const current = counters ?? new UsageCounters(stored)
  assertEqual(current.total(), sum(expected))
  for (const { tenants, collection, usage } of expected) {
    assertEqual(current.collection(tenants.at(-1) ?? 0, collection), usage)
    for (const id of tenants) assertEqual(current.total(id), sum(expected.filter((row) => row.tenants.includes(id))))
  }
}

async function recount (store: Store): Promise<UsageRow[]> {
  const rows = new Map<string, UsageRow>()
  const count = (tenants: readonly number[], collection: number, by: Partial<Usage>): void => {
    const name = `${tenants.join()} ${collection}`
    const usage = rows.get(name)?.usage ?? { keys: 0, bytes: 0, historyChanges: 0, historyBytes: 0 }
    for (const field of fields) usage[field] += by[field] ?? 0
    rows.set(name, { tenants, collection, usage })
  }
  const catalog = await readCatalog(store)
  for await (const { key, value } of store.scan('entries', allKeys)) {
    if (!isLive(value)) continue
    const { path } = catalog.tenantById(Number(key.readBigUInt64BE(0)))!
    const { data, previousJson = '' } = decodeValue('', value)
    count(path, Number(key.readBigUInt64BE(8)), { keys: 1, bytes: data.length + Buffer.byteLength(previousJson) })
  }
  for await (const { value } of store.scan('changes', allKeys)) {
    const { tenants, collection } = decodeChange(0, value).scope
    count(tenants, collection, { historyChanges: 1, historyBytes: value.length })
  }
  return [...rows.values()]
}

function sum (rows: readonly UsageRow[]): Usage {
  const [keys, bytes, historyChanges, historyBytes] = fields
    .map((field) => rows.reduce((total, { usage }) => total + usage[field], 0)) as [number, number, number, number]
  return { keys, bytes, historyChanges, historyBytes }
}

function shown ({ tenants, collection, usage }: UsageRow): string {
  return `${tenants.join('/')} ${collection}: ${fields.map((field) => usage[field]).join()}`
}

function assertEqual (found: unknown, expected: unknown): void {
  if (isDeepStrictEqual(found, expected)) return
  throw new Error(`wrong usage: found ${JSON.stringify(found)}, expected ${JSON.stringify(expected)}`)
}
