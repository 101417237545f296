import t, { type Test } from 'tap'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { hasDataOf, startSharedNode, testClients, testWriters } from './case.ts'
import { entriesOf } from './entries.ts'
import { hangUp } from './fault-proxy.ts'
import { languages } from './languages.ts'
import type { OpenOptions } from './replica.ts'
import { Rollout, Service, type Instance } from './service.ts'
import { Tenant } from './tenant.ts'

// The cases mostly wait for the leader.
t.jobs = 16

/** The processes that a case kills. Their start blocks this process, and the leader would then rest for long. */
const doomedAdapters = new Map(languages.flatMap((each) => each.missing ? [] : [[each, Adapter.start(t, each)]]))

const node = await startSharedNode()
const offline = `http://127.0.0.1:${await freePort()}`
const rejectText = '"bad"'

/** Starts a service with one replica, which gets each trial. */
async function startOne (t: Test, adapter: Adapter, options: Partial<OpenOptions> = {}): Promise<[Tenant, Instance]> {
  const tenant = await Tenant.create(node)
  return [tenant, await new Service(t, tenant, options).add(adapter)]
}

async function startThree (t: Test, adapter: Adapter, options: Partial<OpenOptions> = {}) {
  const tenant = await Tenant.create(node)
  const service = new Service(t, tenant, options)
  const picked = await service.add(adapter)
  return { tenant, picked, others: await Promise.all([service.add(adapter), service.add(adapter)]) }
}

/** Creates a child without collections. */
async function childOf (parent: Tenant): Promise<Tenant> {
  await node.post('/tenants', { name: `${parent.name}/web` })
  return new Tenant(node, `${parent.name}/web`)
}

let marks = 0

/** Writes a key, and asserts that its step is the next one of each replica. */
async function hasNoStep (t: Test, tenant: Tenant, ...instances: Instance[]): Promise<void> {
  const mark = ++marks
  await tenant.put('mark', mark)
  for (const instance of instances) t.strictSame(await instance.changes(), [`settings/mark: ${mark}`], 'no other step')
}

testClients('tries a value in one of three replicas, and has no step for the last write', async (t, adapter) => {
  const { tenant, picked, others } = await startThree(t, adapter)
  const ownedBy = (value: string) => picked.replica.call('index', { collection: 'settings', member: 'owner', value })
  t.strictSame(await ownedBy('ann'), [])
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: { owner: 'ann' } }])
  const change = 'settings/first: {"owner":"ann"}'
  t.strictSame(await picked.changes(), [change])
  t.strictSame(await ownedBy('ann'), ['first'])
  t.ok((await picked.reported(({ trial }) => trial !== undefined)).revision >= picked.stepRevision)
  await hasNoStep(t, tenant, picked, ...others)

  await rollout.end('finish')
  await picked.reported(({ trial }) => trial === undefined)
  for (const other of others) t.strictSame(await other.changes(), [change])
  await hasNoStep(t, tenant, picked, ...others)
  await hasDataOf(t, picked.replica, node.url, tenant.name)
  t.strictSame(await ownedBy('ann'), ['first'])
})

testClients('confirms its trial, so that a rollout ends by itself', async (t, adapter) => {
  const { tenant, picked, others } = await startThree(t, adapter)
  await (await Rollout.start(t, tenant, [{ key: 'first', data: 2 }], 0)).reached('applied')
  for (const instance of [picked, ...others]) t.strictSame(await instance.changes(), ['settings/first: 2'])
  await hasNoStep(t, tenant, picked, ...others)
})

const kinds = {
  'a value': { changes: [{ key: 'first', data: 2 }], tried: 'settings/first: 2', restored: 'settings/first: 1' },
  'a deletion': { changes: [{ type: 'delete', key: 'first' }], tried: 'settings/first: deleted', restored: 'settings/first: 1' },
  'a new collection': {
    changes: [{ type: 'collection-create', collection: 'new' }, { collection: 'new', key: 'key', data: 2 }],
    tried: 'new/key: 2',
    restored: 'new/key: deleted',
  },
  'a deleted collection': {
    changes: [{ type: 'delete', collection: 'old', key: 'key' }, { type: 'collection-delete', collection: 'old' }],
    tried: 'old/key: deleted',
    restored: 'old/key: 1',
  },
}

for (const [name, { changes, tried, restored }] of Object.entries(kinds)) {
  testClients(`takes back a trial at a fresh revision, and commits the next one: ${name}`, async (t, adapter) => {
    const tenant = await Tenant.create(node)
    await node.post(`/tenants/${tenant.name}/collections`, { name: 'old' })
    await node.put(`/tenants/${tenant.name}/collections/old/keys/key`, { data: 1 })
    const instance = await new Service(t, tenant).add(adapter)
    const collections = async (): Promise<string[]> => Object.keys((await instance.replica.call('dump')).collections).sort()

    const aborted = await Rollout.start(t, tenant, changes)
    t.strictSame(await instance.changes(), [tried])
    const triedCollections = await collections()
    const { revision } = await instance.replica.status()
    await aborted.end('abort')
    t.strictSame(await instance.changes(), [restored])
    t.ok(instance.stepRevision > revision)
    t.strictSame(await collections(), ['old', 'settings'])
    await hasDataOf(t, instance.replica, node.url, tenant.name)

    const finished = await Rollout.start(t, tenant, changes)
    t.strictSame(await instance.changes(), [tried])
    await finished.end('finish')
    await hasNoStep(t, tenant, instance)
    t.strictSame(await collections(), triedCollections)
    await hasDataOf(t, instance.replica, node.url, tenant.name)
  })
}

