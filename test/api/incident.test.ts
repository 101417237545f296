import t from 'tap'
import { parseMoment } from '../../cli/options/moment.ts'
import { run } from '../app/command.ts'
import { bearer, tokenOf } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { accessFiles, checkout, postTo, production, put, sibling, stageIncident } from './incident.ts'

const node = await startNode(t, accessFiles(t))
await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
const ids = await stageIncident(t, node.url)
const post = postTo(node.url)
const read = (path: string) => node.get(`/tenants/${encodeURIComponent(checkout)}/${path}`, bearer('team'))
const command = (user: string, ...args: string[]) => (
  run(t, args, { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(user) }))

t.test('shows a team only the part of a write that has reached it', async (t) => {
  matches(t, (await read(`history?inherit=true&write=${ids.crash}`)).body.changes, [
    { key: 'TIMEOUT', from: 'acme', before: 250, data: 25, author: 'ann', message: 'Answer faster' },
  ])
  t.strictSame((await read(`history?inherit=true&write=${ids.unseen}`)).body.changes, [])
  t.notMatch((await read('history?inherit=true')).text, /hidden/)
  t.equal((await read('history?write=1&since=0')).body.code, 'INVALID_FIELD')
  t.equal((await read('history?write=999999')).body.code, 'REVISION_NOT_FOUND')
})

t.test('lists the rollouts that reach a tenant, also after it has overridden their key', async (t) => {
  await post('/imports', { changes: [put(checkout, 'RETRIES', 1)] })
  const { body, text } = await read('rollouts')
  t.strictSame(body.rollouts.map(({ id, state, keys }: any) => [id, state === 'aborted', keys]), [
    [ids.running, false, [{ collection: 'env', key: 'RETRIES', from: 'acme' }]],
    [ids.aborted, true, [{ collection: 'env', key: 'POOL', from: production }]],
  ])
  t.notMatch(text, /hidden/)
  matches(t, (await read(`rollouts?since=${new Date(Date.now() + 60_000).toISOString()}`)).body.rollouts, [{ id: ids.running }])
  matches(t, (await read(`rollouts?id=${ids.proposal}`)).body.rollouts, [{ state: 'applied', keys: [{ key: 'LIMIT' }] }])
  const open = await post('/imports', { changes: [put('acme', 'PLANNED', 1)], propose: true })
  t.strictSame((await read(`rollouts?id=${open.id}`)).body.rollouts, [])
  t.equal((await node.get('/tenants/acme/rollouts', bearer('team'))).status, 403)
})

t.test('history --since lists inherited changes, rollouts and emergencies', async (t) => {
  const { code, stdout } = await command('team', 'history', checkout, '--since', '1h')
  t.equal(code, 0)
  t.match(stdout, new RegExp(`rollout ${ids.aborted} .* ann  aborted\n"Smaller pool"\nwas on trial: ${checkout}/env/POOL \\(from ${production}\\)\nThe trial has ended.*\n\n`))
  t.match(stdout, / ann\n"Answer faster"\n~ \S+TIMEOUT\n {4}250 → 25\n {4}inherited from acme\nA person with write /)
  t.match(stdout, /access to acme can undo this, and 3 more changes of the same write: changewell undo \d+\n\n/)
  t.match(stdout, / ann {2}EMERGENCY: <b>database<.b> overloaded\n/)
  t.match(stdout, new RegExp(`rollout ${ids.finished}, STAGES SKIPPED by ann\n`))
  t.notMatch(stdout, /hidden/)
})

t.test('keeps the reason of an inherited emergency in the effective feed', async (t) => {
  const { body } = await node.get(`/changes?tenant=${checkout}&inherit=true&since=${ids.unseen}`, bearer('team'))
  matches(t, body.changes.filter(({ key }: any) => key === 'CACHE'), [{ emergency: '<b>database</b> overloaded' }])
})

t.test('history --since omits older writes', async (t) => {
  const { writes } = JSON.parse((await command('team', 'history', checkout, '--since', String(ids.unseen), '--json')).stdout)
  t.strictSame(writes.map(({ changes }: any) => changes[0].key), ['RETRIES', 'CACHE', 'REGION', 'LIMIT'])
  t.strictSame(parseMoment('90m', new Date('2026-01-01T12:00Z')), { at: '2026-01-01T10:30:00.000Z' })
})

t.test('audits the emergencies and skipped stages of ancestors', async (t) => {
  matches(t, await command('team', 'audit', checkout, '--since', String(ids.since)), {
    code: 0,
    stdout: /\tNOT APPROVED \(EMERGENCY: <b>database<.b> overloaded\)\t.*CACHE.*\n.*STAGES SKIPPED by ann\)\tMove\t/,
    stderr: /\n1 change in an emergency.\n1 change with skipped stages.\n$/,
  })
})

t.test('continues the lists of a parent after the history limit of a child', async (t) => {
  const { revision: own } = await post('/imports', { changes: [put(production, 'OWN', 1)] })
  const { revision: until } = await post('/imports', { changes: [put(sibling, 'B', 1)] })
  await post('/imports', { changes: [put(sibling, 'B', 2)] })
  await node.put('/cluster/settings', { tenants: [{ tenant: sibling, historyChanges: 1 }] }, bearer('ann'))
  await waitFor(async () => (await node.get(`/changes/${until}`, bearer('ann'))).status === 410, 'the gap')
  const audit = await command('ann', 'audit', production, '--since', String(own - 1))
  matches(t, audit, { code: 1, stdout: /^.*B: 1 → 2\n.*OWN: 1\n$/ })
  t.ok(audit.stderr.endsWith(`incomplete. A history limit has removed the changes of ${sibling} up to revision ${until}.\n`), audit.stderr)
  const history = (query: string) => node.get(`/tenants/acme/history?${query}`, bearer('ann'))
  matches(t, (await history('limit=100')).body, { trimmed: true, missing: { all: false, children: [{ tenant: sibling, until }] } })
  matches(t, (await history(`since=${until}`)).body, { trimmed: false, missing: { childCount: 0 } })
  const feed = (query: string) => node.get(`/changes?descendants=true&since=${own - 1}&${query}`, bearer('ann'))
  t.equal((await feed('tenant=acme')).status, 410)
  matches(t, (await feed('tenant=acme&skipGaps=true')).body.changes, [{ key: 'OWN' }, { key: 'B', data: 2 }])
  t.equal((await feed(`tenant=${sibling}&skipGaps=true`)).status, 410)
  const revert = { revision: own - 1, collection: 'env', key: 'OWN', dryRun: true }
  matches(t, (await post(`/tenants/${encodeURIComponent(production)}/revert`, revert)).changes, [{ type: 'delete', key: 'OWN' }])
})
