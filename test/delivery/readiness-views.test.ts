/* Readiness and jobs in lists, metrics, plans and the output of commands. */
import t from 'tap'
import type { Readiness } from '../../model/consumer.ts'
import { unreadyMs } from '../../plugins/features/delivery/consumers/failures.ts'
import { commandsOf } from '../app/command.ts'
import { Fleet, type Instance } from '../rollouts/fleet.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const ready: Readiness = { state: 'ready' }
const starting: Readiness = { state: 'starting', reason: 'connection refused' }
const unready: Readiness = { state: 'unready', reason: 'status 500\t\u001b[2J' }

async function report ({ node }: Site, instance: string, revision: number, fields: object = {}): Promise<void> {
  const body = { name: 'web', instance, revision, intervalSeconds: 3600, ...fields }
  const { status, text } = await node.post(`${production}/consumers`, body)
  if (status !== 200) throw new Error(text)
}

async function seriesOf (node: TestNode, prefix: string): Promise<string[]> {
  return (await node.get('/metrics')).text.split('\n').filter((line) => line.startsWith(prefix))
}

/** Adds the readiness to this and all later reports of an instance. */
async function setReadiness (instance: Instance, readiness: Readiness): Promise<void> {
  const send = Object.getPrototypeOf(instance).report.bind(instance)
  instance.report = (fields) => send({ readiness, ...fields })
  await instance.report()
}

/** Advances the clock of the rosters, and no timer. */
function advanceClock (): void {
  Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin + unreadyMs, configurable: true })
}

t.test('lists unready instances first, and keeps the states of earlier releases', async (t) => {
  const site = await Site.start(t)
  const old = await site.write({ k: 1 })
  const revision = await site.write({ k: 2 })
  await report(site, 'a', revision, { readiness: ready })
  await report(site, 'b', old)
  await report(site, 'c', 0, { readiness: starting })
  await report(site, 'd', revision, { readiness: unready })
  await report(site, 'e', old, { job: true })
  const { consumers, counts, conditions } = (await site.node.get('/consumers?limit=1')).body
  matches(t, consumers, [{ instance: 'd', state: 'current', readiness: unready }])
  t.strictSame(counts, { rejected: 0, late: 2, silent: 0, current: 3, failed: 0 })
  t.strictSame(conditions, { failed: 0, rejected: 0, unready: 1, late: 1, silent: 0, starting: 1, current: 2 })

  const rows = (await site.run(['consumers'])).stdout.split('\n').slice(0, -1).map((line) => line.split('\t'))
  t.strictSame(rows.map((cells) => [cells[2], cells[3], ...cells.slice(7)]), [
    ['d', 'current', '', '', 'unready', 'status 500\\t\\u001b[2J', ''],
    ['b', 'late', '', '', '', '', ''],
    ['c', 'late', '', '', 'starting', 'connection refused', ''],
    ['a', 'current', '', '', 'ready', '', ''],
    ['e', 'current', '', '', '', '', 'job'],
  ])
  t.match((await site.run(['status'])).stderr, '1 consumer has become unready: web (d) in acme/production.')

  await report(site, 'b', revision)
  await waitFor(async () => (await site.consumers()).some(({ lagSeconds }) => lagSeconds > 0), 'the lag')
  t.strictSame(await seriesOf(site.node, 'changewell_consumers_'), [
    'changewell_consumers_lag_seconds 0',
    'changewell_consumers_readiness{state="starting"} 1',
    'changewell_consumers_readiness{state="ready"} 1',
    'changewell_consumers_readiness{state="unready"} 1',
    'changewell_consumers_jobs 1',
  ])
})

t.test('omits a job with earlier values from the list for a write, unless it has failed with it', async (t) => {
  const site = await Site.start(t)
  const since = await site.write({ k: 1 })
  const until = await site.write({ k: 2 })
  const rejected = { revision: until, reason: 'exit code 1' }
  await report(site, 'earlier', since, { job: true })
  await report(site, 'later', until, { job: true })
  await report(site, 'broken', until, { name: 'cron', job: true, failed: true, rejected })
  for (const query of [`&since=${since}&until=${until}`, `&until=${until}`]) {
    matches(t, await site.consumers(query), [{ instance: 'broken', state: 'failed' }, { instance: 'later' }], query)
  }
})

