import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Credentials } from '../../auth/secured.ts'
import { production, put, startTeam } from '../../proposals/team.ts'
import { freePort } from '../../support/free-port.ts'
import { matches } from '../../support/matches.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { start } from '../command.ts'

const { node, admin, ann, bob, write, propose, valueOf, until } = await startTeam(t)
const canary = `${production}/canary`
await write(...[canary, `${production}/early`].map((tenant) => ({ type: 'tenant-create', tenant, ring: true })))

const startAs = ({ authorization }: Credentials, ...args: string[]) => (
  start(t, args, { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: authorization.replace('Bearer ', '') }))
const rollouts = (...args: Array<string | number>) => startAs(admin, 'rollouts', ...args.map(String)).ended
const checks = (...args: string[]) => startAs(admin, 'checks', ...args).ended
const settings = async () => (await node.get('/cluster/settings', admin)).body
const metrics = async () => (await node.app.inject({ url: '/metrics', headers: admin })).body
const stages = (seconds: number) => [{ ring: 'canary', seconds }, { ring: 'early', seconds }]

async function report (fields = {}): Promise<void> {
  const body = { name: 'web', inherit: true, intervalSeconds: 3600, revision: await node.revision(), ...fields }
  assert.equal((await node.post(`/tenants/${encodeURIComponent(canary)}/consumers`, body, admin)).status, 200)
}

/** Starts a rollout whose first stage waits for its consumer. */
async function startRollout (key: string): Promise<number> {
  await report()
  const { id } = (await node.post('/imports', { changes: [put(key, 'new')], stages: stages(3600) }, admin)).body
  await until(id, ({ stages }) => stages[0].state === 'confirming')
  return id
}

t.test('lists, pauses, shows, resumes and aborts a rollout', async (t) => {
  const id = await startRollout('A')
  t.equal((await rollouts()).stdout, `${id}\trunning\t${production}\tcanary (1/2)\t1 late\t2h\t\n`)
  matches(t, await rollouts('acme/staging'), { code: 0, stdout: '', stderr: /^No rollout is running/ })

  t.equal((await rollouts('pause', id, '-m', 'Lunch')).stdout, `rollout ${id}: paused (Lunch)\n`)
  t.match(await metrics(), /^changewell_rollouts\{state="paused"\} 1$/m)
  const { stdout } = await rollouts('show', id)
  t.match(stdout, /^canary +paused +1h +1h +1 late\nearly +pending +1h +1h +none$/m)
  t.match(stdout, /paused by token:admin: Lunch\n$/)

  t.equal((await rollouts('resume', id)).stdout, `rollout ${id}: running\n`)
  t.equal((await rollouts('abort', id, '-m', 'Too slow')).stdout, `rollout ${id}: aborted (Too slow)\n`)
  t.equal(await valueOf(canary, 'A'), undefined)
  t.match(await metrics(), /^changewell_rollouts_recently_aborted 0$/m)
  t.equal((await rollouts('--all')).stdout, `${id}\taborted\t${production}\tcanary (1/2)\t\t\tToo slow\n`)
  matches(t, await rollouts('finish', id), { code: 1, stdout: '', stderr: /finish rollout.*aborted.*rollouts show/ })
})

t.test('finishes a rollout, which can then no longer be aborted', async (t) => {
  const id = await startRollout('B')
  t.equal((await rollouts('finish', id)).stdout, `rollout ${id}: applied at revision ${await node.revision()}\n`)
  matches(t, await rollouts('abort', id), { code: 1, stdout: '', stderr: /applied/ })
  t.equal(await valueOf(production, 'B'), 'new')
})

t.test('says that a person has skipped the stages, also after an undo', async (t) => {
  const id = await startRollout('SKIPPED')
  const { revision } = (await node.post(`/rollouts/${id}/finish`, {}, admin)).body
  await node.post(`/changes/${revision}/undo`, {}, admin)
  const stderr = /the stage early was skipped: a person has finished the rollout.*was undone/s
  matches(t, await rollouts('wait', id), { code: 4, stderr })
})

