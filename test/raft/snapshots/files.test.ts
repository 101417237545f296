import { once } from 'node:events'
import { cpSync, existsSync, fstatSync, promises as files, readdirSync, readFileSync, statSync, truncateSync } from 'node:fs'
import { createServer, get, type IncomingMessage } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import t, { type Test } from 'tap'
import { emptyConfiguration, type InstallSnapshot } from '../../../plugins/raft/core/index.ts'
import { WriteAheadLog } from '../../../plugins/raft/log/index.ts'
import { appliedConfiguration } from '../../../plugins/raft/runtime/configuration-row.ts'
import { SnapshotCreator } from '../../../plugins/raft/snapshot-transfer/create.ts'
import { SnapshotFetcher, SnapshotGoneError, type SnapshotFetcherOptions } from '../../../plugins/raft/snapshot-transfer/fetch.ts'
import { ImageDirectory, parseImageName } from '../../../plugins/raft/snapshot-transfer/image-directory.ts'
import { Database } from '../../../storage/database/database.ts'
import { isDatabaseFile } from '../../../storage/engine/database-files.ts'
import { openCopy, openRocksStore } from '../../../storage/engine/rocksdb.ts'
import { allKeys } from '../../../storage/rows/keys.ts'
import { families } from '../../../storage/rows/store.ts'
import { encodeImage, fileImageVersion, installImage, readHeader, readImage } from '../../../storage/snapshots/image.ts'
import { allRows, applyAll, filled, someCommands } from '../../support/database/filled-database.ts'
import { toggleDamage } from '../../support/disks/damaged-table.ts'
import { smallDisk } from '../../support/disks/small-disk.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'

const leaderId = 'a'.repeat(16)

