/* The changes of real jobs that are left out after an undo or an abort. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { run, start } from '../app/command.ts'
import { Instance } from '../rollouts/fleet.ts'
import { program } from '../support/build.ts'
import { waitFor } from '../support/wait-for.ts'
import { agreement, commit, env, hashed, pathOf, startMarkedTeam } from './marked-team.ts'
import { Repository } from './repository.ts'

const { node, admin, create, write, leftOut, store, mark } = await startMarkedTeam(t)
const tokenOf = (caller: typeof admin): string => caller.authorization!.split(' ')[1]!
const settingsOf = (caller: typeof admin) => ({ CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(caller) })

function openJobs (t: Test, tenant: string) {
  const repository = new Repository(t)
  return {
    job: (files: Record<string, string>, ...flags: string[]) => (
      run(t, ['apply', repository.commit(files), tenant, '--git', '--yes', '--json', ...flags], settingsOf(admin))),
    head: () => repository.git(repository.path, 'rev-parse', 'HEAD').slice(0, 12),
  }
}

t.jobs = 2

t.test('lists an undone commit and reports it to a team, until Git reverts it', async (t) => {
  const [top, team] = ['undone', 'undone/shop']
  const { job, head } = openJobs(t, top)
  const first = {
    '_tenant.yaml': 'shared: [env]\nschemas: {env: {K: {maximum: 8.0}}}', 'env.json': '{"K":1}', 'shop/env.json': '{"OLD":"\\u00e4"}',
  }
  await job(first)
  t.strictSame(await leftOut(top), agreement)
  const second = { '_tenant.yaml': 'shared: [env]\nschemas: {env: {K: {maximum: 9}}}', 'env.json': '{"K":2}', 'shop/env.json': '{"NEW":1}' }
  const { revision } = JSON.parse((await job(second, '--delete')).stdout)
  t.strictSame(await leftOut(top), agreement)

  const chat = start(t, ['watch', team, '--inherit', '--brief', '--json'], settingsOf(await create('shop', { read: [team] })))
  const messages = (type: string) => chat.output.stdout.split('\n').slice(0, -1).map((line) => JSON.parse(line))
    .filter((message) => message.type === type)
  await waitFor(() => chat.output.stderr.includes('Watching'), 'the start of the watch', 60)
  await node.post(`/changes/${revision}/undo`, {}, admin)
  const names = [{ tenant: top, collection: 'env', pattern: 'K' }, env(top, 'K'), env(team, 'NEW'), env(team, 'OLD')]
  t.strictSame(await leftOut(top), { ...agreement, items: names.map((name) => ({ ...name, commit: head(), reason: 'taken-back' })) })
  await waitFor(() => messages('left-out').length > 0, 'the message', 60)
  t.equal(messages('left-out')[0].summary, `Changes from Git are left out in ${team}\n` +
    `3 changes up to commit ${head().slice(0, 10)}: taken back by an abort, an undo or a later write\n` +
    `  ${top}/env/K, ${team}/env/NEW, ${team}/env/OLD\n  Correct or revert the change in Git, or run the job with --overwrite.`)
  t.notMatch((await run(t, ['history', top], settingsOf(admin))).stdout, 'Git', 'a pipe gets only the history')
  const command = `${process.execPath} ${program()} history ${team}`
  const { stdout } = await promisify(execFile)('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
    env: { PATH: process.env.PATH, NO_COLOR: '1', ...settingsOf(admin) },
  })
  t.match(stdout, /^Changes from Git are not in effect:\s+3 changes up to commit /)

  await job(first, '--delete')
  t.strictSame(await leftOut(top), agreement)
  await write({ ...env(team, 'OTHER'), data: 1 })
  await waitFor(() => messages('agreed').length > 0, 'the agreement', 60)
  t.strictSame([messages('left-out').length, messages('agreed')[0].summary], [1, `Git and the cluster agree again in ${team}`])
})

t.test('lists a key that rm has deleted, and counts a value of put --for', async (t) => {
  const tenant = 'edited'
  await openJobs(t, tenant).job({ 'env.json': '{"A":1,"B":1}' })
  await run(t, ['rm', `${tenant}/env`, 'A'], settingsOf(admin))
  await run(t, ['put', `${tenant}/env`, 'B', '2', '--for', '1h'], settingsOf(admin))
  const { items, tenants } = await leftOut(tenant, '?summary=true')
  t.strictSame(items.map(({ key, reason }: any) => [key, reason]), [['A', 'taken-back']])
  t.strictSame(tenants, [
    { tenant, inGit: true, addedCount: 0, temporaryCount: 1, rollingCount: 0, otherCollections: [] },
  ])
})

t.test('omits the changes of a running or paused rollout, and lists them after its abort', async (t) => {
  const tenant = 'aborted'
  const { job, head } = openJobs(t, tenant)
  await job({ 'env.json': '{"K":1}' })
  await node.put(`${pathOf(tenant)}/protection`, { stages: [{ ring: '50%', seconds: 3600 }] }, admin)
  const instance = await Instance.start(node, { tenant, token: tokenOf(admin) })
  t.teardown(() => instance.kill())
  const ended = job({ 'env.json': '{"K":2}' }, '--wait', '60s')
  await waitFor(() => instance.trial !== null, 'the trial', 120)
  const [{ id }] = (await node.get(`${pathOf(tenant)}/rollouts`, admin)).body.rollouts
  t.strictSame(await leftOut(tenant), { ...agreement, rollingCount: 1 })
  await node.post(`/rollouts/${id}/pause`, {}, admin)
  t.strictSame(await leftOut(tenant), { ...agreement, rollingCount: 1 })

  const { content } = (await node.get(`${pathOf(tenant)}/marks/git`, admin)).body
  await mark(tenant, [], [[env(tenant, 'K'), [hashed(2), commit, 'rollout']]])
  t.strictSame(await leftOut(tenant), { ...agreement, rollingCount: 1 }, 'the rollout makes the waiting change')
  await mark(tenant, [], [[env(tenant, 'K'), [hashed(3), commit, 'rollout']]])
  t.strictSame((await leftOut(tenant)).items, [{ ...env(tenant, 'K'), commit, reason: 'rollout' }])
  await store(tenant, content)

  await node.post(`/rollouts/${id}/abort`, {}, admin)
  t.strictSame(await leftOut(tenant), { ...agreement, items: [{ ...env(tenant, 'K'), commit: head(), reason: 'taken-back' }] })
  await ended
})
