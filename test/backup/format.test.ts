import { randomBytes } from 'node:crypto'
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { findLastPart, verifyParts } from '../../formats/backup/file.ts'
import { readMembers, type BackupError } from '../../formats/backup/members.ts'
import { readBackup, verifyBackup } from '../../formats/backup/read.ts'
import type { Database } from '../../storage/database/database.ts'
import { createPart } from '../support/backup/create-part.ts'
import { applyAll, filled, streamed } from '../support/database/filled-database.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

const clusterId = '0123456789abcdef'

/** Offset of the length in a gzip member. */
const lengthAt = 16

/** Returns a complete part, a part with the next change, and the database. */
async function twoParts (keys: number): Promise<{ first: Buffer, second: Buffer, database: Database }> {
  const database = await filled(new MemoryStore(), keys)
  const first = await createPart(database)
  const continued = { revision: database.revision, clusterId }
  await applyAll(database, [{
    kind: 'write',
    timestamp: 1e6,
    compare: [],
    then: [{ type: 'put', tenant: 'a', collection: 'c', key: 'k1', tags: ['red'], data: Buffer.from('[12345678901234567890,1.0]') }],
  }])
  return { first, second: await createPart(database, { continued }), database }
}

t.test('a backup is a gzip file with JSON lines', async (t) => {
  const { first, second } = await twoParts(3)
  const text = gunzipSync(Buffer.concat([first, second])).toString()
  t.match(text, '"tags":["red"],"data":[12345678901234567890,1.0]},"tenants":[1],"collection":2}\n', 'numbers are unchanged')
  const lines = text.trimEnd().split('\n').map((line) => JSON.parse(line))
  t.strictSame(lines.map((line) => Object.keys(line)[0]), [
    'backup', 'tenant', 'collection', ...Array(5).fill('change'), ...Array(3).fill('request'), 'end',
    'backup', 'change', ...Array(1).fill('request'), 'end',
  ])
  matches(t, lines[0].backup, { version: 1, release: '1.2.3', clusterId, since: null, revision: 5, settings: { historyChanges: 1000 } })
  matches(t, lines[3].change, { revision: 1, type: 'tenant-create' })
  t.strictSame(lines[11], { end: { clusterId, revision: 5, changes: 5 } })
  matches(t, lines[12].backup, { since: 5, revision: 6 })
})

t.test('detects a single changed bit in any byte', async (t) => {
  const { first, second } = await twoParts(20)
  const whole = Buffer.concat([first, second])
  const undetected = []
  for (let at = 0; at < whole.length; at++) {
    const bit = 1 << (at % 8)
    whole[at]! ^= bit
    if (await failureOf(whole) === null) undetected.push(at)
    whole[at]! ^= bit
  }
  t.strictSame(undetected, [])
  t.equal(await failureOf(whole), null)
})

t.test('detects missing bytes at the end', async (t) => {
  const { first, second } = await twoParts(20)
  const whole = Buffer.concat([first, second])
  const undetected = []
  for (let bytes = 0; bytes < whole.length; bytes++) {
    const failure = await failureOf(whole.subarray(0, bytes))
    if (failure?.code !== 'BACKUP_TRUNCATED') undetected.push(bytes)
  }
  t.strictSame(undetected, [first.length], 'treats a file as complete if it ends at the end of a part')
})

t.test('detects missing, duplicate and reordered parts', async (t) => {
  const { first, second, database } = await twoParts(3)
  const third = await createPart(database, { continued: { revision: 6, clusterId } })
  t.equal(await failureOf(Buffer.concat([first, second, third])), null)
  for (const parts of [[second], [first, third], [first, first], [first, second, second], [second, first]]) {
    matches(t, await failureOf(Buffer.concat(parts)), { code: 'BACKUP_ORDER' })
  }
  matches(t, await failureOf(Buffer.from('{"dump":{}}\n'.repeat(10))), { code: 'BACKUP_DAMAGED', message: /not a Changewell backup/ })
})

t.test('finds the last complete part of a file', async (t) => {
  const { first, second } = await twoParts(10_000)
  const path = join(tempDir(t), 'backup')
  const wholeBytes = first.length + second.length
  writeFileSync(path, Buffer.concat([first, second]))
  matches(t, await findLastPart(path), { end: { revision: 10_003 }, offset: wholeBytes, fileBytes: wholeBytes })
  for (const missing of [1, second.length >> 1, second.length - 1, second.length]) {
    const fileBytes = wholeBytes - missing
    truncateSync(path, fileBytes)
    matches(t, await findLastPart(path), { end: { revision: 10_002 }, offset: first.length, fileBytes })
    writeFileSync(path, Buffer.concat([first, second]))
  }
  truncateSync(path, first.length - 1)
  await t.rejects(findLastPart(path), { code: 'BACKUP_TRUNCATED' })
})

t.test('rejects a wrong length without reading that many bytes', async (t) => {
  const { first } = await twoParts(3)
  const second = first.readUInt32BE(lengthAt)
  first.writeUInt32BE(500_000_000, second + lengthAt)
  let bytes = 0
  async function * largeFile (): AsyncGenerator<Buffer> {
    yield first
    for (const chunk = randomBytes(65_536); bytes < 600_000_000; bytes += chunk.length) yield chunk
  }
  await t.rejects(verifyBackup(largeFile()), { code: 'BACKUP_DAMAGED', message: new RegExp(`after byte ${second}\\.`) })
  t.ok(bytes < 5_000_000, `read ${bytes} bytes`)
})

t.test('does not mistake a wrong length for an incomplete last part', async (t) => {
  const { first, second } = await twoParts(3)
  const whole = Buffer.concat([first, second])
  const path = join(tempDir(t), 'backup')
  for (let at = 0; at < whole.length; at += whole.readUInt32BE(at + lengthAt)) {
    for (const length of [whole.length - at + 1, 500_000_000]) {
      const file = Buffer.from(whole)
      file.writeUInt32BE(length, at + lengthAt)
      writeFileSync(path, file)
      await t.rejects(verifyParts(path), { code: 'BACKUP_DAMAGED' }, `length ${length} at byte ${at}`)
    }
  }
})

t.test('reads members with large values, and writes only one such value into a member', async (t) => {
  const data = randomBytes(5_000_000).toString('base64')
  const part = await createPart(await filled(new MemoryStore(), 2, data))
  const sizes: number[] = []
  for await (const { content } of readMembers(streamed(cut(part, 65_536)))) {
    sizes.push(Math.round(content.length / data.length))
  }
  t.strictSame(sizes, [0, 1, 1, 0, 0])
  await t.rejects(verifyBackup(streamed(cut(part.subarray(0, 3_000_000), 65_536))), { code: 'BACKUP_TRUNCATED' })
})

async function failureOf (file: Buffer): Promise<BackupError | null> {
  try {
    for await (const item of readBackup(streamed(cut(file, 700)))) void item
    return null
  } catch (error) {
    return error as BackupError
  }
}

function * cut (bytes: Buffer, size: number): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}