/** A database with cluster version 2, and a server that sends its snapshots. */
async function startLeader (t: Test) {
  const [directory, made] = [tempDir(t), tempDir(t)]
  const database = await Database.open(await openRocksStore(directory), { pendingValuesMax: 100_000 })
  t.teardown(() => database.close())
  await applyAll(database, [...someCommands(300), { kind: 'cluster-version', timestamp: 2000, version: 2 }])
  const configuration = appliedConfiguration({ ...emptyConfiguration, voters: [leaderId] })
  await database.apply([{ index: database.applied.index + 1, term: 3, command: null, configuration }])
  const images = await ImageDirectory.open(made)
  let creator: SnapshotCreator
  const leader = {
    database,
    directory,
    made,
    /** The last part of each requested path, with the offset. */
    requests: [] as Array<[name: string, offset: number]>,
    /** Returns the bytes that arrive. */
    transit: (_name: string, bytes: Buffer): Buffer => bytes,
    /** Creates a new snapshot, as after a restart. */
    async offer (): Promise<InstallSnapshot> {
      await images.keepOnly([])
      creator = new SnapshotCreator({ database, images, onCreated: () => {}, onFailure: (error) => { t.error(error) } })
      await waitFor(() => creator.latest(0) !== undefined, 'the snapshot')
      return { type: 'snapshot', from: leaderId, to: 'b'.repeat(16), term: 3, snapshot: creator.latest(0)! }
    },
    async request (_from: string, path: string, offset: number, signal: AbortSignal): Promise<IncomingMessage> {
      const { port } = server.address() as AddressInfo
      return (await once(get(`http://127.0.0.1:${port}${path}?${offset}`, { signal, agent: false }), 'response'))[0]
    },
  }
  const server = createServer(async (request, response) => {
    const [path = '', offset] = request.url!.split('?')
    const [, , name = '', copyId, listed] = path.split('/')
    const { index, term } = parseImageName(name)!
    const download = await images.findDownload(creator.file(index, term)!, copyId, listed)
    leader.requests.push([basename(path), Number(offset)])
    if (download === null) return void response.writeHead(404).end()
    const chunks: Buffer[] = []
    for await (const chunk of download.read(Number(offset))) chunks.push(Buffer.from(chunk))
    response.writeHead(200, { 'changewell-snapshot-bytes': download.bytes }).end(leader.transit(basename(path), Buffer.concat(chunks)))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => { server.close() })
  return leader
}

async function openFollower (dataDir: string, request: SnapshotFetcherOptions['request']) {
  const database = await Database.open(await openRocksStore(join(dataDir, 'db')))
  const log = await WriteAheadLog.open({ directory: join(dataDir, 'log'), segmentBytes: 65_536 })
  const fetched = join(dataDir, 'fetched')
  const errors: Error[] = []
  const fetcher = new SnapshotFetcher({
    database,
    log,
    images: await ImageDirectory.open(fetched),
    markerPath: join(dataDir, 'installing'),
    request,
    onProgress: ({ error }) => { if (error !== undefined) errors.push(error) },
  })
  const close = async (): Promise<void> => {
    fetcher.close()
    await log.close()
    await database.close()
  }
  return { dataDir, database, log, fetcher, fetched, errors, close }
}

/** Returns a leader, and a follower that has other rows in tables and in the log of RocksDB. */
async function setUp (t: Test) {
  const leader = await startLeader(t)
  const follower = await openFollower(tempDir(t), leader.request)
  t.teardown(follower.close)
  await applyAll(follower.database, someCommands(200, 'old'))
  await follower.database.flush()
  await applyAll(follower.database, [put('only-here')])
  return { leader, follower }
}

function put (key: string) {
  const change = { type: 'put' as const, tenant: 'a', collection: 'c', key, tags: [], data: Buffer.from('1') }
  return { kind: 'write' as const, timestamp: 9000, compare: [], then: [change] }
}

function flipLastByte (bytes: Buffer): Buffer {
  bytes[bytes.length - 5]! ^= 1
  return bytes
}

t.test('replaces the database with the files of the leader, and resumes interrupted files', async (t) => {
  const { leader, follower: { database, fetcher, fetched, log } } = await setUp(t)
  const message = await leader.offer()
  const copy = readdirSync(leader.made).find((name) => !name.endsWith('.image'))!
  const table = readdirSync(join(leader.made, copy)).find((name) => name.endsWith('.sst'))!
  const { ino, size } = statSync(join(leader.directory, table))
  t.equal(statSync(join(leader.made, copy, table)).ino, ino, 'the leader stores no second copy of a table')
  // The second interruption is in the trailer.
  const lengths = [100, size - 100 + 2]
  leader.transit = (name, bytes) => name === table ? bytes.subarray(0, lengths.shift()) : bytes
  t.equal(await fetcher.receive(message), message)
  t.strictSame(leader.requests.filter(([name]) => name === table).map(([, offset]) => offset), [0, 100, size + 2])

  const view = await database.store.view()
  const scans = [view, database.store].map((source) => source.scanChunks('entries', allKeys)[Symbol.asyncIterator]())
  for (const scan of scans) await scan.next()
  await Promise.all([fetcher.install(message.snapshot), database.flush()])
  for (const scan of scans) await t.rejects(scan.next(), { code: 'NOT_READY' }, 'a paused scan fails and does not just end')
  await t.rejects(view.get('meta', Buffer.from('applied')), { code: 'NOT_READY' })
  await view.release()
  t.equal(log.lastIndex, message.snapshot.index)
  t.strictSame(readdirSync(fetched), [])
  for (const each of [database, leader.database]) await applyAll(each, [put('k1'), put('later')])
  await leader.database.storeValues()
  t.strictSame(await allRows(database.store), await allRows(leader.database.store), 'includes the pending values')
  t.strictSame(database.checksum, leader.database.checksum)
})

t.test('rejects a file that was damaged in transit, and keeps the other files', async (t) => {
  const { leader, follower: { fetcher } } = await setUp(t)
  const message = await leader.offer()
  // RocksDB itself would accept a manifest with a damaged end.
  leader.transit = (name, bytes) => name.startsWith('MANIFEST') ? flipLastByte(bytes) : bytes
  await t.rejects(fetcher.receive(message), { name: 'ImageError', message: /a file of the snapshot is damaged/ })
  leader.transit = (_name, bytes) => bytes
  leader.requests.length = 0
  t.equal(await fetcher.receive(message), message)
  t.strictSame(leader.requests.slice(1).map(([name]) => name.split('-')[0]), ['MANIFEST'])
})

t.test('rejects tables that are damaged on the disk of the leader', async (t) => {
  const { leader, follower: { fetcher, fetched } } = await setUp(t)
  await leader.database.storeValues()
  const message = await leader.offer()
  for (const family of families) {
    toggleDamage(leader.directory, family, 0)
    await t.rejects(fetcher.receive(message), { code: 'IMAGE_SOURCE_DAMAGED', message: /cannot read the files.*checksum mismatch/ }, family)
    toggleDamage(leader.directory, family, 0)
    t.strictSame(readdirSync(fetched).filter((name) => !name.endsWith('.part')), [])
  }
  t.equal(await fetcher.receive(message), message)
})

t.test('does not mix the files of two copies at the same position', async (t) => {
  const { leader, follower: { database, fetcher, fetched } } = await setUp(t)
  leader.transit = (name, bytes) => name === 'CURRENT' ? flipLastByte(bytes) : bytes
  await t.rejects(fetcher.receive(await leader.offer()), { name: 'ImageError' })
  leader.transit = (_name, bytes) => bytes
  const message = await leader.offer()
  await t.rejects(fetcher.receive(message), SnapshotGoneError)
  t.strictSame(readdirSync(fetched), [])
  await fetcher.receive(message)
  await fetcher.install(message.snapshot)
  await leader.database.storeValues()
  t.strictSame(await allRows(database.store), await allRows(leader.database.store))
})

/** Calls `before` with the first path of each such call, until the returned function is called. */
function intercept (names: Array<'link' | 'copyFile' | 'rename' | 'rm'>, before: (path: string) => unknown): () => void {
  const originals = Object.fromEntries(names.map((name) => [name, files[name]]))
  for (const name of names) {
    const call = files[name] as (...args: unknown[]) => Promise<void>
    files[name] = async (...args: unknown[]) => {
      await before(String(args[0]))
      return call(...args)
    }
  }
  syncBuiltinESMExports()
  return () => {
    Object.assign(files, originals)
    syncBuiltinESMExports()
  }
}

/** Returns a function that lists the copied files in a directory that a power failure would leave empty. */
async function trackSyncs (t: Test): Promise<(directory: string) => string[]> {
  const unsynced = new Set<number>()
  const handle = await files.open(process.execPath)
  await handle.close()
  const prototype = Object.getPrototypeOf(handle) as files.FileHandle
  const [{ sync }, { copyFile }] = [prototype, files]
  prototype.sync = function () {
    return sync.call(this).then(() => { unsynced.delete(fstatSync(this.fd).ino) })
  }
  files.copyFile = (from, to) => copyFile(from, to).then(() => { unsynced.add(statSync(to).ino) })
  t.teardown(() => {
    prototype.sync = sync
    files.copyFile = copyFile
    syncBuiltinESMExports()
  })
  return (directory) => readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => unsynced.has(statSync(join(directory, path)).ino))
}

