import { crc32c } from '@node-rs/crc32'
import t from 'tap'
import { checksumOf } from '../../storage/rows/checksum.ts'
import { Database } from '../../storage/database/database.ts'
import { createImage, installImage, readImage, type ImageError } from '../../storage/snapshots/image.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import type { View } from '../../storage/rows/store.ts'
import { beginning, write } from '../support/database/arbitrary-commands.ts'
import { allRows, applyAll, filled, imageChunks, streamed } from '../support/database/filled-database.ts'
import fc, { holds } from '../support/fast-check.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'

t.test('describes the image in its header', async (t) => {
  const database = await filled(new MemoryStore(), 3)
  const { header } = await readImage(streamed(await imageChunks(database)))
  t.strictSame(header, {
    version: 1,
    format: 3,
    clusterVersion: 1,
    clusterId: '0123456789abcdef',
    revision: 5,
    timestamp: '1970-01-01T00:00:01.006Z',
    index: 8,
    term: 3,
    configuration: { bytes: Buffer.from('bytes'), voters: ['n1'], learners: [] },
  })
})

t.test('a restored random database has the same rows as the original', async (t) => {
  const size = fc.integer({ min: 1, max: 3000 })
  await holds(t, fc.asyncProperty(fc.array(write, { maxLength: 20 }), size, async (writes, size) => {
    const source = await Database.open(new MemoryStore())
    await applyAll(source, [beginning, ...writes])
    const target = await filled(new MemoryStore(), 2)
    await installImage(target, streamed(cut(Buffer.concat(await imageChunks(source)), size)))
    const [expected, found] = await Promise.all([source, target].map(async ({ store, checksum, applied, revision }) => (
      JSON.stringify([await allRows(store), checksum, applied, revision, await checksumOf(await store.view())]))))
    if (expected !== found) throw new Error(`found ${found}, expected ${expected}`)
  }), { numRuns: 50 })
})

t.test('exports equal content as equal bytes, in chunks of limited size', async (t) => {
  const memory = await filled(new MemoryStore(), 1000)
  const rocks = await filled(await openRocksStore(tempDir(t)), 1000)
  t.teardown(() => rocks.close())
  const chunks = await imageChunks(memory)
  t.ok(Buffer.concat(chunks).equals(Buffer.concat(await imageChunks(rocks))))
  t.ok(Buffer.concat(chunks).equals(Buffer.concat(await imageChunks(memory))), 'a second image has the same bytes')
  t.ok(chunks.length > 5)
  t.ok(chunks.every(({ length }) => length < 80 * 1024))
})

t.test('exports the state as of the start of the export, without later writes', async (t) => {
  const database = await filled(await openRocksStore(tempDir(t)), 500)
  t.teardown(() => database.close())
  const before = Buffer.concat(await imageChunks(database))
  const { chunks } = await createImage(await database.store.view())
  const parts = [(await chunks.next()).value as Buffer]
  await applyAll(database, [{ ...beginning, then: [{ type: 'tenant-delete', tenant: 'a', recursive: true }] }])
  for await (const chunk of chunks) parts.push(chunk)
  t.ok(Buffer.concat(parts).equals(before))
})

t.test('releases the database view when an export ends, is abandoned or fails', async (t) => {
  const store = new MemoryStore()
  await filled(store, 1000)
  const released: string[] = []
  const viewFor = async (name: string, broken = false): Promise<View> => {
    const view = await store.view()
    return {
      get: broken ? () => Promise.reject(new Error('broken')) : (family, key) => view.get(family, key),
      scan: (family, range) => view.scan(family, range),
      scanChunks: (family, range) => view.scanChunks(family, range),
      release: async () => { released.push(name) },
    }
  }
  for await (const chunk of (await createImage(await viewFor('read'))).chunks) void chunk
  const { chunks } = await createImage(await viewFor('abandoned'))
  await chunks.next()
  await chunks.return(null)
  await t.rejects(createImage(await viewFor('broken', true)), { message: 'broken' })
  t.strictSame(released, ['read', 'abandoned', 'broken'])
})

t.test('detects a changed byte at any position', async (t) => {
  const image = Buffer.concat(await imageChunks(await filled(new MemoryStore(), 5)))
  for (let at = 0; at < image.length; at++) {
    const damaged = Buffer.from(image)
    damaged[at] = damaged[at]! ^ 1 << at % 8
    const error = await failureOf(damaged)
    if (error?.name !== 'ImageError') t.fail(`byte ${at} of ${image.length}: ${String(error)}`)
  }
  t.equal(await failureOf(image), null)
})

