import { randomUUID } from 'node:crypto'
import t, { type Test } from 'tap'
import type { Feed, Report } from '../../cli/commands/agent/controller/rules/types.ts'
import { rejecting } from '../../cli/commands/agent/controller/rules/trial.ts'
import { ready, starting, unready } from '../../cli/commands/agent/controller/rules/workload.ts'
import { Subscription } from '../../cli/commands/agent/controller/subscription.ts'
import { openReplica } from '../../clients/node/src/replica.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { commandsOf } from '../app/command.ts'
import { Fleet } from '../rollouts/fleet.ts'
import { newRecipient } from '../sealed/keys.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

t.jobs = 4

const node = await startNode(t)
const recipient = newRecipient('shop')
const confirming = { ...ready, confirms: true } as const

function subscribe (t: Test, { tenant }: Pick<Fleet, 'tenant'>, role: 'workload' | 'spare' | 'job', confirmed = 0, spare?: Subscription): Subscription {
  const consumer = { id: randomUUID(), role, tenant: `${tenant}/web`, collections: ['env'], name: 'web', instance: role }
  const context = { connection: { url: node.url }, keys: [recipient.privateKey], onChange: () => {} }
  const subscription = new Subscription(consumer, confirmed, context, spare)
  t.teardown(() => subscription.leave())
  return subscription
}

async function feedWhen (subscription: Subscription, condition: (feed: Feed) => boolean): Promise<Feed> {
  await waitFor(async () => condition(await subscription.read()), 'the state of the replica')
  return await subscription.read()
}

function untilMode (subscription: Subscription, mode: string): Promise<Feed> {
  return feedWhen(subscription, ({ tried }) => tried?.get('env')?.values.get('MODE')?.text === mode)
}

function untilListed ({ tenant }: Fleet, condition: (consumer: any) => boolean): Promise<void> {
  const path = `/tenants/${tenant}/consumers?descendants=true`
  return waitFor(async () => (await node.get(path)).body.consumers.some(condition), 'a report')
}

t.test('aborts a rollout if the extra pod fails after it was ready', async (t) => {
  const fleet = await Fleet.create(t, node)
  const spare = subscribe(t, fleet, 'spare')
  await untilMode(spare, 'old')
  await untilListed(fleet, (consumer) => consumer.spare)
  spare.report(confirming)
  const id = await fleet.start()
  t.equal((await untilMode(spare, 'new')).committed!.get('env')!.values.get('MODE')!.text, 'old')
  spare.report(confirming)
  await fleet.event(id, 'stage-confirmed')

  const { revision } = await fleet.write([{ type: 'collection-create', tenant: `${fleet.tenant}/web`, collection: 'other' }])
  await feedWhen(spare, (feed) => feed.revision >= revision)
  spare.report(rejecting('OOMKilled'))
  matches(t, await fleet.event(id, 'aborted'), { reason: containing('rejects the trial: OOMKilled') })
})

t.test('blames a write that came after the last confirmation of the previous controller', async (t) => {
  const fleet = await Fleet.create(t, node)
  const confirmed = await node.revision()
  const { revision } = await fleet.write([fleet.put('MODE', 'bad')])
  const workload = subscribe(t, fleet, 'workload', confirmed)
  await untilMode(workload, 'bad')
  workload.report(unready('exited with code 1'))
  await untilListed(fleet, ({ readiness }) => readiness.state === 'unready')
  const { body } = await node.get(`/tenants/${fleet.tenant}/consumers?descendants=true&since=${revision - 1}&until=${revision}`)
  matches(t, body.consumers, [{ workload: true, revision: confirmed, state: 'late', lag: 1 }])
})

t.test('ignores a confirmation from before a restore', async (t) => {
  const fleet = await Fleet.create(t, node)
  const workload = subscribe(t, fleet, 'workload', 1e9)
  await untilMode(workload, 'old')
  workload.report(unready('exited with code 1'))
  await t.resolves(untilListed(fleet, ({ readiness, revision }) => readiness.state === 'unready' && revision === 0))
})

t.test('ends a rejection when the rolling update starts', async (t) => {
  const fleet = await Fleet.create(t, node)
  const workload = subscribe(t, fleet, 'workload')
  await untilMode(workload, 'old')
  workload.report(rejecting('helm also sets MODE'))
  await untilListed(fleet, ({ state }) => state === 'rejected')
  workload.report(starting('0 of 3 pods are updated'))
  await t.resolves(untilListed(fleet, ({ state }) => state === 'late'))
})

