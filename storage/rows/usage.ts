import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'

/** Amount of data in a collection, a tenant or the whole database. */
export interface Usage {
  /** Number of keys. */
  keys: number
  /** Size of the values of these keys. */
  bytes: number
  /** Number of changes in the history. */
  historyChanges: number
  /** Size of these changes. */
  historyBytes: number
}

export const noUsage: Readonly<Usage> = { keys: 0, bytes: 0, historyChanges: 0, historyBytes: 0 }

/** The usage of one collection. Each tenant has a separate row for its changes without a collection. */
export interface UsageRow {
  /** Tenant ids from the top level down. Empty for changes without a tenant. */
  tenants: readonly number[]
  /** 0 for changes without a collection. */
  collection: number
  usage: Usage
}

/** The row contains all tenant ids, because the catalog no longer has the parent ids of a deleted tenant. */
export function encodeUsage (tenants: readonly number[], { keys, bytes, historyChanges, historyBytes }: Usage): Buffer {
  const out = new BinaryWriter().u64(keys).u64(bytes).u64(historyChanges).u64(historyBytes)
  for (const tenant of tenants) out.u64(tenant)
  return out.finish()
}

export function decodeUsage (row: Buffer): Omit<UsageRow, 'collection'> {
  const from = new BinaryReader(row)
  const usage = { keys: from.u64(), bytes: from.u64(), historyChanges: from.u64(), historyBytes: from.u64() }
  const tenants: number[] = []
  while (!from.done) tenants.push(from.u64())
  return { tenants, usage }
}
