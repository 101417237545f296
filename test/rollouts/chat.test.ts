/* The messages of `watch --brief`, with consumers that accept trials. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RolloutWatch } from '../../cli/commands/data/notices/rollout-watch.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { run, start } from '../app/command.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { newRecipient } from '../sealed/keys.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet, Instance } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const settings = { CHANGEWELL_URL: node.url }
const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`

/** Runs the command with a position file. A message that no test expects fails the next `take`. */
async function chat (t: Test, args: string[], environment: Record<string, string> = settings) {
  const file = join(tempDir(t), 'position')
  const launch = () => start(t, ['watch', ...args, '--brief', '--json', '--position', file], environment)
  let command = launch()
  let taken = 0
  await waitFor(() => existsSync(file), 'the first position')
  return {
    async take (count = 1): Promise<any[]> {
      const lines = (): string[] => command.output.stdout.split('\n')
      taken += count
      await waitFor(() => lines().length > taken, `message ${taken}`, 90)
        .catch(() => assert.fail(command.output.stdout + command.output.stderr))
      return lines().slice(taken - count, taken).map((line) => JSON.parse(line))
    },
    async restart (isSaved: (position: any) => boolean): Promise<void> {
      await waitFor(() => isSaved(JSON.parse(readFileSync(file, 'utf8'))), 'the position', 60)
      command.child.kill('SIGKILL')
      t.equal((await command.ended).stdout.split('\n').length - 1, taken)
      ;[command, taken] = [launch(), 0]
    },
  }
}

t.test('sends a start and an end for a good rollout, also across a restart', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  await fleet.add(4)
  const { take, restart } = await chat(t, [tenant])
  const stages = [{ ring: '25%', seconds: 1 }, { ring: '50%', seconds: 12 }]
  const { id } = await fleet.write([fleet.put('MODE', 'new')], { stages, message: 'Faster' })
  const summary = `Rollout ${id} was started for ${tenant}\n"Faster"\nStages: 25%:1s,50%:12s\n` +
    `~ ${tenant}/env/MODE: "old" → "new" (and in 1 other tenant)`
  matches(t, await take(), [{ type: 'started', summary }])
  const { revision } = await fleet.event(id, 'finished')
  await restart((position) => position.revision >= revision)
  const [end] = await take()
  matches(t, end, { type: 'finished', result: 'good', revision, summary: /\nResult: 4 of 4 instances run with it\n/ })
  const undo = /run: changewell (.*)$/.exec(end.summary)![1]!.split(' ')
  matches(t, await run(t, [...undo, '--yes'], settings), { code: 0 })
  await fleet.write([fleet.put('LAST', 1)])
  matches(t, await take(2), [{ type: 'write', summary: /MODE: "new" → "old"$/ }, { type: 'write', summary: /LAST: 1$/ }])
})

t.test('omits the writes of an approved rollout with a ring, and hides its sealed value', async (t) => {
  const team = await startTeam(t)
  const token = (await team.create('chat', { read: ['acme'] })).authorization.slice('Bearer '.length)
  await team.write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  const canary = await Instance.start(team.node, { tenant: `${production}/canary`, token })
  t.teardown(() => canary.kill())
  const { take } = await chat(t, ['acme'], { CHANGEWELL_URL: team.node.url, CHANGEWELL_TOKEN: token })
  const sealed = JSON.parse(await seal('"x"', { collection: 'env', key: 'PASSWORD' }, [newRecipient('billing')]))
  const id = await team.propose([put('PASSWORD', sealed)], { stages: [{ ring: 'canary', seconds: 3 }] })
  await team.node.post(`/proposals/${id}/approve`, {}, team.bob)
  const messages = await take(3)
  const summary = `Rollout ${id} was started by token:ann for ${production} (proposal ${id} approved by token:bob)\n` +
    `Stages: canary:3s\n+ ${production}/env/PASSWORD: sealed for billing`
  matches(t, messages, [{ type: 'proposed' }, { type: 'started' }, { type: 'finished', result: 'good' }])
  // The ring counts as another tenant only until its stage has started.
  t.equal(messages[1].summary.replace(' (and in 1 other tenant)', ''), summary)
  t.notMatch(JSON.stringify(messages), 'ciphertext')
})

