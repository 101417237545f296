import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import t, { type Test } from 'tap'
import { Database } from '../../storage/database/database.ts'
import { formatVersion } from '../../storage/rows/meta.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { matches } from '../support/matches.ts'
import { spawnNode, type NodeProcessOptions } from '../support/node-process.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { write } from '../support/store/helpers.ts'

t.test('rejects a second process on the same data directory', async (t) => {
  const dataDir = tempDir(t)
  const { app } = await startNode(t, { dataDir })
  const files = readdirSync(join(dataDir, 'db'))
  const said = await failedStart(t, relative(project, dataDir))
  const holder = existsSync('/proc/locks') ? ` \\(pid ${process.pid}\\)` : ''
  t.match(said, new RegExp(`^changewell: another process${holder} is using the database in ${dataDir}/db\\. Stop it, or set CHANGEWELL_DATA_DIR`, 'm'))
  if (holder !== '') t.strictSame(readdirSync(join(dataDir, 'db')), files, 'the second process does not rename the RocksDB log file of the first')
  t.equal((await app.inject({ method: 'POST', url: '/changes', payload: { data: 1 } })).statusCode, 201)
})

t.test('writes the format version to an empty store and rejects other versions', async (t) => {
  for (const [version, message] of [
    [formatVersion + 1, /format 5, but this release supports only formats up to 4\. Run the release that wrote it/],
    [0, /format 0, but this release supports only formats 1 to 4\. Make a dump/],
    ['x', /format x, but this release supports only formats 1 to 4/],
  ] as const) {
    const directory = tempDir(t)
    const store = await openRocksStore(directory)
    t.teardown(() => store.close())
    await Database.open(store)
    t.equal((await store.get('meta', metaKeys.format))?.toString(), '3', 'the format rises only with the cluster version')
    await write(store, (batch) => batch.put('meta', metaKeys.format, Buffer.from(String(version))))
    await t.rejects(Database.open(store), { code: 'FORMAT_VERSION', message })
    t.equal((await store.get('meta', metaKeys.format))?.toString(), String(version), 'the stored version is unchanged')
  }
})

t.test('refuses to start with a newer format and names the fix', async (t) => {
  const dataDir = tempDir(t)
  const { app } = await startNode(t, { dataDir })
  await app.close()
  const store = await openRocksStore(join(dataDir, 'db'))
  await write(store, (batch) => batch.put('meta', metaKeys.format, Buffer.from(String(formatVersion + 1))))
  await store.close()
  const message = `^changewell: the data directory has format ${formatVersion + 1}, but this release supports`
  t.match(await failedStart(t, dataDir), new RegExp(message, 'm'))
})

t.test('keeps the node id and the cluster id after a restart', async (t) => {
  const dataDir = tempDir(t)
  const ids: string[] = []
  for (let start = 0; start < 2; start++) {
    const { app } = await startNode(t, { dataDir })
    const { id, clusterId } = (await app.inject('/cluster')).json<{ id: string, clusterId: string }>()
    ids.push(`${id} ${clusterId}`)
    t.match(id, /^[0-9a-f]{16}$/)
    t.equal(readFileSync(join(dataDir, 'node-id'), 'utf8'), `${id}\n`)
    await app.close()
  }
  t.equal(ids[0], ids[1])
})

t.test('refuses to start with a damaged node-id file and does not change it', async (t) => {
  const dataDir = tempDir(t)
  await (await startNode(t, { dataDir })).app.close()
  const damaged = ['', 'not an id', '\0'.repeat(16), '0123456789ABCDEF']
  for (const text of [...damaged, '0123456789abcde', '0123456789abcdeg', '0123456789abcdef0']) {
    writeFileSync(join(dataDir, 'node-id'), text)
    await t.rejects(startNode(t, { dataDir }), {
      code: 'NODE_ID_DAMAGED', message: /node-id does not contain a node id .*Restore the file from a backup/,
    }, JSON.stringify(text))
    t.equal(readFileSync(join(dataDir, 'node-id'), 'utf8'), text)
  }
  writeFileSync(join(dataDir, 'node-id'), 'nonsense')
  t.match(await failedStart(t, dataDir), /^changewell: .*node-id does not contain a node id/m)
})

