import t from 'tap'
import { run } from '../app/command.ts'
import { runInTerminal } from '../app/terminal.ts'
import type { Credentials } from '../auth/secured.ts'
import { codeOf } from '../docs/code.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, write, propose, until } = await startTeam(t)
const auditor = await create('auditor', { audit: true, read: ['acme'] })

function command ({ authorization }: Credentials, ...args: string[]) {
  return run(t, args, { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: authorization.split(' ')[1]! })
}

const audit = (...args: string[]) => command(auditor, 'audit', production, ...args)
const linesOf = (text: string) => text.split('\n').slice(0, -1)

async function approved (change: object, fields = {}) {
  const id = await propose([change], fields)
  return (await node.post(`/proposals/${id}/approve`, {}, bob)).body
}

t.test('marks the changes without approval, as the manual shows', async (t) => {
  await write(put('WORKERS', 4))
  await approved(put('WORKERS', 8), { message: 'More workers' })
  await node.post('/imports', { changes: [put('WORKERS', 2)], message: 'Incident 7' }, admin)
  const { code, stdout, stderr } = await audit('--since', '30 days ago')
  const cellsOf = (line: string) => line.split(/\t| {2,}/).toSpliced(1, 1)
  const documented = linesOf(await codeOf('docs/start/undo.md', 'text')).slice(1)
  t.strictSame(linesOf(stdout).slice(0, 2).map(cellsOf), documented.map(cellsOf))
  t.strictSame([code, stderr], [0, '5 changes: 1 approved, 4 without approval.\n'])
})

t.test('selects a period by time or revision, and rejects an impossible one', async (t) => {
  const { timestamp } = (await node.get('/changes/8', admin)).body
  await waitFor(() => Date.now() > Date.parse(timestamp), 'a later time')
  await write(...Array.from({ length: 250 }, (_, at) => put(`K${at}`, at)))
  const { stdout } = await audit('--since', '6', '--until', timestamp, '--json')
  matches(t, linesOf(stdout).map((line) => JSON.parse(line)), [
    { approval: 'none', revision: 8 }, { approval: 'approved', proposal: 1, approver: 'token:bob', before: 4, data: 8 },
  ])
  t.equal(linesOf((await audit('--since', timestamp)).stdout).length, 250)
  matches(t, await audit('--since', '8', '--until', '6'), { code: 1, stdout: '', stderr: /must not be before since/ })
  matches(t, await audit('--since', '20261001'), { code: 1, stdout: '', stderr: /20261001/ })
  matches(t, await command(auditor, 'audit', '--since', '1'), { code: 2, stderr: /need a tenant/ })
})

t.test('names the approver in feeds and histories', async (t) => {
  const review = { author: 'token:ann', approver: 'token:bob', proposal: 1 }
  matches(t, (await node.get('/changes?since=6&limit=1', auditor)).body.changes, [review])
  t.match((await command(auditor, 'history', `${production}/env`, 'WORKERS')).stdout,
    /\ttoken:ann\tMore workers \(proposal 1 approved by token:bob\)\t4 → 8\n/)
  t.match((await command(auditor, 'history', production)).stdout, / {2}token:ann {2}proposal 1 approved by token:bob {2}/)
  matches(t, JSON.parse((await command(auditor, 'history', production, '--json')).stdout).writes[2], review)
})

t.test('lists inherited changes with their approval, also without a role on the ancestor', async (t) => {
  const env = { tenant: 'acme', collection: 'env' }
  const since = await write({ type: 'collection-create', ...env }, { type: 'collection-update', ...env, shared: true })
  await approved(put('REGION', 'eu', 'acme'))
  matches(t, await audit('--since', String(since)), {
    code: 0,
    stdout: /\tproposal 2 approved by token:bob\t\t\+ acme.production.env.REGION: "eu" \(inherited from acme\)\n$/,
  })
  const local = await create('local', { audit: true, read: [production] })
  matches(t, await command(local, 'audit', production, '--since', String(since)),
    { code: 0, stdout: /\ttoken:ann\tproposal 2 approved by token:bob\t/ })
  matches(t, await command(await create('blind', { audit: true }), 'audit', production), { code: 1, stdout: '', stderr: /read/ })
})