t.test('has the old or the new data after a power failure at any stage of the installation', async (t) => {
  const { leader, follower: { dataDir, database, fetcher } } = await setUp(t)
  const message = await leader.offer()
  await fetcher.receive(message)
  await leader.database.storeValues()
  const [oldRows, newRows] = [await allRows(database.store), await allRows(leader.database.store)]
  const folder = tempDir(t)
  const crashes: string[] = []
  const unsyncedIn = await trackSyncs(t)
  let [steps, lostFiles] = [0, 0]
  const stop = intercept(['link', 'copyFile', 'rename', 'rm'], (path) => {
    // The steps for the single files are alike, so a sample is enough.
    if (isDatabaseFile(basename(path)) && steps++ % 8 !== 0) return
    crashes.push(join(folder, String(crashes.length)))
    cpSync(dataDir, crashes.at(-1)!, { recursive: true })
    for (const lost of unsyncedIn(dataDir)) {
      truncateSync(join(crashes.at(-1)!, lost))
      lostFiles++
    }
  })
  await fetcher.install(message.snapshot).finally(stop)
  t.ok(crashes.some((copy) => existsSync(join(copy, 'db/incoming')) && !existsSync(join(copy, 'db/CURRENT'))))
  t.ok(lostFiles > 0)
  const outcomes: string[] = []
  for (const copy of crashes) {
    const follower = await openFollower(copy, leader.request)
    await follower.fetcher.recover()
    const rows = (await allRows(follower.database.store)).join()
    const isNew = rows === newRows.join() && follower.log.lastIndex === message.snapshot.index
    outcomes.push(isNew ? 'new' : rows === oldRows.join() && follower.log.lastIndex === 0 ? 'old' : 'mixed')
    await follower.close()
    if (readdirSync(join(copy, 'db')).some((name) => name.startsWith('incoming'))) outcomes.push('leftover')
    if (isNew) outcomes.push(...readdirSync(follower.fetched))
  }
  t.match(outcomes.join(), /^old(,new){12,}$/)
})

