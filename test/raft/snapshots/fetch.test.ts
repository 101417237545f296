import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { readdir, writeFile } from 'node:fs/promises'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { mock } from 'node:test'
import t, { type Test } from 'tap'
import { WriteAheadLog } from '../../../plugins/raft/log/index.ts'
import { emptyConfiguration, type InstallSnapshot } from '../../../plugins/raft/core/index.ts'
import { SnapshotFetcher, SnapshotGoneError, type SnapshotProgress } from '../../../plugins/raft/snapshot-transfer/fetch.ts'
import { ImageDirectory } from '../../../plugins/raft/snapshot-transfer/image-directory.ts'
import { Database } from '../../../storage/database/database.ts'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import { applyAll, filled, imageChunks, someCommands } from '../../support/database/filled-database.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'

const leader = 'a'.repeat(16)

/**
 * A substitute for the leader: an HTTP server that sends an image. The server can interrupt transfers, and records the
 * requested offsets.
 */
class Sender {
  readonly offsets: number[] = []
  /** The number of requests, including those without a response yet. */
  requests = 0
  /**
   * The first transfers are interrupted at these offsets, one offset for each transfer. Later transfers are not
   * interrupted.
   */
  interruptions: number[] = []
  hasNoSnapshot = false
  /** The nodes that got a request. */
  readonly asked: string[] = []
  /** Responses wait for this promise. */
  pause: Promise<void> = Promise.resolve()
  #url = ''

