import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { encodeCommand } from '../../model/command.ts'
import type { Command } from '../../model/types.ts'
import { WriteAheadLog } from '../../plugins/raft/log/index.ts'
import { emptyConfiguration } from '../../plugins/raft/core/index.ts'
import { appliedConfiguration } from '../../plugins/raft/runtime/configuration-row.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import { encodeConfiguration } from '../../storage/rows/meta.ts'
import { run, type CommandResult } from '../app/command.ts'
import { verifyStore } from '../support/database/verify.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { copyOf, feedOf, replace, segments, start } from './data-directories.ts'
import { fill } from './fill.ts'

const recover = (t: Test, dataDir: string, settings?: Record<string, string>): Promise<CommandResult> => (
  run(t, ['recover', '--data-dir', dataDir, '--yes'], settings))

/** Makes the node a member of a cluster with three voters. Such a node does not know which entries are committed. */
async function addLostVoters (dataDir: string): Promise<void> {
  const store = await openRocksStore(join(dataDir, 'db'))
  const configuration = { ...emptyConfiguration, voters: ['000000000000000a', '000000000000000b', '000000000000000c'] }
  const batch = store.batch()
  batch.put('meta', metaKeys.configuration, encodeConfiguration(appliedConfiguration(configuration)))
  await batch.write()
  await store.close()
}

/**
 * Starts the node and verifies that it has these changes and accepts writes. Ignores the revisions of the changes,
 * because the recovery can assign new ones.
 */