testClients('tries a shared default', async (t, adapter) => {
  const parent = await Tenant.create(node)
  await node.request('PUT', `/tenants/${parent.name}/collections/settings/sharing`)
  const instance = await new Service(t, await childOf(parent), { inherit: true }).add(adapter)
  const rollout = await Rollout.start(t, parent, [{ key: 'first', data: 2 }])
  t.strictSame(await instance.changes(), ['settings/first: 2'])
  matches(t, await instance.replica.dump(), [{ key: 'first', text: '2', from: parent.name }])
  await rollout.end('finish')
  await hasNoStep(t, parent, instance)
})

testClients('tries sharing, and has no step for the reload after the last write', async (t, adapter) => {
  const parent = await Tenant.create(node)
  const instance = await new Service(t, await childOf(parent), { inherit: true }).add(adapter)
  const rollout = await Rollout.start(t, parent, [{ type: 'collection-update', shared: true }])
  t.strictSame(await instance.changes(), ['settings/first: 1'])
  await rollout.end('finish')
  await instance.reported(({ trial }) => trial === undefined)
  await hasNoStep(t, parent, instance)
  const [committed] = await entriesOf(node.url, parent.name)
  matches(t, (await instance.replica.dump())[0], { key: 'first', revision: committed!.revision, from: parent.name })
})

testClients('stays current if its validator rejects a trial, which reaches no other replica', async (t, adapter) => {
  const { tenant, picked, others } = await startThree(t, adapter, { rejectText })
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 'bad' }], 0)
  t.match((await rollout.reached('aborted')).reason, /settings\/first is invalid/)
  const report = picked.reports.find(({ rejected }) => rejected !== undefined)!
  matches(t, report.rejected, { reason: 'settings/first is invalid', trial: /./ })
  t.equal(report.trial, undefined)
  t.ok(report.revision >= report.rejected!.revision, 'the copy has continued without the trial')
  await picked.reported(({ rejected }) => rejected === undefined)
  await hasNoStep(t, tenant, picked, ...others)
  matches(t, await picked.replica.status(), { state: 'current', problem: null })
  for (const { replica } of others) t.equal((await replica.call('validated')).length, 2, 'the first copy and the last write')
})

testClients('keeps its trial if its validator rejects a second one', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter, { rejectText })
  await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  t.strictSame(await instance.changes(), ['settings/first: 2'])
  const { trial } = await instance.reported(({ trial }) => trial !== undefined)
  await (await Rollout.start(t, tenant, [{ key: 'second', data: 'bad' }])).reached('aborted')
  const report = instance.reports.find(({ rejected }) => rejected !== undefined)!
  t.equal(report.trial, trial)
  t.not(report.rejected!.trial, trial)
  await hasNoStep(t, tenant, instance)
})

testClients('rejects a trial whose listener fails, until the abort', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter)
  await instance.replica.call('listen', { fault: 'throwOnBad' })
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 'bad' }], 0)
  t.match((await rollout.reached('aborted')).reason, /cannot apply bad/)
  matches(t, instance.reports.find(({ rejected }) => rejected !== undefined)!.rejected, { trial: /./ })
  await instance.reported(({ rejected }) => rejected === undefined)
  t.strictSame(instance.reports.filter(({ trial }) => trial !== undefined), [])
  t.strictSame(await instance.texts(), { 'settings/first': '1' })
})

testClients('names a trial in manual mode only after `confirm` or `reject`', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter, { consumer: { manual: true } })
  const { replica, reports } = instance
  const bad = await Rollout.start(t, tenant, [{ key: 'first', data: 'eighty' }], 0)
  await instance.changes()
  const rejectedRevision = instance.stepRevision
  await replica.call('reject', { revision: rejectedRevision, reason: 'not a number' })
  t.match((await bad.reached('aborted')).reason, /not a number/)
  const { rejected } = await instance.reported(({ rejected }) => rejected !== undefined)
  matches(t, rejected, { revision: rejectedRevision, trial: /./ })
  t.strictSame(await instance.changes(), ['settings/first: 1'])
  await replica.call('confirm', { revision: instance.stepRevision })
  await instance.reported(({ rejected }) => rejected === undefined)
  t.strictSame(reports.filter(({ trial }) => trial !== undefined), [])

  const good = await Rollout.start(t, tenant, [{ key: 'first', data: 80 }])
  t.strictSame(await instance.changes(), ['settings/first: 80'])
  await replica.call('confirm', { revision: instance.stepRevision })
  const confirmed = await instance.reported(({ trial }) => trial !== undefined)
  t.not(confirmed.trial, rejected!.trial)
  await good.end('finish')
  const { revision } = (await entriesOf(node.url, tenant.name))[0]!
  const last = await instance.reported((report) => report.revision >= revision)
  t.equal(last.trial, undefined, 'the last write needs no confirmation')
})