t.test('refuses to start without node-id if data exists, and the suggested fix works', async (t) => {
  const dataDir = tempDir(t)
  await (await startNode(t, { dataDir })).app.close()
  const path = join(dataDir, 'node-id')
  const id = readFileSync(path, 'utf8').trim()
  for (const lost of ['nothing', 'db']) {
    rmSync(path)
    rmSync(join(dataDir, lost), { recursive: true, force: true })
    const said = await failedStart(t, dataDir)
    t.match(said, /^changewell: .*node-id is missing, but the directory contains .* Restore the file/m)
    t.match(said, /`changewell member list` on another node shows the id/)
    t.notOk(existsSync(path), 'no new id was created')
    const [, told = ''] = /write ([0-9a-f]{16}) into it/.exec(said) ?? []
    t.equal(told, id)
    writeFileSync(path, told)
    const { app } = await startNode(t, { dataDir })
    matches(t, (await app.inject('/cluster')).json(), { id })
    await app.close()
  }
  rmSync(path)
  rmSync(join(dataDir, 'log'), { recursive: true })
  await t.rejects(startNode(t, { dataDir }), { code: 'NODE_ID_LOST' }, 'a data directory without a log still has data')
})

t.test('ignores a partial node-id.new file from a crash', async (t) => {
  const dataDir = tempDir(t)
  writeFileSync(join(dataDir, 'node-id.new'), '0123')
  const { app } = await startNode(t, { dataDir })
  t.match(readFileSync(join(dataDir, 'node-id'), 'utf8'), /^[0-9a-f]{16}\n$/)
  await app.close()
})

t.test('releases the data directory after a failed start', async (t) => {
  const dataDir = tempDir(t)
  const { app: first } = await startNode(t, { dataDir })
  t.equal((await first.inject({ method: 'POST', url: '/changes', payload: { data: 'kept' } })).statusCode, 201)
  await first.close()
  const id = readFileSync(join(dataDir, 'node-id'))
  writeFileSync(join(dataDir, 'node-id'), 'nonsense')
  await t.rejects(startNode(t, { dataDir }), { code: 'NODE_ID_DAMAGED' })
  writeFileSync(join(dataDir, 'node-id'), id)
  const { app: second } = await startNode(t, { dataDir })
  t.equal((await second.inject('/changes/1')).json<{ data: string }>().data, 'kept')
})

t.test('does not touch unknown files in the data directory', async (t) => {
  const dataDir = tempDir(t)
  mkdirSync(join(dataDir, 'lost+found'))
  writeFileSync(join(dataDir, 'notes.txt'), 'mine')
  const { app } = await startNode(t, { dataDir })
  await app.close()
  t.ok(existsSync(join(dataDir, 'lost+found')))
  t.equal(readFileSync(join(dataDir, 'notes.txt'), 'utf8'), 'mine')
  t.strictSame(readdirSync(dataDir).sort(), ['db', 'log', 'lost+found', 'node-id', 'notes.txt', 'queue', 'roster.jsonl', 'snapshots'])
})

t.test('rejects a file as data directory', async (t) => {
  const dataDir = tempDir(t)
  rmSync(dataDir, { recursive: true })
  writeFileSync(dataDir, '')
  const message = `^changewell: ${dataDir} must be a directory, but is a file\\..*CHANGEWELL_DATA_DIR`
  t.match(await failedStart(t, dataDir), new RegExp(message, 'm'))
})

t.test('refuses to start if db, log or snapshots is a file, or node-id is a directory', async (t) => {
  for (const part of ['db', 'log', 'snapshots']) {
    const dataDir = tempDir(t)
    writeFileSync(join(dataDir, part), '')
    const message = `^changewell: ${join(dataDir, part)} must be a directory, but is a file\\. Move the file away`
    t.match(await failedStart(t, dataDir), new RegExp(message, 'm'))
  }
  const dataDir = tempDir(t)
  await (await startNode(t, { dataDir })).app.close()
  rmSync(join(dataDir, 'node-id'))
  mkdirSync(join(dataDir, 'node-id'))
  t.match(await failedStart(t, dataDir), /^changewell: .*node-id does not contain a node id/m)
})