t.test('waits for disk space, and completes an installation that a full disk interrupted', async (t) => {
  const disk = await smallDisk(t)
  if (!disk.isReal) return void t.pass('skipped', { skip: 'requires permission to mount a tmpfs' })
  const leader = await startLeader(t)
  const message = await leader.offer()
  await leader.database.storeValues()
  // The disk fills up before the files are moved into the database, and after the old files are deleted.
  for (const stage of ['fetched', 'incoming']) {
    const dataDir = join(disk.path, `before-copy-from-${stage}`)
    const follower = await openFollower(dataDir, leader.request)
    disk.fill()
    const received = follower.fetcher.receive(message)
    await waitFor(() => follower.errors.length > 0, 'the refusal')
    t.match(follower.errors[0]!.message, /^not enough disk space for the snapshot/)
    t.strictSame(readdirSync(follower.fetched), [])
    disk.free()
    t.equal(await received, message)

    const stop = intercept(['copyFile'], (path) => { if (path.includes(`/${stage}/`)) disk.fill() })
    await t.rejects(follower.fetcher.install(message.snapshot).finally(stop), { code: 'ENOSPC' })
    await t.rejects(follower.database.store.get('meta', Buffer.from('applied')), { code: 'NOT_READY' })
    await follower.close()
    disk.free()
    const restarted = await openFollower(dataDir, leader.request)
    await restarted.fetcher.recover()
    t.strictSame(await allRows(restarted.database.store), await allRows(leader.database.store))
    t.equal(restarted.log.lastIndex, message.snapshot.index)
    await restarted.close()
    t.strictSame(readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).filter((path) => /^(fetched.|db.incoming|installing)/.test(path)), [])
  }
})

for (const hasLinks of [true, false]) {
  t.test(`copies a store whose files change during the copy, ${hasLinks ? 'with' : 'without'} hard links`, async (t) => {
    const [directory, copy] = [tempDir(t), join(tempDir(t), 'copy')]
    const database = await filled(await openRocksStore(directory), 50)
    t.teardown(() => database.close())
    let flushes = 0
    // The fourth table of a family starts a compaction, which deletes tables.
    const stopWrites = intercept(['rm'], async (path) => {
      if (!path.endsWith('.sst') || flushes === 6) return
      await applyAll(database, [put(`during-${flushes++}`)])
      await database.flush()
    })
    const stopLinks = intercept(hasLinks ? [] : ['link'], () => { throw Object.assign(new Error('no links'), { code: 'EXDEV' }) })
    await database.store.copyFiles(copy).finally(stopWrites).finally(stopLinks)
    await (await openCopy(copy)).close()
    const store = await openRocksStore(copy)
    t.teardown(() => store.close())
    t.equal(flushes, 6)
    t.strictSame(await allRows(store), await allRows(database.store))
  })
}

t.test('rejects names that are not files of a database', async (t) => {
  const leader = await startLeader(t)
  const header = { ...await readHeader(leader.database.store), version: fileImageVersion }
  const id = '0'.repeat(16)
  for (const copy of [{ id, files: [{ name: '../node-id', bytes: 1 }] }, { id: '../..', files: [] }]) {
    await t.rejects(readImage(encodeImage({ ...header, copy }, null)), { message: /invalid file name/ })
  }
  const list = encodeImage({ ...header, copy: { id, files: [] } }, null)
  await t.rejects(installImage(leader.database, list), { message: /has no rows/ })
  const { snapshot } = await leader.offer()
  const images = await ImageDirectory.open(leader.made)
  const image = (await images.find(snapshot))!
  const [, copyId] = /"copy":\{"id":"(\w+)"/.exec(readFileSync(image.path, 'latin1'))!
  t.not(await images.findDownload(image, copyId, 'CURRENT'), null)
  t.equal(await images.findDownload(image, copyId, `../${basename(image.path)}`), null)
  t.equal(await images.findDownload(image, `${copyId}/.`, 'CURRENT'), null)
})
