/* One `apply` command for each kind of merge, with protected services that have instances. */
import assert from 'node:assert/strict'
import t from 'tap'
import { start, type CommandResult } from '../app/command.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { withFiles } from '../tree/folders.ts'
import { Fleet } from './fleet.ts'

const node = await startNode(t)

/** The collection `env` of each tenant below the company. Null omits the tenant. */
type Commit = Record<string, object | null>

const base: Commit = { dev: { A: 1 }, prod: {}, 'prod/web': { A: 1, B: 1 }, 'prod/mail': { A: 1 } }

async function company (seconds = 1) {
  const fleet = await Fleet.create(t, node, [])
  const { tenant } = fleet
  const launch = (commit: Commit, flags = '--delete --yes --wait 60s') => {
    const files = Object.entries({ ...base, ...commit }).flatMap(([name, values]) => (
      values === null ? [] : [[`${name}/env.json`, JSON.stringify(values)]]))
    const folder = withFiles(tempDir(t), { ...Object.fromEntries(files), 'env.json': '{"MODE":"old"}', '_tenant.yaml': 'shared: [env]' })
    return start(t, ['apply', folder, tenant, ...flags.split(' ')], { CHANGEWELL_URL: node.url })
  }
  const path = (name: string): string => `/tenants/${encodeURIComponent(`${tenant}/${name}`)}`
  const protect = async (name: string, ring: string) => {
    assert.equal((await node.put(`${path(name)}/protection`, { stages: [{ ring, seconds }] })).status, 200)
  }
  succeeded(await launch({}).ended)
  await fleet.add(2, 'prod/web', { name: 'web' })
  await protect('prod', '50%')
  return {
    fleet,
    launch,
    protect,
    merge: (commit: Commit, flags?: string) => launch(commit, flags).ended,
    value: async (name: string, key: string) => (await node.get(`${path(name)}/collections/env/keys/${key}`)).body.data,
    states: async () => (await node.get(`/rollouts?all=true&tenant=${tenant}`)).body.rollouts.map(({ state }: any) => state).reverse(),
    /** Starts the rollout of a commit, which stays paused until the test resumes it. */
    async held (commit: Commit): Promise<number> {
      const id = Number(/Rollout (\d+) has started/.exec(succeeded(await launch(commit, '--delete --yes').ended).stderr)![1])
      assert.equal((await node.post(`/rollouts/${id}/pause`, {})).status, 200)
      return id
    },
  }
}

function succeeded (result: CommandResult): CommandResult {
  assert.equal(result.code, 0, result.stderr)
  return result
}

const says = (job: ReturnType<typeof start>, text: string) => waitFor(() => job.output.stderr.includes(text), text, 60)
const resume = (id: number) => node.post(`/rollouts/${id}/resume`, {})

t.jobs = 4

t.test('writes dev and a new service at once', async (t) => {
  const { merge, value, states } = await company()
  t.match(succeeded(await merge({ dev: { A: 2 } })).stdout, 'Applied 1 change.')
  t.match(succeeded(await merge({ dev: { A: 2 }, 'prod/search': { A: 3 } })).stdout, 'Applied 3 changes.')
  t.strictSame([await value('dev', 'A'), await value('prod/search', 'A'), await states()], [2, 3, []])
})

t.test('rolls out the deletion of a key and of a service', async (t) => {
  const { fleet, merge, value, states } = await company()
  const { stdout, stderr } = succeeded(await merge({ 'prod/web': { A: 1 }, 'prod/mail': null }))
  t.match(stdout, /^revision \d+\n$/)
  t.match(stderr, /changewell undo \d+\n$/)
  t.strictSame([await value('prod/web', 'B'), await value('prod/mail', 'A'), await states()], [undefined, undefined, ['applied']])
  t.ok(fleet.exposed.length > 0)
})

t.test('gives services their own stages', async (t) => {
  const { fleet, merge, protect, value, states } = await company()
  await fleet.add(4, 'prod/mail', { name: 'mail' })
  await protect('prod/mail', '25%')
  const { stderr } = succeeded(await merge({ 'prod/web': { A: 2, B: 1 }, 'prod/mail': { A: 2 } }))
  t.match(stderr, /stage-passed 25% of \S+\/prod\/mail/)
  t.match(stderr, /stage-passed 50% of \S+\/prod\n/)
  t.strictSame([await value('prod/web', 'A'), await value('prod/mail', 'A'), await states()], [2, 2, ['applied']])
})

t.test('joins a rollout with the same changes', async (t) => {
  const { held, launch, merge, value, states } = await company(2)
  const commit = { 'prod/web': { A: 2, C: 1 } }
  const id = await held(commit)
  matches(t, await merge(commit, '--delete --dry-run'), { code: 0, stdout: /is paused, and has all these changes/ })
  const job = launch(commit)
  await says(job, 'joins it')
  await resume(id)
  succeeded(await job.ended)
  t.strictSame([await value('prod/web', 'A'), await states()], [2, ['applied']])
})

t.test('aborts the rollout of a reverted commit, but not in a check', async (t) => {
  const { held, merge, states } = await company(3600)
  const commits: Array<[Commit, contradicted: string]> = [
    [{ 'prod/web': { A: 2, B: 1 } }, 'web/env/A'],
    [{ 'prod/web': { A: 1, B: 1, C: 1 } }, 'web/env/C'],
    [{ 'prod/web': { A: 1 }, 'prod/mail': null }, 'prod/mail/[, ]'],
  ]
  for (const [at, [commit, contradicted]] of commits.entries()) {
    const id = await held(commit)
    const stdout = new RegExp(`Rollout ${id} contradicts the folder in .*${contradicted}`)
    if (at === 0) {
      matches(t, await merge({}, '--check'), { code: 1, stdout })
      matches(t, await merge({}, '--dry-run'), { code: 0, stdout })
      t.strictSame(await states(), ['paused'])
    }
    const result = succeeded(await merge({}))
    t.match(result.stderr, new RegExp(`${stdout.source}.* so it was aborted`))
    t.notMatch(result.stdout, 'Nothing to do')
  }
  t.strictSame(await states(), commits.map(() => 'aborted'))
})