t.test('names the owner and the solution if the node cannot access its data', {
  skip: process.getuid?.() !== 0 && 'run as root',
}, async (t) => {
  const user = 65534
  const parent = tempDir(t)
  const dataDir = join(parent, 'data')
  const rejects = async (message: string): Promise<void> => {
    const through = ['setpriv', `--reuid=${user}`, `--regid=${user}`, '--clear-groups']
    const said = await failedStart(t, dataDir, {}, { through })
    t.ok(said.startsWith(`changewell: ${message}`), said)
  }
  chmodSync(parent, 0o755)
  await rejects(`cannot use the data directory ${dataDir}, because user ${user} has no permission for ${parent}. `)

  await (await startNode(t, { dataDir })).app.close()
  const foreign = (path: string): string =>
    `user ${user} has no permission to read and write ${path}, which belongs to user 0. Run: sudo chown -R ${user} ${dataDir}, or `
  await rejects(foreign(dataDir))
  for (const directory of [dataDir, join(dataDir, 'db')]) chownSync(directory, user, user)
  await rejects(foreign(join(dataDir, 'db', 'LOCK')))
  chmodSync(dataDir, 0)
  await rejects(`no permission to read and write ${dataDir}. Run: chmod -R u+rwX ${dataDir}, or `)
})

t.test('refuses to start with an unreadable join record', async (t) => {
  const dataDir = tempDir(t)
  const path = join(dataDir, 'joined')
  for (const text of ['nonsense', '{}', 'null', '']) {
    writeFileSync(path, text)
    await t.rejects(startNode(t, { dataDir, join: '127.0.0.1:1' }), { code: 'JOINED_DAMAGED', message: /joined does not contain .*delete it/ })
  }
  rmSync(path)
  mkdirSync(path)
  t.match(await failedStart(t, dataDir, { CHANGEWELL_JOIN: '127.0.0.1:1' }), /^changewell: .*joined does not contain/m)
})

t.test('refuses to start and creates no files if only the file node-id exists', async (t) => {
  const dataDir = tempDir(t)
  await (await startNode(t, { dataDir })).app.close()
  for (const part of ['db', 'log', 'snapshots', 'queue', 'roster.jsonl']) rmSync(join(dataDir, part), { recursive: true })
  for (let attempt = 0; attempt < 2; attempt++) {
    const message = /^changewell: .* contains a node id, but no database and no Raft log\. Check that/m
    matches(t, await failedStart(t, dataDir), message)
    t.strictSame(readdirSync(dataDir), ['node-id'])
  }
  rmSync(join(dataDir, 'node-id'))
  await startNode(t, { dataDir })
})

t.test('fails immediately if the data directory cannot be created', async (t) => {
  // /proc exists only on Linux. On other systems, the test uses a path below a regular file.
  const file = join(tempDir(t), 'file')
  writeFileSync(file, '')
  const dataDir = existsSync('/proc/self') ? '/proc/data/of/a/node' : join(file, 'data')
  t.match(await failedStart(t, dataDir), /^changewell: .*CHANGEWELL_DATA_DIR/m)
})

/** Starts a process that must exit with code 1 and without a stack trace. Returns its output. */
async function failedStart (
  t: Test, dataDir: string, settings: Record<string, string> = {}, options: NodeProcessOptions = {}
): Promise<string> {
  const node = spawnNode(t, { CHANGEWELL_DATA_DIR: dataDir, ...settings }, options)
  // Fails at once if the node starts. Otherwise, the test would wait until its timeout.
  const url = await node.listening.catch(() => null)
  if (url !== null) throw new Error(`the node must not start, but it listens at ${url}`)
  const { code } = await node.ended
  const said = node.lines.join('\n')
  t.equal(code, 1)
  t.notMatch(said, /^ +at /m, 'the output has no stack trace')
  return said
}