t.test('reads values as text, and opens the sealed ones that it has a key for', async (t) => {
  const fleet = await Fleet.create(t, node)
  const sealedFor = async (key: string, reader: typeof recipient) => (
    fleet.put(key, JSON.parse(await seal('"hunter2"', { collection: 'env', key }, [reader]))))
  await fleet.write([fleet.put('LIST', [1, 2]), await sealedFor('OURS', recipient), await sealedFor('THEIRS', newRecipient('bank'))])
  const { committed } = await untilMode(subscribe(t, fleet, 'workload'), 'old')
  matches(t, Object.fromEntries(committed!.get('env')!.values), {
    LIST: { text: '[1,2]', isSealed: false },
    OURS: { text: 'hunter2', isSealed: true },
    THEIRS: { text: '', isSealed: true, fault: /bank/ },
  })
})

t.test('has no values for a tenant that is deleted or does not exist', async (t) => {
  const fleet = await Fleet.create(t, node)
  const workload = subscribe(t, fleet, 'workload')
  await untilMode(workload, 'old')
  await node.delete(`/tenants/${encodeURIComponent(`${fleet.tenant}/web`)}`)
  for (const subscription of [workload, subscribe(t, fleet, 'workload')]) {
    const feed = await feedWhen(subscription, ({ isRefused }) => isRefused === true)
    matches(t, feed, { isCurrent: false, committed: undefined, problem: String })
  }
})

t.test('reports for a workload only after its spare has opened', async (t) => {
  const fleet = await Fleet.create(t, node)
  const tenant = `${fleet.tenant}/later`
  const workload = subscribe(t, fleet, 'workload', 0, subscribe(t, { tenant }, 'spare'))
  await feedWhen(workload, ({ isRefused }) => isRefused === true)
  t.strictSame((await node.get(`/tenants/${fleet.tenant}/consumers?descendants=true`)).body.consumers, [])
  for (const name of [tenant, `${tenant}/web`]) await node.post('/tenants', { name })
  await t.resolves(untilListed(fleet, (consumer) => consumer.workload))
})

t.test('says goodbye also if it leaves before its replica is open', async (t) => {
  const fleet = await Fleet.create(t, node)
  await subscribe(t, fleet, 'workload').leave()
  t.strictSame((await node.get(`/tenants/${fleet.tenant}/consumers?descendants=true`)).body.consumers, [])
})

t.test('keeps no other collection of the tenant', async (t) => {
  const fleet = await Fleet.create(t, node)
  const other = { tenant: `${fleet.tenant}/web`, collection: 'other' }
  await fleet.write([{ type: 'collection-create', ...other }, { ...other, key: 'first', data: 1 }])
  const replica = await openReplica({ url: node.url, tenant: other.tenant, inherit: true, onlyCollections: ['env'] })
  t.teardown(() => replica.close())
  await replica.reached((await fleet.write([{ ...other, key: 'second', data: 2 }, fleet.put('MODE', 'new')])).revision)
  t.strictSame([[...replica.view().collections.keys()], replica.collection('env').get('MODE')], [['env'], 'new'])
})

t.test('claims no success for a paused workload, but still rejects values', async (t) => {
  const fleet = await Fleet.create(t, node)
  const job = subscribe(t, fleet, 'job')
  async function verdictAfter (mode: string, report: Report): Promise<unknown> {
    const { revision } = await fleet.write([fleet.put('MODE', mode)])
    await untilMode(job, mode)
    job.report(report)
    await untilListed(fleet, (each) => (each.rejected ?? each).revision >= revision)
    return (await node.post('/verdicts', { tenants: [fleet.tenant], since: revision - 1, until: revision })).body
  }
  matches(t, await verdictAfter('new', confirming), { result: 'good', running: 0, expected: 0 })
  matches(t, await verdictAfter('bad', rejecting('immutable')), { result: 'bad' })
})

t.test('lets the plan warn of a missing probe', async (t) => {
  const fleet = await Fleet.create(t, node)
  const spare = subscribe(t, fleet, 'spare')
  await untilMode(spare, 'old')
  await untilListed(fleet, (consumer) => consumer.spare)
  spare.report({ ...confirming, lacksProbe: true })
  const path = `/tenants/${fleet.tenant}/consumers?descendants=true`
  await waitFor(async () => (await node.get(path)).body.consumers.length === 0, 'an idle spare')
  const { stderr } = await commandsOf(t, node)('put', `${fleet.tenant}/env`, 'MODE', '1', '--stages', '5%:1h', '--dry-run')
  t.match(stderr, /Without a readiness probe.*: web in .* Add one to its pods\./)
})