async function assertRecovered (t: Test, dataDir: string, written: string[], what: string): Promise<void> {
  const { app } = await startNode(t, { dataDir })
  const withoutRevision = (text: string): string => text
    .replace(/(?<="writeEnd":)\d+/, (end) => `+${Number(end) - JSON.parse(text).revision}`)
    .replace(/^{"revision":\d+/, '').replace(/"data":{"id":"\d+"/, '')
  t.strictSame((await feedOf(app)).map(withoutRevision), written.map(withoutRevision), what)
  await verifyStore(app.database.store)
  t.equal((await app.inject({ method: 'POST', url: '/changes', payload: { data: 1 } })).statusCode, 201)
  await app.close()
}

t.test('a recovery can be repeated after it was killed at any file operation', async (t) => {
  const { app, copy } = await start(t)
  await fill(app, 1)
  const old = await copy()
  await fill(app, 2)
  const written = await feedOf(app)
  const original = await copy()
  await app.close()
  // The database lacks the last entries of the log.
  replace(original, 'db', old)
  await addLostVoters(original)

  const hook = join(tempDir(t), 'kill.mjs')
  writeFileSync(hook, killer)
  let killed = 0
  for (; ; killed++) {
    const dataDir = copyOf(t, original)
    const { code } = await recover(t, dataDir, { NODE_OPTIONS: `--import=${pathToFileURL(hook)}`, KILL_AT: String(killed) })
    if (code === 0) break
    t.equal(code, null)
    if (existsSync(join(dataDir, 'recovering'))) {
      await t.rejects(startNode(t, { dataDir }), { code: 'RECOVERY_INTERRUPTED', message: `changewell recover --data-dir ${dataDir}` })
    }
    matches(t, await recover(t, dataDir), { code: 0, stderr: '' })
    t.strictSame(readdirSync(dataDir).filter((name) => !/^(before-|roster)/.test(name)).sort(), ['db', 'log', 'node-id', 'queue'])
    await assertRecovered(t, dataDir, written, `killed at operation ${killed}`)
  }
  t.ok(killed > 5, `${killed} operations`)
})

/** A script that kills the process before a given call of `rename`, `rm` or `mkdir`. */
const killer = `
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
let left = Number(process.env.KILL_AT)
for (const name of ['rename', 'rm', 'mkdir']) {
  const original = fs.promises[name]
  fs.promises[name] = (...args) => {
    if (left-- === 0) process.kill(process.pid, 'SIGKILL')
    return original(...args)
  }
}
syncBuiltinESMExports()
`

t.test('recovers the data of the database if the Raft log is lost', async (t) => {
  const { app, dataDir } = await start(t)
  await fill(app, 1)
  const written = await feedOf(app)
  await app.close()
  rmSync(join(dataDir, 'log'), { recursive: true })
  await t.rejects(startNode(t, { dataDir }), { code: 'LOG_LOST', message: /changewell recover/ })
  matches(t, await recover(t, dataDir), { code: 0, stdout: /the log is missing, too old, or from another node/ })
  await assertRecovered(t, dataDir, written, 'has the data of the database')
})

t.test('applies the log entries before the first damaged entry', async (t) => {
  const { app, copy } = await start(t)
  await fill(app, 1)
  const old = await copy()
  await app.inject({ method: 'POST', url: '/changes', payload: { data: 'before' } })
  await app.inject({ method: 'POST', url: '/changes', payload: { data: 'damaged' } })
  await app.inject({ method: 'POST', url: '/changes', payload: { data: 'after' } })
  const written = await feedOf(app)
  const dataDir = await copy()
  replace(dataDir, 'db', old)
  const [segment = ''] = segments(dataDir)
  const path = join(dataDir, 'log', segment)
  const bytes = readFileSync(path)
  bytes.write('DAMAGED', bytes.indexOf('"damaged"') + 1)
  writeFileSync(path, bytes)
  await t.rejects(startNode(t, { dataDir }), { code: 'LOG_DAMAGED', message: /changewell recover/ })
  matches(t, await recover(t, dataDir), { code: 0, stdout: /Log problem +the Raft log is damaged/ })
  t.strictSame(readFileSync(path.replace('/log/', `/${readdirSync(dataDir).find((name) => name.startsWith('before-'))}/log/`)), bytes)
  await assertRecovered(t, dataDir, written.slice(0, -2), 'has the changes before the damage')
})

t.test('refuses directories without usable data, and changes nothing', async (t) => {
  const empty = tempDir(t)
  matches(t, await recover(t, empty), { code: 1, stdout: '', stderr: /^changewell: .* contains no data/ })
  t.strictSame(readdirSync(empty), [])
  const { app, dataDir } = await start(t)
  await fill(app, 1)
  await app.close()
  writeFileSync(join(dataDir, 'snapshots/installing'), '{}')
  matches(t, await recover(t, dataDir), { code: 1, stdout: '', stderr: /stopped while it installed a snapshot/ })
})

t.test('gives new revisions to writes that may not have been committed', async (t) => {
  const { app, dataDir } = await start(t)
  await fill(app, 1)
  const { revision } = app.database
  await app.close()
  const log = await WriteAheadLog.open({ directory: join(dataDir, 'log'), segmentBytes: 64 * 1024 })
  const timestamp = Date.now()
  const inCollection = { tenant: String(revision + 1), collection: 'c', key: 'k' }
  const commands: Command[] = [
    { kind: 'write', timestamp, compare: [], then: [{ type: 'tenant-create', tenant: 'late' }] },
    { kind: 'write', timestamp, compare: [], then: [{ type: 'collection-create', tenant: 'late', collection: 'c' }] },
    { kind: 'write', timestamp, compare: [{ ...inCollection, revision: 0 }], then: [{ type: 'put', ...inCollection, data: Buffer.from('1') }] },
    {
      kind: 'write',
      timestamp,
      compare: [{ ...inCollection, revision: revision + 3 }],
      then: [{ type: 'put', ...inCollection, data: Buffer.from('2') }],
      expectedTenantNames: [{ id: inCollection.tenant, name: 'late' }],
      expectedCollections: [{ tenant: 'late', collection: 'c', shared: false, revisions: [revision + 2] }],
    },
    {
      kind: 'writes',
      timestamp,
      writes: [3, 4].map((data) => ({
        kind: 'write',
        timestamp,
        compare: [{ ...inCollection, revision: revision + data + 1 }],
        then: [{ type: 'put', ...inCollection, data: Buffer.from(String(data)) }],
      })),
    },
    { kind: 'node', timestamp, id: '0123456789abcdef', role: 'voter', peerAddress: 'lost:1', apiAddress: 'lost:2' },
  ]
  const { term } = log.hardState
  const next = log.lastIndex + 1
  const entries = commands.map((command, at) => ({ index: next + at, term, type: 0, data: encodeCommand(command) }))
  await log.append({ entries })
  await log.close()
  await addLostVoters(dataDir)

  matches(t, await recover(t, dataDir), {
    code: 0, stdout: /, and 6 log entries that the database does not contain yet/,
  })
  const node = await startNode(t, { dataDir })
  const { body } = await node.get('/tenants/late/collections/c/keys/k')
  t.equal(body.data, 4, 'also converts writes that share a log entry')
  t.ok(body.revision > revision + 1_000_000)
  matches(t, (await node.get(`/changes?since=${revision + 4}`)).body, { code: 'REVISION_LOST', restored: revision })
  t.equal((await node.get('/cluster')).body.members.length, 1)
  await verifyStore(node.app.database.store)
})