testClients('names the trial of an earlier revision that the program confirms late', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter, { consumer: { manual: true } })
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  await instance.changes()
  const revision = instance.stepRevision
  await rollout.end('abort')
  await instance.changes()
  await instance.replica.call('confirm', { revision })
  matches(t, await instance.reported((report) => report.revision >= revision), { revision, trial: /./ })
})

testClients('follows the feed during a trial, and stores only committed data', async (t, adapter) => {
  const folder = tempDir(t)
  const tenant = await Tenant.create(node)
  await tenant.put('doomed', 1)
  const service = new Service(t, tenant, { folder, waitForCurrentMs: 60_000 })
  const picked = await service.add(adapter)
  async function hasCommittedDataOnDisk (): Promise<void> {
    const expected = await entriesOf(node.url, tenant.name)
    let stored: unknown
    await waitFor(async () => {
      const replica = adapter.replica(t)
      const options = { urls: [offline], tenant: tenant.name, folder, waitForCurrentMs: 0, timeoutMs: 200 }
      const { revision } = await replica.open({ ...options, consumer: false }).catch(() => ({ revision: 0 }))
      if (revision > 0) stored = await replica.dump()
      await replica.close()
      return expected.every((entry) => entry.revision <= revision)
    }, 'the copy on disk')
    t.strictSame(stored, expected)
  }
  await Rollout.start(t, tenant, [
    { key: 'first', data: 2 }, { type: 'delete', key: 'doomed' },
    { type: 'collection-create', collection: 'new' }, { collection: 'new', key: 'key', data: 2 },
  ])
  await picked.changes(3)
  await hasCommittedDataOnDisk()
  await tenant.put('second', 2)
  t.strictSame(await picked.changes(), ['settings/second: 2'])
  const tried = { 'new/key': '2', 'settings/first': '2', 'settings/second': '2' }
  t.strictSame(await picked.texts(), tried)
  await hasCommittedDataOnDisk()
  await picked.replica.close()
  await hasCommittedDataOnDisk()

  // A new process writes a new file.
  const successor = await service.add(adapter, { isSuccessor: true })
  t.strictSame(await successor.texts(), tried, 'a new replica opens with the trial of the closed one')
  await successor.replica.reached(await tenant.put('third', 3))
  await hasCommittedDataOnDisk()
})

testClients('keeps its trial during an outage, and drops it if it has ended', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter)
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  t.strictSame(await instance.changes(), ['settings/first: 2'])
  instance.proxy.disconnect()
  await hasNoStep(t, tenant, instance)
  await hasNoStep(t, tenant, instance)

  instance.proxy.fault = hangUp
  instance.proxy.disconnect()
  await waitFor(async () => (await instance.replica.status()).state === 'stale', 'the outage')
  await rollout.end('abort')
  t.equal((await instance.texts())['settings/first'], '2')
  instance.connect()
  t.strictSame(await instance.changes(), ['settings/first: 1'])
  await instance.reported(({ trial }) => trial === undefined)
})

testClients('opens with the trial of a replica that was killed', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  const service = new Service(t, tenant)
  const doomed = doomedAdapters.get(language)!
  const picked = await service.add(doomed)
  await service.add(adapter)
  await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  await picked.reported(({ trial }) => trial !== undefined)
  await doomed.kill()
  const successor = await service.add(adapter, { isSuccessor: true })
  t.strictSame(await successor.texts(), { 'settings/first': '2' })
  await hasNoStep(t, tenant, successor)
  t.strictSame(successor.reports.filter(({ trial }) => trial === undefined), [])
})

testClients('gets no trial with `consumer: false`', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const unlisted = await adapter.open(t, { urls: [node.url], tenant: tenant.name, consumer: false })
  const instance = await new Service(t, tenant).add(adapter)
  await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  await instance.changes()
  await unlisted.reached(await tenant.put('second', 2))
  t.strictSame(await unlisted.dump(), await entriesOf(node.url, tenant.name))
})

testWriters('fails a write that depends on the value of a trial', async (t, adapter) => {
  const [tenant, instance] = await startOne(t, adapter)
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  await instance.changes()
  const put = async () => {
    const [entry] = await instance.replica.dump()
    return instance.replica.call('put', { collection: 'settings', key: 'first', text: '3', ifRevision: entry!.revision })
  }
  await t.rejects(put(), { code: 'PRECONDITION_FAILED' })
  await rollout.end('finish')
  await hasDataOf(t, instance.replica, node.url, tenant.name)
  await t.resolves(put(), 'the last write gives the value its real revision')
})
