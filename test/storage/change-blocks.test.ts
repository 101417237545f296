import assert from 'node:assert/strict'
import { brotliDecompressSync } from 'node:zlib'
import RocksDB from 'rocksdb-native'
import { test, type Test } from 'tap'
import { packRows } from '../../storage/engine/change-blocks.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import {
  families as allFamilies, type Family, type Range, type Row, type RowOperation, type ScanOptions, type View,
} from '../../storage/rows/store.ts'
import { encodeChange } from '../../storage/rows/change.ts'
import { putChange } from '../../storage/rows/change-rows.ts'
import {
  allKeys, changeKey, changeRange, metaKeys, revisionOfKey, tenantChangeKey, tenantChangeRange, tenantRange,
} from '../../storage/rows/keys.ts'
import { loadPlanted, plant } from '../simulation/mutants/mutant.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

const families = ['changes', 'tenant_changes'] as const

interface Code {
  openRocksStore: typeof openRocksStore
  encodeChange: typeof encodeChange
  putChange: typeof putChange
}

const realCode: Code = { openRocksStore, encodeChange, putChange }

/** Returns the rows of new changes, ordered by family. */
function puts (first: number, count: number, { bytes = 10, tenant = 1, code = realCode } = {}): RowOperation[] {
  const rows: RowOperation[] = []
  const changes = Array.from({ length: count }, (_, at) => code.encodeChange(
    { type: 'put', tenants: [tenant], collection: 0, key: null, tags: [] },
    { revision: first + at, timestamp: '', data: Buffer.alloc(bytes, '1') }))
  for (const family of families) for (const change of changes) code.putChange(rows, change, [family])
  return rows
}

async function scan (store: Pick<View, 'scan'>, family: Family, range: Range, options?: ScanOptions): Promise<Row[]> {
  const rows: Row[] = []
  for await (const row of store.scan(family, range, options)) rows.push(row)
  return rows
}

async function pack (family: Family, operations: RowOperation[]): Promise<Row[]> {
  const packed = await packRows(operations, { read: async () => [], write: async () => {} }, true)
  return packed.filter((operation) => operation.family === family) as Row[]
}

const revisionsOf = (rows: Row[]): number[] => rows.map(({ key }) => revisionOfKey(key)).sort((a, b) => a - b)

test('packs only complete blocks of small changes', async (t) => {
  for (const family of families) {
    t.strictSame(revisionsOf(await pack(family, puts(14, 36))), [14, 15, 31, 47, 48, 49])
    t.equal((await pack(family, puts(16, 16, { bytes: 2000 }))).length, 16)
    t.equal((await pack(family, [...puts(16, 8), ...puts(25, 8)])).length, 16)
  }
})

test('splits many blocks in several writes, but no block that is deleted completely', async (t) => {
  const [block] = await pack('tenant_changes', puts(16, 16))
  const deletion = (revision: number): RowOperation => ({ family: 'tenant_changes', key: tenantChangeKey(1, revision), value: null })
  const deletions = Array.from({ length: 4016 }, (_, at) => at).filter((at) => at < 16 || at % 16 === 0).map(deletion)
  const written: number[] = []
  await packRows(deletions, {
    read: async (rows) => rows.map(() => block!.value),
    write: async (operations) => { written.push(operations.length / 16) },
  }, true)
  t.strictSame(written, [100, 100, 50])
})