t.test('detects truncated images and trailing data', async (t) => {
  const image = Buffer.concat(await imageChunks(await filled(new MemoryStore(), 5)))
  for (let length = 0; length < image.length; length++) {
    const error = await failureOf(image.subarray(0, length))
    if (error?.code !== 'IMAGE_TRUNCATED') t.fail(`${length} of ${image.length} bytes: ${String(error)}`)
  }
  matches(t, await failureOf(Buffer.concat([image, Buffer.of(0)])), { code: 'IMAGE_DAMAGED', message: /unexpected data after the end/ })
  matches(t, await failureOf(Buffer.from('{"dump":{}}\n')), { code: 'IMAGE_DAMAGED', message: /not a snapshot image/ })
})

t.test('detects missing, duplicate and reordered chunks', async (t) => {
  const chunks = await imageChunks(await filled(new MemoryStore(), 1000))
  const [head, first, second, ...rest] = chunks as [Buffer, Buffer, Buffer]
  for (const others of [[second], [first, first, second], [second, first]]) {
    matches(t, await failureOf(Buffer.concat([head, ...others, ...rest])), { code: 'IMAGE_DAMAGED' })
  }
})

t.test('rejects a wrong length without reading that many bytes', async (t) => {
  const chunks = await imageChunks(await filled(new MemoryStore(), 3, 'x'.repeat(2_000_000)))
  let rows = 0
  for await (const chunk of (await readImage(streamed(chunks))).rows) {
    rows += chunk.filter(({ value }) => value.length > 2_000_000).length
  }
  t.equal(rows, 9, 'accepts large rows')
  for (const index of [0, 1, chunks.length - 2, chunks.length - 1]) {
    const damaged = Buffer.from(chunks[index]!)
    damaged.writeUInt32BE(500_000_000, index === 0 ? 9 : 1)
    let bytes = 0
    async function * largeImage (): AsyncGenerator<Buffer> {
      yield * [...chunks.slice(0, index), damaged]
      for (const chunk = Buffer.alloc(65_536); bytes < 600_000_000; bytes += chunk.length) yield chunk
    }
    await t.rejects(async () => { for await (const chunk of (await readImage(largeImage())).rows) void chunk }, { code: 'IMAGE_DAMAGED' })
    t.ok(bytes < 2_000_000, `read ${bytes} bytes after block ${index}`)
  }
})

t.test('returns no rows from a damaged block', async (t) => {
  const image = Buffer.concat(await imageChunks(await filled(new MemoryStore(), 1000)))
  const at = image.length >> 1
  image[at] = image[at]! ^ 1
  let bytes = 0
  const { rows } = await readImage(streamed(cut(image, 1000)))
  await t.rejects(async () => {
    for await (const some of rows) {
      for (const { key, value } of some) bytes += key.length + value.length
    }
  }, { code: 'IMAGE_DAMAGED' })
  t.ok(bytes > 0 && bytes < at)
})

t.test('rejects an image with a different version or format', async (t) => {
  const image = Buffer.concat(await imageChunks(await filled(new MemoryStore(), 5)))
  for (const [from, to] of [
    ['"version":1', '"version":2'], ['"format":3', '"format":9'], ['"format":3,"clusterVersion":1', '"format":4,"clusterVersion":9'],
  ] as const) {
    const other = Buffer.from(image.toString('latin1').replace(from, to), 'latin1')
    // The header is the first block: magic, kind, length, header, checksum.
    const end = 13 + other.readUInt32BE(9)
    other.writeUInt32BE(crc32c(other.subarray(0, end)), end)
    matches(t, await failureOf(other), { code: 'IMAGE_VERSION', message: /Run the same release on all nodes/ })
  }
})

t.test('closes the source of the chunks, and rethrows an error of the source', async (t) => {
  const image = Buffer.concat(await imageChunks(await filled(new MemoryStore(), 1000)))
  let closed = 0
  async function * source (failsAt: number): AsyncGenerator<Buffer> {
    try {
      for (const [at, chunk] of [...cut(image, 1000)].entries()) {
        if (at === failsAt) throw new Error('disk failure')
        yield chunk
      }
    } finally {
      closed++
    }
  }
  await t.rejects(readAll(source(20)), { message: 'disk failure' })
  await readAll(source(-1))
  const { rows } = await readImage(source(-1))
  await rows.next()
  await rows.return(null)
  t.equal(closed, 3)
})

async function failureOf (image: Buffer): Promise<ImageError | null> {
  try {
    await readAll(streamed(cut(image, 700)))
    return null
  } catch (error) {
    return error as ImageError
  }
}

async function readAll (chunks: AsyncIterable<Buffer>): Promise<void> {
  const { rows } = await readImage(chunks)
  for await (const some of rows) void some
}

function * cut (bytes: Buffer, size: number): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}
