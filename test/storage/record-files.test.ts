import { cpSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { isTable } from '../../storage/engine/database-files.ts'
import { manifestName, verifyRecords } from '../../storage/engine/record-files.ts'
import { openCopy, openDamagedStore, openRocksStore } from '../../storage/engine/rocksdb.ts'
import type { Store } from '../../storage/rows/store.ts'
import { verifyFiles } from '../../storage/snapshots/file-image.ts'
import { readHeader } from '../../storage/snapshots/image.ts'
import { filled } from '../support/database/filled-database.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Returns an open database, and the offsets of the records that its flush has added to the manifest. */
async function setUp (t: Test) {
  const directory = tempDir(t)
  const database = await filled(await openRocksStore(directory), 20)
  t.teardown(() => database.close())
  const name = await manifestName(directory)
  const start = statSync(join(directory, name)).size
  await database.flush()
  const good = readFileSync(join(directory, name))
  const records: number[] = []
  for (let at = start; at < good.length; at += 7 + good.readUInt16LE(at + 4)) records.push(at)
  return { directory, store: database.store, name, good, records }
}

function withWrongLength (file: Buffer, record: number): Buffer {
  const bytes = Buffer.from(file)
  bytes[record + 5]! ^= 0x10
  return bytes
}

/** RocksDB itself reports none of these. */
function damagedVersions (file: Buffer, record: number): Buffer[] {
  return [
    withWrongLength(file, record),
    Buffer.from(file).fill(0, record, record + 7),
    file.subarray(0, record + 3),
    file.subarray(0, record + 9),
  ]
}

function put (store: Store, key: string, value: Buffer): Promise<void> {
  const batch = store.batch()
  for (const family of ['entries', 'meta'] as const) batch.put(family, Buffer.from(key), value)
  return batch.write()
}

t.test('makes no copy of a running database whose manifest is damaged', async (t) => {
  const { directory, store, name, good, records } = await setUp(t)
  for (const record of [records[0]!, records.at(-1)!]) {
    for (const bytes of damagedVersions(good, record)) {
      writeFileSync(join(directory, name), bytes)
      await t.rejects(store.copyFiles(tempDir(t)), { message: `corrupt record at byte ${record} of ${name}` })
    }
  }
  writeFileSync(join(directory, name), good.subarray(0, records[0]))
  await t.rejects(store.copyFiles(tempDir(t)), { message: /the last records are missing/ })
  writeFileSync(join(directory, name), good)
  await t.resolves(store.copyFiles(tempDir(t)))
})

t.test('rejects a damaged manifest from a leader that has not checked it', async (t) => {
  const { store, name, good, records } = await setUp(t)
  const [copy, header] = [tempDir(t), await readHeader(store)]
  await store.copyFiles(copy)
  const verify = (): Promise<void> => verifyFiles(copy, header, tempDir(t), new AbortController().signal)
  await verify()
  for (const record of records) {
    for (const bytes of damagedVersions(good, record)) {
      writeFileSync(join(copy, name), bytes)
      await t.rejects(verify(), { code: 'IMAGE_SOURCE_DAMAGED', message: `corrupt record at byte ${record} of ${name}` })
    }
  }
})

t.test('accepts an incomplete record only at the end of the newest log', async (t) => {
  const directory = tempDir(t)
  const store = await openRocksStore(directory)
  // The records cross blocks, and the first one leaves too little space for another header.
  for (const bytes of [16_367, 100_000, 1]) await put(store, 'a', Buffer.alloc(bytes, 1))
  const copy = tempDir(t)
  cpSync(directory, copy, { recursive: true })
  await store.close()
  const log = join(copy, readdirSync(copy).find((name) => name.endsWith('.log'))!)
  const good = readFileSync(log)
  t.ok(good.readUInt16LE(4) > 32_768 - 14 && good.readUInt16LE(4) < 32_768 - 7, 'the first block has padding')
  await verifyRecords(copy)
  writeFileSync(log, Buffer.from(good).fill(0, 32_768, 32_768 + 512))
  await t.rejects(verifyRecords(copy), { message: 'corrupt record at byte 32768' })
  writeFileSync(log, good.subarray(0, -1))
  await t.resolves(verifyRecords(copy))
  writeFileSync(join(copy, '1000000.log'), '')
  await t.rejects(verifyRecords(copy), { message: 'corrupt record' })
})

t.test('copies an undamaged database during writes, flushes and compactions', async (t) => {
  const store = await openRocksStore(tempDir(t))
  t.teardown(() => store.close())
  const done = new AbortController()
  const writing = (async () => {
    for (let count = 0; !done.signal.aborted; count++) {
      await put(store, 'count', Buffer.from(String(count).padEnd(5000)))
      if (count % 200 === 199) await store.flush()
    }
  })()
  for (let round = 0; round < 8; round++) {
    const directory = tempDir(t)
    await store.copyFiles(directory)
    const copy = await openCopy(directory)
    t.strictSame(await copy.get('entries', Buffer.from('count')), await copy.get('meta', Buffer.from('count')))
    await copy.close()
  }
  done.abort()
  await writing
})

t.test('opens a manifest with an interrupted write, but not one with a wrong length', async (t) => {
  const { store, name, good, records } = await setUp(t)
  const copy = tempDir(t)
  await store.copyFiles(copy)
  const tables = readdirSync(copy).filter(isTable)
  for (const record of records) {
    writeFileSync(join(copy, name), withWrongLength(good, record))
    await t.rejects(openRocksStore(copy), { code: 'DATA_DIR_UNUSABLE', message: /corrupt record.*recover --salvage/ })
  }
  t.strictSame(readdirSync(copy).filter(isTable), tables)
  const salvaged = await openDamagedStore(copy)
  await salvaged.store.close()
  t.equal(salvaged.problem, `corrupt record at byte ${records.at(-1)} of ${name}`)

  writeFileSync(join(copy, name), Buffer.concat([good, good.subarray(records[0])]))
  truncateSync(join(copy, name), good.length + 9)
  await (await openRocksStore(copy)).close()
})
