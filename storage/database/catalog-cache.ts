/*
 * A file with the tenants, collections and usage of a closed database. The next start reads it several times faster
 * than the rows. The binding creates two buffers for each row on the main thread, so parallel scans would not help.
 */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { crc32c } from '@node-rs/crc32'
import { Catalog, rowOf, type CollectionRow, type TenantRow } from '../rows/catalog.ts'
import { encodePosition, type Position } from '../rows/meta.ts'
import { InverseIndex, type InverseIndexContent } from '../rows/inverse-index.ts'
import { UsageCounters } from '../rows/usage-counters.ts'

export interface CachedState {
  catalog: Catalog
  usage: UsageCounters
  inverseIndex: InverseIndex
}

/** Identifies the rows of a database. */
export interface StateId {
  clusterId: string | null
  position: Position
}

interface Content {
  /** Parents before their children. */
  tenants: TenantRow[]
  collections: CollectionRow[]
  usage: Array<[readonly number[], number, number, number, number, number]>
  /** The inverse index, under its name in the file. */
  undoIndex: InverseIndexContent
}

/** Raise this number with each change of `Content`. */
const version = 2

/** The file is not synced, because the checksum reveals an incomplete file. */
export async function writeCatalogCache (path: string, id: StateId, state: CachedState): Promise<void> {
  const tenants = state.catalog.unsortedTenants()
  const content: Content = {
    tenants: tenants.map(rowOf),
    collections: tenants.flatMap(({ collections }) => [...collections.values()]),
    usage: Array.from(state.usage.rows(), ({ tenants, collection, usage }) => (
      [tenants, collection, usage.keys, usage.bytes, usage.historyChanges, usage.historyBytes])),
    undoIndex: state.inverseIndex.content,
  }
  const body = Buffer.from(JSON.stringify(content))
  await writeFile(path, [headerOf(id, body), body], { mode: 0o600 })
}

/** Reads and deletes the file. Returns null if it is missing or damaged, or if it describes other rows. */
export async function takeCatalogCache (path: string, id: StateId): Promise<CachedState | null> {
  const file = await readFile(path).catch(() => null)
  if (file === null) return null
  await rm(path)
  const body = file.subarray(file.indexOf('\n') + 1)
  if (file.toString('latin1', 0, file.length - body.length) !== headerOf(id, body)) return null
  const content = JSON.parse(body.toString()) as Content
  const catalog = new Catalog()
  for (const row of content.tenants) catalog.mutate({ kind: 'tenant', id: row.id, row })
  for (const row of content.collections) catalog.mutate({ kind: 'collection', tenant: row.tenant, name: row.name, row })
  const usage = content.usage.map(([tenants, collection, keys, bytes, historyChanges, historyBytes]) => (
    { tenants, collection, usage: { keys, bytes, historyChanges, historyBytes } }))
  return { catalog, usage: new UsageCounters(usage), inverseIndex: new InverseIndex(content.undoIndex) }
}

/** The position includes the checksum of all row operations. */
function headerOf ({ clusterId, position }: StateId, body: Buffer): string {
  return `${version} ${clusterId} ${encodePosition(position).toString('hex')} ${crc32c(body)}\n`
}