  async listen (t: Test, createImage: () => Buffer): Promise<this> {
    const server = createServer(async (request, response) => {
      this.requests++
      await this.pause
      const offset = Number(new URL(request.url ?? '', 'http://a').searchParams.get('offset'))
      const image = createImage()
      this.offsets.push(offset)
      if (this.hasNoSnapshot) return void response.writeHead(404).end()
      response.writeHead(200, { 'changewell-snapshot-bytes': image.length })
      const end = this.interruptions.shift()
      if (end === undefined) return void response.end(image.subarray(offset))
      response.write(image.subarray(offset, end), () => response.destroy())
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.teardown(() => { server.close() })
    this.#url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return this
  }

  request = async (from: string, path: string, offset: number, signal: AbortSignal): Promise<IncomingMessage> => {
    this.asked.push(from)
    const [response] = await once(get(`${this.#url}${path}?offset=${offset}`, { signal, agent: false }), 'response')
    return response as IncomingMessage
  }
}

interface Setup {
  source: Database
  image: () => Promise<Buffer>
  database: Database
  log: WriteAheadLog
  fetcher: SnapshotFetcher
  /** Returns another fetcher for the same directory, as after a restart. */
  restart: () => Promise<SnapshotFetcher>
  events: SnapshotProgress[]
  directory: string
  sender: Sender
  message: (term?: number) => InstallSnapshot
}

/** Creates a database with data, and an empty node that fetches a snapshot of this database. */
async function setUp (t: Test, keys = 2000): Promise<Setup> {
  const source = await filled(await openRocksStore(tempDir(t)), keys)
  const dataDir = tempDir(t)
  const database = await Database.open(await openRocksStore(join(dataDir, 'db')))
  const log = await WriteAheadLog.open({ directory: join(dataDir, 'log'), segmentBytes: 65_536 })
  t.teardown(async () => {
    await log.close()
    await database.close()
    await source.close()
  })
  let bytes = Buffer.alloc(0)
  const image = async (): Promise<Buffer> => {
    bytes = Buffer.concat(await imageChunks(source))
    return bytes
  }
  await image()
  const sender = await new Sender().listen(t, () => bytes)
  const events: SnapshotProgress[] = []
  const directory = join(dataDir, 'fetched')
  const restart = async (): Promise<SnapshotFetcher> => {
    const fetcher = new SnapshotFetcher({
      database,
      log,
      images: await ImageDirectory.open(directory),
      markerPath: join(dataDir, 'installing'),
      request: sender.request,
      onProgress: (event) => { events.push(event) },
    })
    t.teardown(() => fetcher.close())
    await fetcher.recover()
    return fetcher
  }
  const message = (term = 3): InstallSnapshot => ({
    type: 'snapshot',
    from: leader,
    to: 'b'.repeat(16),
    term,
    snapshot: { ...source.applied, configuration: { ...emptyConfiguration, voters: [leader] } },
  })
  return { source, image, database, log, fetcher: await restart(), restart, events, directory, sender, message }
}

t.test('resumes an interrupted transfer after the last received byte, and installs the snapshot', async (t) => {
  const { source, image, database, log, fetcher, events, sender, message } = await setUp(t)
  const { length } = await image()
  sender.interruptions = [Math.floor(length / 3), Math.floor(length / 2)]
  const request = message()
  t.equal(await fetcher.receive(request), request)
  t.equal(sender.offsets.length, 3)
  const [first, second, third] = sender.offsets as [number, number, number]
  t.equal(first, 0)
  t.ok(second > 0 && second <= length / 3, `resumed at ${second} of ${length}`)
  t.ok(third >= second && third <= length / 2, `then resumed at ${third}`)
  t.strictSame(events.map(({ state }) => state).filter((state) => state !== 'fetching'), ['interrupted', 'interrupted', 'fetched'])
  const interrupted = events.filter(({ state }) => state === 'interrupted')
  t.strictSame(interrupted.map(({ bytes }) => bytes), [second, third], 'reports the received bytes')

  await fetcher.install(request.snapshot)
  t.strictSame(events.slice(-3).map(({ state, from }) => [state, from]),
    [['fetched', request.from], ['installing', undefined], ['installed', undefined]])
  t.equal(database.revision, source.revision)
  t.strictSame(database.checksum, source.checksum)
  t.equal(log.lastIndex, source.applied.index)
})

t.test('resumes the transfer of a partial image, and rejects the image if it is damaged', async (t) => {
  const { image, fetcher, sender, message, directory } = await setUp(t)
  const bytes = await image()
  const { index, term } = message().snapshot
  // A partial image that a crash left, with one damaged byte.
  const half = Buffer.from(bytes.subarray(0, Math.floor(bytes.length / 2)))
  half[half.length - 100]! ^= 1
  await writeFile(join(directory, `${index}-${term}.part`), half)
  await t.rejects(fetcher.receive(message()), { name: 'ImageError' })
  t.strictSame(sender.offsets, [half.length])
  t.strictSame(await fetcher.receive(message()), message(), 'downloads the snapshot again from the first byte')
  t.strictSame(sender.offsets, [half.length, 0])
})

t.test('does not retry when the sender no longer has the snapshot', async (t) => {
  const { fetcher, sender, message } = await setUp(t)
  sender.hasNoSnapshot = true
  await t.rejects(fetcher.receive(message()), SnapshotGoneError)
  t.equal(sender.offsets.length, 1)
})

t.test('keeps a complete snapshot while fetching a newer one', async (t) => {
  const { source, image, database, fetcher, sender, message, directory } = await setUp(t)
  const older = message()
  await fetcher.receive(older)
  await applyAll(source, [{ kind: 'write', timestamp: 9000, compare: [], then: [{ type: 'tenant-create', tenant: 'b' }] }])
  await image()
  let resume!: () => void
  sender.pause = new Promise((resolve) => { resume = resolve })
  const newer = message()
  const received = fetcher.receive(newer)
  await waitFor(() => sender.requests === 2, 'the request')
  t.equal(await fetcher.receive(newer), null, 'ignores a snapshot that is already being fetched')
  await fetcher.install(older.snapshot)
  t.equal(database.applied.index, older.snapshot.index)
  resume()
  t.equal(await received, newer)
  await fetcher.install(newer.snapshot)
  t.equal(database.revision, source.revision)

  const requests = sender.offsets.length
  t.equal(await fetcher.receive(older), older, 'does not fetch an installed snapshot again')
  t.equal(await fetcher.receive(newer), newer)
  t.equal(sender.offsets.length, requests)
  t.strictSame(await readdir(directory), [], 'deletes installed images')
})

t.test('prefers the snapshot of the leader with the higher term', async (t) => {
  const { source, image, fetcher, sender, message } = await setUp(t)
  let resume!: () => void
  sender.pause = new Promise((resolve) => { resume = resolve })
  const first = message(3)
  const older = fetcher.receive(first)
  await applyAll(source, [{ kind: 'write', timestamp: 9000, compare: [], then: [{ type: 'tenant-create', tenant: 'b' }] }])
  await image()
  const second = message(4)
  const newer = fetcher.receive(second)
  t.equal(await older, null)
  t.equal(await fetcher.receive(first), null, 'ignores a late message of the old leader')
  resume()
  t.equal(await newer, second)
})

t.test('keeps a snapshot from before a restart while fetching a newer one', async (t) => {
  const { source, image, database, fetcher: before, restart, sender, message, directory } = await setUp(t, 10)
  const older = message()
  await before.receive(older)
  const fetcher = await restart()
  t.equal(await fetcher.receive(older), older)
  t.equal(sender.requests, 1, 'reuses the image')
  await applyAll(source, [{ kind: 'write', timestamp: 9000, compare: [], then: [{ type: 'tenant-create', tenant: 'b' }] }])
  await image()
  await fetcher.receive(message())
  await fetcher.install(older.snapshot)
  t.equal(database.applied.index, older.snapshot.index)
  await fetcher.install(message().snapshot)
  t.strictSame(await readdir(directory), [])
})

t.test('fetches from the new leader if its snapshot has the same position', async (t) => {
  const { fetcher, sender, message } = await setUp(t, 10)
  sender.pause = new Promise(() => {})
  const older = fetcher.receive(message(3))
  await waitFor(() => sender.requests === 1, 'the request')
  sender.pause = Promise.resolve()
  const offer = { ...message(4), from: 'c'.repeat(16) }
  t.equal(await fetcher.receive(offer), offer)
  t.strictSame(sender.asked, [leader, offer.from])
  t.equal(await older, null)
})

t.test('deletes unused and incomplete downloads when the log has caught up', async (t) => {
  mock.timers.enable({ apis: ['setInterval'] })
  t.teardown(() => mock.timers.reset())
  const { database, fetcher, message, directory } = await setUp(t, 10)
  const { index, term } = message().snapshot
  await fetcher.receive(message())
  const later = `${index + 1000}-${term}.part`
  for (const name of [`${index - 1}-${term}.part`, later]) await writeFile(join(directory, name), 'incomplete')
  await applyAll(database, someCommands(20))
  mock.timers.tick(10_000)
  await waitFor(() => readdirSync(directory).length === 1, 'the deletion')
  t.strictSame(readdirSync(directory), [later])
})