t.test('waits for the rollout of the previous merge, and plans again', async (t) => {
  const { held, launch, value, states } = await company(2)
  const id = await held({ 'prod/web': { A: 2, B: 1 } })
  const job = launch({ 'prod/web': { A: 2, B: 2 } })
  await says(job, 'plans again')
  await resume(id)
  t.match(succeeded(await job.ended).stderr, '1 to change')
  t.strictSame([await value('prod/web', 'A'), await value('prod/web', 'B'), await states()], [2, 2, ['applied', 'applied']])
})

t.test('a waiting job does not repeat the values that a newer job has reverted', async (t) => {
  const { held, launch, merge, states } = await company(3600)
  await held({ 'prod/web': { A: 2, B: 1 } })
  const job = launch({ 'prod/web': { A: 2, B: 2 } })
  await says(job, 'plans again')
  succeeded(await merge({}))
  matches(t, await job.ended, { code: 4, stderr: /was aborted.*\nNothing was written/ })
  t.strictSame(await states(), ['aborted'])
})

t.test('a waiting job does not take back a newer write', async (t) => {
  const { fleet, held, launch, value } = await company(2)
  const id = await held({ 'prod/web': { A: 2, B: 1 } })
  const job = launch({ 'prod/web': { A: 2, B: 2 } })
  await says(job, 'plans again')
  await fleet.write([fleet.put('A', 9, 'dev')])
  await resume(id)
  matches(t, await job.ended, { code: 1, stderr: /another client has changed \S+\/dev\/env\/A since/ })
  t.equal(await value('dev', 'A'), 9)
})

t.test('leaves the rollouts of keys that the folder does not manage', async (t) => {
  const { fleet, merge, states } = await company(3600)
  await fleet.write([fleet.put('MANUAL', 1, 'prod/web')], { rollout: true })
  t.match(succeeded(await merge({}, '--wait 60s')).stdout, 'Nothing to do.')
  await fleet.write([{ ...fleet.put('DEBUG', 1, 'prod/mail'), ttlSeconds: 600 }], { rollout: true })
  succeeded(await merge({ 'prod/web': { A: 1, B: 1, MANUAL: 1 } }, '--delete --yes'))
  t.strictSame((await states()).map((state: string) => state === 'aborted'), [false, false])
})

t.test('leaves the rollout of an unmanaged tenant, also with --delete', async (t) => {
  const { fleet, held, states } = await company(3600)
  await held({ 'prod/web': { A: 2, B: 1 } })
  const folder = withFiles(tempDir(t), {
    '_tenant.yaml': 'shared: [env]\nunmanaged: {tenants: [prod]}', 'env.json': '{"MODE":"old"}', 'dev/env.json': '{"A":1}',
  })
  const { ended } = start(t, ['apply', folder, fleet.tenant, '--delete', '--yes'], { CHANGEWELL_URL: node.url })
  t.match(succeeded(await ended).stdout, 'Nothing to do.')
  t.strictSame(await states(), ['paused'])
})

t.test('jobs that start together all succeed', async (t) => {
  const { merge, value } = await company()
  const commits = [{ dev: { A: 2 }, new: { A: 1 } }, { dev: { A: 2 }, new: { A: 1 }, 'prod/web': { A: 2 } }]
  for (const commit of commits) (await Promise.all([1, 2, 3].map(() => merge(commit)))).forEach(succeeded)
  t.strictSame([await value('dev', 'A'), await value('prod/web', 'A')], [2, 2])
})

t.test('aborts no rollout if the cluster refuses the merge', async (t) => {
  const { fleet, merge, held, states } = await company()
  await held({ 'prod/web': { A: 2, B: 1 } })
  await node.put(`/tenants/${fleet.tenant}/freeze`, { reason: 'Incident 212' })
  matches(t, await merge({ dev: { A: 2 } }), { code: 1, stderr: /Incident 212/ })
  t.strictSame(await states(), ['paused'])
})

t.test('aborts only the rollouts of its own author with --propose', async (t) => {
  const team = await startTeam(t)
  await team.write(put('A', 1), put('B', 1))
  const stages = [{ ring: 'canary', seconds: 600 }]
  await team.write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  const foreign = (await team.node.post('/imports', { changes: [put('A', 2)], stages }, team.admin)).body.id
  const own = await team.propose([put('B', 2)], { stages })
  await team.node.post(`/proposals/${own}/approve`, {}, team.bob)
  const folder = withFiles(tempDir(t), { 'env.json': '{"A":1,"B":1,"C":1}' })
  const settings = { CHANGEWELL_URL: team.node.url, CHANGEWELL_TOKEN: team.ann.authorization.slice('Bearer '.length) }
  const { stderr } = succeeded(await start(t, ['apply', folder, production, '--propose'], settings).ended)
  t.match(stderr, `rollout ${foreign} of another author contradicts the folder`)
  t.strictSame([foreign, own].map((id) => team.node.app.database.proposals.byId.get(id)!.state === 'aborted'), [false, true])
})