t.test('sends one message for an abort, and one for an automatic undo', async (t) => {
  const fleet = await Fleet.create(t, node)
  const instances = await fleet.add(2, 'web', { onTrial: ([{ data }]) => data === 'bad' ? 'reject' : undefined })
  const { take } = await chat(t, [fleet.tenant])
  await fleet.start([fleet.put('MODE', 'bad')])
  matches(t, await take(2), [{ type: 'started' }, { type: 'aborted', summary: /rejects the trial: invalid$/ }])
  const id = await fleet.start([fleet.put('MODE', 'subtle')], [{ ring: '50%', seconds: 5 }])
  const { revision } = await fleet.event(id, 'finished')
  instances[0].kill()
  await instances[0].report({ revision, rejected: { revision, reason: 'too late' }, failed: true })
  matches(t, await take(2), [{ type: 'started' }, { type: 'undone', summary: /too late$/ }])
  // The message about this program shows that the command has seen the failed one.
  await node.post(`${pathOf(fleet.tenant)}/consumers`, { name: 'marker', revision: 1, rejected: { revision: 2, reason: 'no' } })
  matches(t, await take(), [{ type: 'failing', program: 'marker' }])
})

t.test('gives the reason of the probe in the only message about an unready canary', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  await fleet.add(3, 'web', { onTrial: () => 'ignore' })
  const { take } = await chat(t, [tenant])
  const id = await fleet.start()
  await waitFor(() => fleet.trying.length > 0, 'the canary')
  const canary = fleet.trying[0]!
  canary.facts = { readiness: { state: 'unready', reason: 'status 500' } }
  const summary = `Rollout ${id} was aborted for ${tenant}\n` +
    `Reason: web (${canary.instance}) in ${tenant}/web: is not ready: status 500`
  matches(t, await take(2), [{ type: 'started' }, { type: 'aborted', summary }])
  await node.post(`${pathOf(tenant)}/consumers`, { name: 'marker', revision: 1, rejected: { revision: 2, reason: 'no' } })
  matches(t, await take(), [{ type: 'failing', program: 'marker' }])
})

t.test('sends one message for four crashes, and none for a scale-down or a deployment', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'api', 'jobs'])
  const { tenant } = fleet
  const [web, api, jobs] = [await fleet.add(4), await fleet.add(4, 'api'), await fleet.add(2, 'jobs')]
  const { take, restart } = await chat(t, [tenant])
  const { revision } = await fleet.write([fleet.put('MODE', 'typo')], { message: 'Tune' })
  await waitFor(() => fleet.instances.every((instance) => instance.revision >= revision), 'the write')
  for (const instance of api.slice(1)) await instance.leave()
  await fleet.add(2, 'jobs')
  for (const instance of [...jobs, ...web]) instance.kill()
  const [, failing] = await take(2)
  matches(t, failing, { type: 'failing', tenants: [`${tenant}/web`], program: 'web', instances: 4, revision })
  t.match(failing.summary, `Likely cause: revision ${revision}, 1 change in ${tenant}/web "Tune"\n~ ${tenant}/web/env/MODE: "old" → "typo"`)
  const series = async () => (await node.get('/metrics')).text.split('\n').filter((line) => line.includes(`tenant="${tenant}/`))
  t.strictSame(await series(), [`changewell_failing_instances{tenant="${tenant}/web",program="web"} 4`])
  await restart(({ brief }) => brief.failures.length === 1)
  await node.post(`${pathOf(tenant)}/consumers`, { name: 'marker', revision: 1, rejected: { revision: 2, reason: 'no' } })
  matches(t, await take(), [{ program: 'marker' }])
  await fleet.add(4)
  t.strictSame(await series(), [])
})

