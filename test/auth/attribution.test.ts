import t, { test } from 'tap'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { run, start, type RunningCommand } from '../app/command.ts'
import { createPart } from '../support/backup/create-part.ts'
import { program } from '../support/build.ts'
import { allRows, streamed } from '../support/database/filled-database.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { project } from '../support/project.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { waitFor } from '../support/wait-for.ts'
import { upload } from '../uploads/upload-client.ts'
import { startHook } from '../webhooks/hook.ts'
import { tokenOf } from './files.ts'
import { admin, startJwtNode, withToken } from './jwt/node.ts'

const { node, setIssuer, setRule } = await startJwtNode(t)
const { database } = node.app
const issuer = await startIssuer(t)
const hook = await startHook(t)
const rights = { read: ['acme'], write: ['acme'] }
await setIssuer('corp', issuer.settings)
await setRule('user:corp:ann', rights)
await setRule('user:corp:web', rights)
await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url }] }, admin)
const firstPart = await createPart(database)
const since = database.revision
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf('root'), NO_COLOR: '1' }

async function create (name: string, creator: { authorization: string }): Promise<{ authorization: string }> {
  return withToken((await node.post('/tokens', { name, ...rights }, creator)).body.secret)
}

function whoOf ({ author, root, actor }: Record<string, unknown>): unknown[] {
  return [author, root, actor]
}

function onTerminal (line: string): RunningCommand {
  const args = ['--quiet', '--return', '--command', `${process.execPath} ${program()} ${line}`, '/dev/null']
  return start(t, args, settings, { program: ['script'], cwd: project })
}

const bob = await create('bob', await create('ci', withToken(await issuer.sign())))
const job = withToken(await issuer.sign({ sub: 'web', actor: 'zoë "z"' }))
const [byBob, byJob] = [['token:bob', 'corp:ann', undefined], ['corp:web', undefined, 'zoë "z"']]

test('names the root of a token and the actor of a job in changes, leases and hooks', async (t) => {
  for (const caller of [bob, job]) {
    const { id } = (await node.post('/leases', { ttlSeconds: 600 }, caller)).body
    const { holder: author, ...lease } = (await node.get(`/leases/${id}`, admin)).body
    const expected = caller === bob ? byBob : byJob
    t.strictSame(whoOf({ author, ...lease }), expected)
    await node.put(`${keysPath}/leased`, { data: 1, lease: id }, caller)
    await node.delete(`/leases/${id}`, caller)
    const line = { tenant: 'acme', collection: 'settings', key: 'a', data: 1 }
    await upload(node.url, [line, line], caller)
    const before = database.revision
    await node.put(`${keysPath}/a?ack=queue`, { data: 2 }, caller)
    await waitFor(() => database.revision > before, 'the queued write')
    t.ok(hook.calls.length >= 3)
    for (const { body } of hook.calls.splice(0)) t.strictSame(whoOf(body), expected)
  }
  await node.put(`${keysPath}/b`, { data: 1 }, await create('service', admin))
  await node.delete('/tokens/ci', admin)
  const expected = [...Array(5).fill(byBob), ...Array(5).fill(byJob), ['token:service', undefined, undefined]]
  for (const query of ['', '&tenant=acme&inherit=true']) {
    t.strictSame((await node.get(`/changes?since=${since}${query}`, admin)).body.changes.map(whoOf), expected, query)
  }
})

test('keeps these fields in full and incremental backups', async (t) => {
  const later = await createPart(database, { continued: { clusterId: database.clusterId, revision: since } })
  for (const parts of [[await createPart(database)], [firstPart, later]]) {
    const restored = new MemoryStore()
    await restoreBackup(restored, readBackup(streamed(parts)))
    const changes = (await allRows(restored)).filter((row) => row.startsWith('changes '))
    const count = (text: string): number => changes.join().split(Buffer.from(text).toString('hex')).length - 1
    t.strictSame([count('"root":"corp:ann"'), count('"actor":"zoë \\"z\\""')], [5, 5])
  }
})

test('prints these fields on a terminal and as JSON, but not in a pipe', async (t) => {
  for (const line of ['history acme/settings', 'history acme/settings a']) {
    const { stdout } = await onTerminal(line).ended
    t.match(stdout, 'token:bob (for corp:ann)')
    t.match(stdout, 'corp:web (started by zoë "z")')
    t.notMatch((await run(t, line.split(' '), settings)).stdout, /corp:ann|zoë/)
  }
  const { writes } = JSON.parse((await run(t, ['history', 'acme', '--json'], settings)).stdout)
  matches(t, writes[1], { author: 'corp:web', actor: 'zoë "z"' })
  const watch = onTerminal('watch acme/settings')
  await watch.waitForOutput(/Watching/)
  await node.put(`${keysPath}/a`, { data: 3 }, job)
  t.match(await watch.waitForOutput(/put.*\r\n/), 'by corp:web (started by zoë "z")')
})

test('prints the link of a commit below its row on a terminal', async (t) => {
  const commit = { id: 'a'.repeat(40), url: 'https://git.example.com/commit/a' }
  await node.post('/imports', { changes: [{ tenant: 'acme', collection: 'settings', key: 'c', data: 1 }], commit }, admin)
  const { stdout } = await onTerminal('history acme/settings c').ended
  t.match(stdout, /\(commit a{10} not verified by CI\) +1\r\n {4}https:\/\/git.example.com\/commit\/a\r\n/)
})