test('compresses blocks only after the format has risen', async (t) => {
  const folder = tempDir(t)
  const store = await openRocksStore(folder)
  for (const [at, format] of ['3', '4', '3'].entries()) {
    await store.writeLater([{ family: 'meta', key: metaKeys.format, value: Buffer.from(format) }], () => {})
    await store.writeLater(puts(16 * at, 16, { bytes: 500 }), () => {})
  }
  await store.close()
  const native = new RocksDB(folder, { columnFamilies: [...allFamilies], readOnly: true })
  const stored = async (family: Family): Promise<Buffer[]> => {
    const session = native.columnFamily(family)
    const values: Buffer[] = []
    for await (const { value } of session.iterator({})) values.push(value)
    await session.close()
    return values
  }
  const [history, feed] = [await stored('changes'), await stored('tenant_changes')]
  await native.close()
  t.strictSame(history.map((value) => value[0]), [0x80, 0xff, 0x80])
  t.strictSame(feed.map((value) => value[0]), [...Array(16).fill(0), 0xff, ...Array(16).fill(0)])
  t.strictSame(feed[16], history[1])
  t.match(brotliDecompressSync(history[1]!.subarray(1)).toString(), /\{"revision":16,.*\{"revision":31,/s)
})

test('reads the same rows as a store without blocks after any writes and deletions', async (t) => {
  await compareWithMemory(t, realCode)
})

const plantedBugs: Array<[name: string, file: string, find: string, replace: string]> = [
  ['a deletion does not split blocks', 'change-blocks', 'if (keys.length === 0) return', 'return'],
  ['a scan misses its last block', 'change-blocks', 'afterBlock.compare(range.end) > 0 ? afterBlock : range.end', 'range.end'],
  ['a block has changes of two tenants', 'change-blocks', ' && tenantOf(last) === tenantOf(row)', ''],
  ['a block has a change that its write deletes', 'change-blocks', '!touched.has(nameOf(run.at(-1)!.key))', 'true'],
  ['a block lacks the changes in its second slab', 'block-format', 'parts.length === 1 ? parts[0]! : Buffer.concat(parts)', 'parts[0]!'],
]

for (const [name, file, find, replace] of plantedBugs) {
  test(`detects a planted bug: ${name}`, async (t) => {
    const folder = tempDir(t)
    const modules = ['storage/engine/rocksdb.ts', 'storage/rows/change.ts', 'storage/rows/change-rows.ts']
    await plant([{ file: `storage/engine/${file}.ts`, find, replace }], folder, modules)
    const code = await loadPlanted<Code>(folder)
    await t.rejects(compareWithMemory(t, code, { seed: 1, endOnFailure: true, numRuns: 1000 }), /Property failed/)
  })
}

async function compareWithMemory (t: Test, code: Code, options = {}): Promise<void> {
  const store = await code.openRocksStore(tempDir(t))
  t.teardown(() => store.close())
  const revision = fc.nat({ max: 120 })
  const tenant = fc.constantFrom(1, 1, 2)
  const place = fc.tuple(fc.constantFrom(...families), tenant, revision, fc.nat({ max: 50 }))
    .map(([family, id, from, count]) => family === 'changes'
      ? { family, key: changeKey(from), range: changeRange(from, from + count) }
      : { family, key: tenantChangeKey(id, from), range: tenantChangeRange(id, from, from + count) })
  const bytes = fc.constantFrom(5, 500, 1100)
  const step = fc.oneof(
    { weight: 8, arbitrary: fc.record({ count: fc.integer({ min: 1, max: 50 }), bytes, tenant }) },
    { weight: 2, arbitrary: place.map(({ family, range }) => ({ family, range })) },
    { weight: 5, arbitrary: place.map(({ family, key }) => ({ family, key, value: null })) },
    tenant.map((id) => ({ family: 'tenant_changes' as const, range: tenantRange(id) })),
    fc.constant({ family: 'meta' as const, key: metaKeys.format, value: Buffer.from('4') }))
  const read = fc.record({ place, reverse: fc.boolean(), limit: fc.constantFrom(1, 2, 17, 1000) })
  const steps = fc.array(fc.tuple(step, fc.array(read, { maxLength: 2 })))
  await holds(t, fc.asyncProperty(fc.constantFrom('3', '4', '4'), steps, async (format, steps) => {
    const expected = new MemoryStore()
    const batch = store.batch()
    for (const family of families) batch.deleteRange(family, allKeys)
    batch.put('meta', metaKeys.format, Buffer.from(format))
    await batch.write()
    let next = 1
    for (const [one, reads] of steps) {
      const operations = 'count' in one ? puts(next, one.count, { ...one, code }) : [one]
      if ('count' in one) next += one.count
      for (const each of [store, expected]) void each.writeLater(operations, () => {})
      for (const { place: { family, key, range }, ...options } of reads) {
        const view = await store.view()
        for (const reader of [store, view]) {
          assert.deepEqual(await scan(reader, family, range, options), await scan(expected, family, range, options))
          assert.deepEqual(await reader.get(family, key), await expected.get(family, key))
        }
        await view.release()
      }
    }
    for (const family of families) {
      const rows = await scan(expected, family, allKeys)
      assert.deepEqual(await scan(store, family, allKeys), rows)
      assert.deepEqual(await store.getMany(rows.map(({ key }) => ({ family, key }))), rows.map(({ value }) => value))
    }
  }), { numRuns: 200, ...options })
}
