import { readdirSync, statSync } from 'node:fs'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import type { Store } from '../../storage/rows/store.ts'
import { changeKey, changeRange, metaKeys } from '../../storage/rows/keys.ts'
import { encodePosition, initialPosition } from '../../storage/rows/meta.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const mebibyte = 1024 * 1024
const rows = 60_000
const rowBytes = 1000

/** The remaining data in these tests is smaller than 1 MiB. The store may keep up to 8 MiB of deleted data. */
const bytesMax = 10 * mebibyte

/** Returns the size of all files in a directory. A file can disappear after its name was read. */
function sizeOf (directory: string): number {
  return readdirSync(directory).reduce((sum, name) => (
    sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)), 0)
}

async function filledStore (t: Test, directory: string): Promise<Store> {
  const store = await openRocksStore(directory)
  t.teardown(() => store.close())
  // The highest bit of the first byte would mark a row as a block.
  const random = Buffer.from(randomBytes(mebibyte).toString('base64'))
  for (let from = 0; from < rows; from += 1000) {
    const batch = store.batch()
    for (let at = from; at < from + 1000; at++) batch.put('changes', changeKey(at), random.subarray(at % 1000, at % 1000 + rowBytes))
    await batch.write()
  }
  return store
}

t.test('frees the disk space of deleted ranges', async (t) => {
  const directory = tempDir(t)
  const store = await filledStore(t, directory)
  t.ok(sizeOf(directory) > 50 * mebibyte)
  for (let to = 1000; to <= rows - 100; to += 1000) {
    const batch = store.batch()
    batch.deleteRange('changes', changeRange(to - 1000, to))
    await batch.write()
  }
  await waitFor(() => sizeOf(directory) < bytesMax, 'the space to be freed')
  t.ok(await store.get('changes', changeKey(rows - 1)))
})

t.test('frees the disk space of many individually deleted rows', async (t) => {
  const directory = tempDir(t)
  const store = await filledStore(t, directory)
  const batch = store.batch()
  for (let at = 0; at < rows - 100; at++) batch.delete('changes', changeKey(at))
  await batch.write()
  await waitFor(() => sizeOf(directory) < bytesMax, 'the space to be freed')
  t.ok(await store.get('changes', changeKey(rows - 1)))
})

t.test('frees the disk space of trimmed history', async (t) => {
  const node = await startNode(t)
  const directory = join(node.app.config.dataDir, 'db')
  const change = { data: randomBytes(rowBytes).toString('hex') }
  for (let at = 0; at < 40; at++) await node.post('/changes', { changes: new Array(500).fill(change) })
  t.ok(sizeOf(directory) > 40 * mebibyte)
  await node.put('/cluster/settings', { historyChanges: 100 })
  await waitFor(() => node.app.database.usage.total().historyChanges === 100, 'the history to be trimmed')
  await waitFor(() => sizeOf(directory) < bytesMax, 'the space to be freed')
})

t.test('frees the disk space of history that was trimmed before a restart', async (t) => {
  const directory = tempDir(t)
  const store = await filledStore(t, directory)
  const batch = store.batch()
  batch.deleteRange('changes', changeRange(0, rows))
  batch.put('meta', metaKeys.applied, encodePosition({ ...initialPosition, revision: rows - 1, firstRevision: rows }))
  await batch.write()
  await store.close()
  const database = await Database.open(await openRocksStore(directory))
  t.teardown(() => database.close())
  await t.resolves(waitFor(() => sizeOf(directory) < bytesMax, 'the space to be freed'))
})