t.test('marks an undo by one person, and lets no member name imitate a row', async (t) => {
  await write(put('OBJECT', {}))
  const { id, revision } = await approved(put('OBJECT', { 'a\n9\tapproved': 1 }))
  await node.post(`/changes/${revision}/undo`, {}, ann)
  const rows = linesOf((await audit('--since', String(revision))).stdout).map((line) => line.split('\t'))
  t.strictSame(rows.map((row) => [row[3], row[5]]),
    [[`NOT APPROVED (undoes proposal ${id})`, '~ acme/production/env/OBJECT: - a\\n9\\tapproved']])
})

t.test('says in the history why a rollout has paused or ended', async (t) => {
  const canary = `${production}/canary`
  const revision = await write({ type: 'tenant-create', tenant: canary, ring: true })
  await node.post(`/tenants/${revision}/consumers`, { name: 'web', inherit: true, intervalSeconds: 3600, revision }, admin)
  const { id } = await approved(put('WORKERS', 9), { stages: [{ ring: 'canary', seconds: 3600 }] })
  await until(id, ({ stages }) => stages[0].state === 'confirming')
  for (const [action, state] of [['pause', 'paused'], ['abort', 'aborted']]) {
    await node.post(`/rollouts/${id}/${action}`, { reason: 'slow pages' }, ann)
    const { stdout } = await command(auditor, 'history', production, '--limit', '1')
    t.match(stdout, new RegExp(`token:bob, rollout ${id}\n.*\nRollout ${id} is ${state}: slow pages\n$`, 's'))
  }
})

t.test('names who has finished a rollout in cluster version 3, and calls no rollout a proposal', async (t) => {
  const old = await startTeam(t, { clusterVersionMax: 3 })
  const since = await old.write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  const stages = [{ ring: 'canary', seconds: 3600 }]
  const { id } = (await old.node.post('/imports', { changes: [put('WORKERS', 9)], stages }, old.admin)).body
  const carl = await old.create('carl', { read: ['acme'], write: ['acme'] })
  const { revision } = (await old.node.post(`/rollouts/${id}/finish`, {}, carl)).body
  await old.node.post(`/changes/${revision}/undo`, {}, carl)
  const settings = { CHANGEWELL_URL: old.node.url, CHANGEWELL_TOKEN: carl.authorization.split(' ')[1]! }
  const { stdout } = await run(t, ['audit', production, '--since', String(since)], settings)
  const marks = linesOf(stdout).filter((line) => line.includes(`${production}/env/WORKERS`)).map((line) => line.split('\t')[3])
  t.strictSame(marks, [`NOT APPROVED (undoes rollout ${id})`, `NOT APPROVED (rollout ${id}, STAGES SKIPPED by token:carl)`])
})

t.test('uses several lines for a change if the table is wider than the terminal', async (t) => {
  await node.post('/imports', { changes: [put('WIDE', 1)], message: 'm'.repeat(300) }, admin)
  const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: auditor.authorization.split(' ')[1]! }
  const { output } = await runInTerminal(t, ['audit', production], [], settings)
  t.match(output, /NOT APPROVED\r\n {4}"m{300}"\r\n {4}\+ \S+WIDE: 1\r\n/)
})

t.test('fails exactly if the history has lost a part of the period', async (t) => {
  const limits = [{ tenants: [{ tenant: production, historyChanges: 1 }] }, { tenants: [], historyChanges: 1 }]
  for (const settings of limits) {
    const lost = await write(put('A', 1))
    await write(put('A', 2))
    await node.put('/cluster/settings', settings, admin)
    await waitFor(async () => (await node.get(`/changes/${lost}`, admin)).status !== 200, 'the history to be trimmed')
    matches(t, await audit('--since', String(lost)), { code: 0, stdout: /A: 1 → 2\n$/ })
    for (const since of [String(lost - 1), '1 hour ago']) {
      matches(t, await audit('--since', since), { code: 1, stdout: /A: 1 → 2\n/, stderr: /no longer has the start of the period/ })
    }
  }
})