t.test('waits for the approval and the stages, and exits with 0 until an undo', async (t) => {
  const id = await propose([put('C', 'new')], { stages: stages(0) })
  const waiting = startAs(ann, 'rollouts', 'wait', String(id))
  await waitFor(() => waiting.output.stderr.includes('waiting for an approval'), 'the first status')
  await node.post(`/proposals/${id}/approve`, {}, bob)
  await waitFor(() => waiting.output.stderr.includes('canary: confirming, consumers: 1 late'), 'the stage')
  await report()
  const { revision } = await until(id, 'applied')
  await waitFor(() => waiting.output.stderr.includes('watching the last write'), 'the watch')
  await report()
  const stderr = new RegExp('stage-passed canary\nfinished\nchangewell: warning: the stage early was skipped.*\n' +
    '.*\n1 of 1 instance runs with it\\.\n$')
  matches(t, await waiting.ended, { code: 0, stdout: `revision ${revision}\n`, stderr })
  await node.post(`/changes/${revision}/undo`, {}, admin)
  matches(t, await rollouts('wait', id), { code: 4, stdout: '', stderr: /was undone/ })
})

t.test('exits with 5 after the timeout, and with 4 after a rejection', async (t) => {
  const before = await node.revision()
  const id = await startRollout('D')
  matches(t, await rollouts('wait', id, '--timeout', '0'), { code: 5, stdout: '', stderr: /is unknown: it is still running/ })
  await report({ revision: before, rejected: { revision: await node.revision(), reason: 'bad\nvalue' } })
  matches(t, await rollouts('wait', id), { code: 4, stdout: '', stderr: /was aborted: web in .*bad\\nvalue\n$/ })
  t.match((await rollouts('show', id)).stdout, /^canary +aborted /m)
  t.match(await metrics(), /^changewell_rollouts_recently_aborted 1$/m)
})

t.test('exits with 5 if no node responds, and refuses a wrong id', async (t) => {
  const url = `http://127.0.0.1:${await freePort()}`
  matches(t, await rollouts('wait', 1, '--timeout', '1s', '--url', url), { code: 5, stderr: /is unknown/ })
  matches(t, await rollouts('wait', 999), { code: 1, stderr: /999/ })
  matches(t, await rollouts('wait', ''), { code: 2, stderr: /The id of a rollout is a number/ })
})

t.test('registers and replaces health checks, and prints no secret', async (t) => {
  const file = join(tempDir(t), 'headers')
  writeFileSync(file, 'Authorization: Bearer s3cret\r\n\r\n')
  const query = 'a{ring="{ring}"} + 1 < bool 2'
  await checks('set', 'errors', `${node.url}/old`)
  await checks('set', 'smoke', `${node.url}/{ring}`, '--headers-file', file, '--timeout', '5s')
  t.equal((await checks('set', 'errors', `${node.url}/prom/`, '--query', query)).stdout, `errors\t${node.url}/prom/api/v1/query\t${query}\n`)
  matches(t, (await settings()).healthChecks, [
    { name: 'smoke', type: 'http', url: `${node.url}/{ring}`, headers: { Authorization: 'Bearer s3cret' }, timeoutMs: 5000 },
    { name: 'errors', type: 'prometheus' },
  ])
  matches(t, JSON.parse((await checks('--json')).stdout).checks, [{ headers: ['Authorization'] }, { headers: [] }])

  writeFileSync(file, 's3cret\n')
  const refused = await checks('set', 'smoke', node.url, '--headers-file', file)
  matches(t, refused, { code: 2, stderr: /line 1 of .* is not a header/ })
  t.notMatch(refused.stderr, 's3cret')
  matches(t, await checks('set', 'up', `${node.url}/api/v1/query?query=up`), { code: 2, stderr: /would never fail/ })
})

t.test('sets default stages only with existing rings and checks', async (t) => {
  await node.put('/cluster/settings', { healthChecks: [{ name: 'live', url: `${node.url}/livez` }] }, admin)
  matches(t, await rollouts('defaults', 'acme/prod', 'none'), { code: 1, stderr: /acme.prod does not exist/ })
  matches(t, await rollouts('defaults', production, 'canry:1m'), { code: 1, stderr: /no ring acme.production.canry/ })
  matches(t, await rollouts('defaults', production, 'canary:1m:lve'), { code: 1, stderr: /no health check lve/ })
  await rollouts('defaults', production, 'canary:1m:live')
  t.equal((await rollouts('defaults')).stdout, `${production}\tcanary:1m:live\n`)
  matches(t, (await until(await propose([put('E', 'new')]), 'open')).stages, [{ ring: 'canary', seconds: 60, check: 'live' }])

  matches(t, await checks('delete', 'live'), { code: 1, stderr: /default stages of the tenant acme.production/ })
  await rollouts('defaults', production, 'none')
  t.equal((await checks('delete', 'live')).stdout, 'deleted the health check live\n')
  matches(t, await settings(), { healthChecks: [], defaultStages: [] })
  matches(t, await checks('delete', 'live'), { code: 1, stderr: /no health check live/ })
})