t.test('names a program that stays unready, with the write before the problem', async (t) => {
  const site = await Site.start(t)
  const failing = async () => (await site.node.get(`${production}/failing-programs`)).body.programs
  const revision = await site.write({ k: 'bad' })
  await report(site, 'a', revision, { readiness: unready })
  await report(site, 'b', revision, { readiness: unready })
  await report(site, 'slow', 0, { readiness: starting })
  t.strictSame(await failing(), [], 'ignores a short problem')
  await report(site, 'b', revision, { readiness: ready })
  advanceClock()
  await site.write({ k: 'no repair' })
  matches(t, await failing(), [{ name: 'web', instances: 1, revision, example: `a: is not ready: ${unready.reason}` }])
  t.strictSame(await seriesOf(site.node, 'changewell_failing_instances'), [
    'changewell_failing_instances{tenant="acme/production",program="web"} 1',
  ])
  await report(site, 'a', revision, { readiness: unready, rejected: { revision, reason: 'no' } })
  matches(t, await failing(), [{ instances: 1, revision }], 'counts an instance once')
  await report(site, 'a', revision, { readiness: unready, stopped: true })
  t.strictSame(await failing(), [])
})

t.test('names a program whose instance has crashed, until it is replaced', async (t) => {
  const site = await Site.start(t)
  const failing = async () => (await site.node.get(`${production}/failing-programs`)).body.programs
  const revision = await site.write({ k: 1 })
  await report(site, 'a', revision, { failed: true, endedBy: 'program', rejected: { revision, reason: 'exit code 1' } })
  matches(t, await failing(), [{ instances: 1, revision, example: 'a: has crashed: exit code 1' }])
  await report(site, 'b', revision)
  t.strictSame(await failing(), [])
})

t.test('says why an instance has not passed --wait', async (t) => {
  const site = await Site.start(t)
  async function put (readiness: Readiness, wait: string): Promise<string> {
    const previous = await site.node.revision()
    await report(site, 'a', previous, { readiness: ready })
    const command = site.start(['put', 'acme/production/config', 'k', String(previous), '--wait', wait])
    await waitFor(async () => await site.node.revision() > previous, 'the write')
    await report(site, 'a', previous, { readiness })
    return (await command.ended).stderr.split('changewell: ')[1]!
  }
  t.match(await put(starting, '3s'),
    '1 consumer did not become ready with revision 6 within 3 s:\n  web (a) in acme/production: is starting: connection refused\n')
  t.match(await put(unready, '60s'),
    '1 instance did not work with revision 7:\n  web (a) in acme/production: is not ready: status 500\\t\\u001b[2J\n')
  const repair = site.start(['put', 'acme/production/config', 'k', '0', '--wait', '3s'])
  await waitFor(async () => await site.node.revision() === 8, 'the write')
  // An unwell instance gets some time to react.
  advanceClock()
  const { stderr } = await repair.ended
  t.match(stderr, /no instance is ready with revision 8:\n.*is not ready: status 500.*\nNothing was undone/)
})

t.test('shows the probes of a rollout, and leaves the problems of a trial to it', async (t) => {
  const node = await startNode(t)
  const changewell = commandsOf(t, node)
  const fleet = await Fleet.create(t, node, ['web', 'api'])
  const failing = async () => (await node.get(`/tenants/${fleet.tenant}/failing-programs?descendants=true`)).body.programs
  for (const instance of await fleet.add(2)) await setReadiness(instance, ready)
  const [probed, bare] = await fleet.add(2, 'api')
  await setReadiness(probed, ready)
  const plan = () => changewell('put', `${fleet.tenant}/env`, 'MODE', '1', '--stages', '5%:1h', '--dry-run')
  t.match((await plan()).stderr, `Note: Without a readiness probe, a program can pass a stage while it answers with errors: api in ${fleet.tenant}/api. Add`)
  await setReadiness(bare!, ready)
  t.notMatch((await plan()).stderr, 'probe')

  const id = await fleet.start([{ type: 'collection-create', tenant: `${fleet.tenant}/web`, collection: 'env' }, fleet.put('MODE', 'new', 'web')])
  await waitFor(() => fleet.trying.length === 1, 'the trial')
  await node.post(`/rollouts/${id}/pause`, {})
  const [canary] = fleet.trying as [Instance]
  await setReadiness(canary, starting)
  const [{ instances }] = (await node.get(`/rollouts/${id}`)).body.programs
  t.strictSame(instances.find(({ instance }: Instance) => instance === canary.instance).readiness, starting)
  const { stdout } = await changewell('rollouts', 'show', String(id))
  matches(t, stdout, containing(`1 starting, 1 waiting  ${canary.instance} (starting)`))

  await setReadiness(canary, unready)
  advanceClock()
  t.strictSame(await failing(), [], 'during the trial')
  await node.post(`/rollouts/${id}/abort`, {})
  await waitFor(() => fleet.trying.length === 0, 'the end of the trial')
  t.strictSame(await failing(), [], 'just after the trial')
  advanceClock()
  matches(t, await failing(), [{ name: 'web', instances: 1 }], 'without a recovery')
})