t.test('tells a team of inherited writes and of its crash loop, and of nothing else', async (t) => {
  const team = await startTeam(t)
  const collection = (name: string) => ({ tenant: 'acme', collection: name })
  await team.write(
    { type: 'collection-create', ...collection('env') }, { type: 'collection-update', ...collection('env'), shared: true },
    { type: 'collection-create', ...collection('private') }, put('MODE', 'old', 'acme'))
  const token = (await team.create('service', { read: [production] })).authorization.slice('Bearer '.length)
  const launch = () => Instance.start(team.node, { tenant: production, token, instance: 'pod' })
  let instance = await launch()
  t.teardown(() => instance.kill())
  const { take } = await chat(t, [production, '--inherit'], { CHANGEWELL_URL: team.node.url, CHANGEWELL_TOKEN: token })
  const revision = await team.write(put('MODE', 'typo', 'acme'), { ...collection('private'), key: 'HIDDEN', data: 1 })
  await team.node.post(`${pathOf('acme/staging')}/consumers`, { name: 'HIDDEN', revision: 1, rejected: { revision, reason: 'no' } }, team.admin)
  const messages = await take()
  const failing = take()
  // The delays are the life of a process, and the pause of its supervisor.
  while (await Promise.race([failing.then(() => false), sleep(1000, true)])) {
    instance.kill()
    await sleep(200)
    instance = await launch()
  }
  messages.push(...await failing)
  const changes = [{ from: 'acme', key: 'MODE', before: 'old', data: 'typo' }]
  matches(t, messages, [{ type: 'write', changes }, { type: 'failing', reason: 'pod: ends again after each restart', changes }])
  t.notMatch(JSON.stringify(messages), /HIDDEN|private|staging/)
})

t.test('names a failing workload, and does not count it as one instance', async (t) => {
  const { tenant } = await Fleet.create(t, node)
  const rejected = { revision: await node.revision(), reason: 'immutable' }
  const report = { name: 'web', instance: 'shop/deployment/web', workload: true, revision: 1, intervalSeconds: 3600 }
  await node.post(`${pathOf(tenant)}/consumers`, { ...report, rejected })
  const [{ summary }] = await (await chat(t, [tenant])).take()
  t.match(summary, `The workload web in ${tenant} is failing\nshop/deployment/web: rejects`)
})

t.test('sums up the invented programs of a tenant in one message', async (t) => {
  const { tenant } = await Fleet.create(t, node)
  const rejected = { revision: await node.revision(), reason: 'no\n@channel' }
  await Promise.all(Array.from({ length: 15 }, (_, at) => (
    node.post(`${pathOf(tenant)}/consumers`, { name: `p${at}`, revision: 1, intervalSeconds: 3600, rejected }))))
  const messages = await (await chat(t, [tenant])).take(11)
  matches(t, messages.at(-1), { type: 'failing', programCount: 5 })
  t.notMatch(messages[0].summary, /^@/m)
})

t.test('reports a freeze once, and marks an emergency and skipped stages', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  await fleet.add(2)
  const { take, restart } = await chat(t, [tenant])
  const id = await fleet.start()
  matches(t, await take(), [{ type: 'started' }])
  await node.put(`${pathOf(tenant)}/freeze`, { reason: 'Incident 212' })
  matches(t, await take(), [{ type: 'frozen', summary: `${tenant} was frozen\nReason: Incident 212` }])
  t.match((await node.get('/metrics')).text, /^changewell_frozen_tenants 1$/m)
  await restart(({ brief }) => brief.freezes.length === 1)
  await node.post('/imports', { changes: [fleet.put('WORKERS', 2)] }, { 'changewell-emergency': 'overload' })
  matches(t, await take(), [{ type: 'write', emergency: 'overload', summary: /emergency.*overload/i }])
  await node.request('DELETE', `${pathOf(tenant)}/freeze`)
  matches(t, await take(), [{ type: 'unfrozen', summary: `The freeze of ${tenant} has ended` }])
  await node.post(`/rollouts/${id}/pause`, { reason: 'lunch' })
  matches(t, await take(), [{ type: 'paused', reason: 'lunch' }])
  await node.post(`/rollouts/${id}/finish`, {})
  matches(t, await take(), [{ type: 'finished', summary: /\nSTAGES SKIPPED: 5%\nweb in \S+: untried, because the rollout was finished/ }])
})

t.test('reports a pause of the cluster once it has lasted', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.write([{ type: 'tenant-create', tenant: `${fleet.tenant}/canary`, ring: true }])
  const id = await fleet.start(undefined, [{ ring: 'canary', seconds: 1 }])
  const { timestamp } = await fleet.event(id, 'paused')
  const proposal = { ...(await node.get(`/proposals/${id}`)).body, changes: [] }
  const watch = new RolloutWatch(async () => proposal)
  t.equal(watch.add({ ...proposal.events.at(-1), proposal }, proposal), null)
  const types = []
  for (const seconds of [100, 130, 160]) {
    for await (const { type } of watch.poll(timestamp + seconds * 1000)) types.push([seconds, type])
  }
  t.strictSame(types, [[130, 'paused']])
})
