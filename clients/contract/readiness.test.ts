import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { ConsumerReport } from '../../model/consumer.ts'
import { previousBuild } from '../../test/prepare/releases.ts'
import { matches } from '../../test/support/matches.ts'
import { spawnNode } from '../../test/support/node-process.ts'
import { programIn } from '../../test/support/release.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { adapterOf, startSharedNode, testClients } from './case.ts'
import { FaultProxy, problem, respond } from './fault-proxy.ts'
import { languages } from './languages.ts'
import type { Answer, OpenOptions } from './replica.ts'
import { interceptReports, listed } from './reports.ts'
import { Instance, Rollout } from './service.ts'
import { Tenant } from './tenant.ts'

// The cases mostly wait for the next probe.
t.jobs = 32

const node = await startSharedNode()

/** A replica with a probe whose answers the case sets. */
class Probed extends Instance {
  tenant!: Tenant

  static async open (t: Test, adapter: Adapter, answer: Answer, options: Partial<OpenOptions> = {}): Promise<Probed> {
    const probed = new Probed(adapter.replica(t), await FaultProxy.open(t, node.url))
    probed.tenant = await Tenant.create(node)
    await probed.replica.open({ urls: [probed.proxy.url], tenant: probed.tenant.name, answers: [answer], ...options })
    return probed
  }

  /** Opens a replica, and waits until it has confirmed its first copy. */
  static async ready (t: Test, adapter: Adapter, options: Partial<OpenOptions> = {}): Promise<Probed> {
    const probed = await Probed.open(t, adapter, 'pass', options)
    await probed.reported(({ readiness, revision }) => readiness?.state === 'ready' && revision > 0)
    return probed
  }

  /** Returns the number of calls that have started before. */
  answer (...answers: Answer[]): Promise<number> {
    return this.replica.call('answer', { answers })
  }

  probes (): Promise<number> {
    return this.replica.call('probes')
  }

  async probed (count: number): Promise<void> {
    await waitFor(async () => await this.probes() >= count, `${count} probes`, 60)
  }

  /** Writes a value, with which the probe fails. No probe fails before, even if the write is slow. */
  async break (): Promise<number> {
    await this.replica.call('listen', { fault: 'hangOnBad' })
    const revision = await this.tenant.put('key', 'bad')
    await this.replica.reached(revision)
    await this.probed(await this.answer('hang') + 1)
    await this.replica.call('resume')
    await this.answer('throw')
    return revision
  }

  inState (state: string): Promise<ConsumerReport> {
    return this.reported(({ readiness }) => readiness?.state === state)
  }

  /** The reported states, without repetitions. */
  get states (): unknown[] {
    return this.reports.map(({ readiness }) => readiness?.state).filter((state, at, all) => state !== all[at - 1])
  }

  /** Causes a report with the current state. */
  async nextReport (): Promise<ConsumerReport> {
    const { length } = this.reports
    await this.replica.call('confirm', { revision: 0 })
    return await this.reported(() => this.reports.length > length)
  }
}

testClients('is unready while its probe hangs, and starts no second probe', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  const count = await probed.answer('hang')
  t.match((await probed.inState('unready')).readiness!.reason, /5 seconds/)
  t.equal(await probed.probes(), count + 1)
  await probed.answer('pass')
  await t.resolves(probed.inState('ready'))
})

testClients('stays ready after one or two failed probes', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  const count = await probed.answer('false', 'throw', 'pass', 'false', 'pass')
  await probed.probed(count + 5)
  t.strictSame((await probed.nextReport()).readiness, { state: 'ready' })
  t.strictSame(probed.states.slice(probed.states.indexOf('ready')), ['ready'])
})

testClients('is unready after three failed probes, and recovers', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  await probed.answer('false', 'false', 'throw', 'hang')
  t.match((await probed.inState('unready')).readiness!.reason, /cannot reach the database$/)
  await probed.answer('pass')
  t.strictSame((await probed.inState('ready')).readiness, { state: 'ready' })
})

testClients('is starting, and confirms nothing, until its probe passes', async (t, adapter) => {
  const probed = await Probed.open(t, adapter, 'throw')
  await probed.probed(2)
  matches(t, await probed.nextReport(), { revision: 0, readiness: { state: 'starting', reason: /cannot reach the database$/ } })
  t.equal((await probed.replica.dump()).length, 1, 'the program has the values')
  const { revision } = await probed.replica.status()
  await probed.answer('pass')
  const report = await probed.inState('ready')
  t.ok(report.revision >= revision)
  t.strictSame([report.readiness, probed.states], [{ state: 'ready' }, ['starting', 'ready']])
})

testClients('is unready after the timeout of its start', async (t, adapter) => {
  const probed = await Probed.open(t, adapter, 'false', { readyTimeoutMs: 2000 })
  matches(t, await probed.inState('unready'), { revision: 0, readiness: { reason: /\w/ } })
  await probed.answer('pass')
  t.ok((await probed.inState('ready')).revision > 0)
})

// In Node.js, the error of `JSON.parse('😀')` has such a message.
testClients('reports a failure whose reason has half of a character', async (t, adapter) => {
  const { replica, tenant } = await Probed.open(t, adapter, 'garble', { readyTimeoutMs: 1000 })
  const isGarbled = (reason = ''): boolean => reason === 'cannot parse \ufffd'
  await t.resolves(listed(node.url, tenant.name, ({ readiness }) => isGarbled(readiness?.reason)))
  await replica.call('reject', { revision: (await replica.status()).revision, reason: 'cannot parse \ud83d' })
  await t.resolves(listed(node.url, tenant.name, ({ rejected }) => isGarbled(rejected?.reason)))
})

testClients('times out after a bad change, although further changes follow', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter, { readyTimeoutMs: 10_000 })
  const { length } = probed.reports
  const revision = await probed.break()
  let last = revision
  await waitFor(async () => {
    last = await probed.tenant.put('other', last)
    await sleep(500)
    return probed.states.at(-1) === 'unready'
  }, 'the timeout')
  t.strictSame(probed.states.slice(-3), ['ready', 'starting', 'unready'])
  const revisions = probed.reports.slice(length).map((report) => report.revision)
  t.ok(revisions.every((each) => each > 0 && each < revision), 'it reports an earlier revision')
  matches(t, probed.reports.at(-1), { rejected: undefined, readiness: { reason: /cannot reach the database$/ } })
  await probed.answer('pass')
  matches(t, await probed.reported((report) => report.revision >= last), { readiness: { state: 'ready' } })
})

testClients('confirms no change with a probe that has started before it', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  const count = await probed.answer('hang')
  await probed.probed(count + 1)
  const revision = await probed.tenant.put('key', 1)
  await probed.replica.reached(revision)
  // The first probe passes now, and the second one hangs.
  await probed.answer('hang')
  await probed.probed(count + 2)
  t.ok((await probed.nextReport()).revision < revision)
  await probed.answer('pass')
  await t.resolves(probed.reported((report) => report.revision >= revision))
})

testClients('confirms no change with a probe that has run during its listeners', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  await probed.replica.call('listen', { fault: 'hangOnBad' })
  const revision = await probed.tenant.put('key', 'bad')
  await probed.replica.reached(revision)
  await probed.probed(await probed.answer('pass', 'hang') + 2)
  await probed.replica.call('resume')
  t.ok((await probed.nextReport()).revision < revision)
  await probed.answer('pass')
  await t.resolves(probed.reported((report) => report.revision >= revision))
})

testClients('confirms no rejected revision while the probe of the next step fails', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  const revision = await probed.tenant.put('key', 'eighty')
  await probed.reported((report) => report.revision >= revision)
  await probed.replica.call('reject', { revision, reason: 'not a number' })
  await probed.break()
  const report = await probed.inState('starting')
  t.strictSame([report.revision < revision, report.rejected], [true, undefined])
})

testClients('confirms the start and the end of a trial only after a probe', async (t, adapter) => {
  const probed = await Probed.open(t, adapter, 'pass', { consumer: { manual: true } })
  await probed.replica.call('confirm', { revision: (await probed.replica.status()).revision })
  await listed(node.url, probed.tenant.name, ({ state }) => state === 'current')
  /** Returns the reported trial while the probe fails with the next step. */
  const failWith = async (change: string): Promise<string | undefined> => {
    t.strictSame(await probed.changes(), [change])
    await probed.answer('throw')
    await probed.replica.call('confirm', { revision: probed.stepRevision })
    const { trial } = await probed.reported(({ readiness }) => readiness?.state !== 'ready')
    await probed.answer('pass')
    return trial
  }

  const rollout = await Rollout.start(t, probed.tenant, [{ key: 'first', data: 2 }])
  t.equal(await failWith('settings/first: 2'), undefined)
  const { trial } = await probed.reported((report) => report.trial !== undefined)
  await rollout.end('abort')
  t.equal(await failWith('settings/first: 1'), trial)
  t.ok((await probed.reported((report) => report.trial === undefined)).revision >= probed.stepRevision)
})

testClients('needs no probe for a revision that changes nothing for the program', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter, { consumer: { collections: ['settings'] } })
  await probed.answer('hang')
  await node.post(`/tenants/${probed.tenant.name}/collections`, { name: 'other' })
  const { body } = await node.put(`/tenants/${probed.tenant.name}/collections/other/keys/key`, { data: 1 })
  await t.resolves(probed.reported(({ revision }) => revision >= body.revision))
})

testClients('confirms changes while writes are faster than its probe', async (t, adapter) => {
  const probed = await Probed.ready(t, adapter)
  await probed.answer('slow')
  const first = await probed.tenant.put('key', 0)
  await t.resolves(waitFor(async () => {
    await probed.tenant.put('key', performance.now())
    return probed.reports.at(-1)!.revision > first
  }, 'a confirmation'))
})

testClients('stops its probe when it closes', async (t, adapter) => {
  const [closed, open] = await Promise.all([Probed.ready(t, adapter), Probed.open(t, adapter, 'false')])
  await closed.replica.close()
  await open.probed(await open.probes() + 1)
  const count = await closed.probes()
  await open.probed(await open.probes() + 3)
  t.equal(await closed.probes(), count)
})

testClients('closes and exits while its probe hangs', async (t, _adapter, language) => {
  const adapter = Adapter.start(t, language)
  const all = await Promise.all((['hang', 'hang', 'pass'] as const).map((answer) => Probed.open(t, adapter, answer)))
  await Promise.all(all.map((probed) => probed.probed(1)))
  await all[0]!.replica.close()
  void adapter.call('exit').catch(() => {})
  await adapter.ended
  t.equal(adapter.process.exitCode, 0)
})

testClients('reports that it is a job, and asks for no trials', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const job = new Instance(adapter.replica(t), await FaultProxy.open(t, node.url))
  const announcements = new Set()
  const record = job.proxy.fault!
  job.proxy.fault = (exchange) => {
    announcements.add(exchange.request.headers['changewell-trials'])
    record(exchange)
  }
  await job.replica.open({ urls: [job.proxy.url], tenant: tenant.name, consumer: { job: true } })
  matches(t, await job.reported(() => true), { job: true, readiness: undefined })
  await listed(node.url, tenant.name, () => true)
  await job.replica.call('fail', { revision: 1, reason: 'cannot write the invoice' })
  matches(t, await job.reported((report) => 'failed' in report), { job: true, endedBy: undefined })
  t.strictSame([...announcements], [undefined])
})

const previous = previousBuild.missing
  ? null
  : spawnNode(t, { CHANGEWELL_DATA_DIR: tempDir(t) }, { program: programIn(previousBuild.folder) })

for (const language of languages) {
  const skip = language.missing || previousBuild.missing
  void t.test(`${language.name}: is listed by a node of the previous release`, { skip }, async (t) => {
    const url = await previous!.listening
    const tenant = language.name.toLowerCase()
    const headers = { 'content-type': 'application/json' }
    await fetch(`${url}/tenants`, { method: 'POST', headers, body: JSON.stringify({ name: tenant }) })
    const replica = await adapterOf(language).open(t, { urls: [url], tenant, consumer: { job: true }, answers: ['false'] })
    await t.resolves(listed(url, tenant, ({ revision }) => revision === 0), 'it confirms nothing before its probe passes')
    await replica.call('answer', { answers: ['pass'] })
    await t.resolves(listed(url, tenant, ({ revision, state }) => revision > 0 && state === 'current'))
    await replica.call('fail', { revision: (await replica.status()).revision, reason: 'cannot listen' })
    await t.resolves(listed(url, tenant, ({ state }) => state === 'failed'))
  })
}

testClients('repeats each refused report without the new fields', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const received: any[] = []
  // A node of 0.2.0 also refuses `failed`.
  const isNew = (report: object): boolean => ['readiness', 'job', 'failed'].some((field) => field in report)
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const report = await json(exchange.request) as object
    received.push(report)
    const answer = isNew(report) ? problem(400, 'INVALID_FIELD', node.app.database.clusterId!) : respond(200, '{"reportSeconds":3600}')
    answer(exchange)
  })
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, consumer: { job: true }, answers: ['pass'] })
  await waitFor(() => received.some((report) => !isNew(report)), 'an accepted report')
  const revision = await tenant.put('key', 1)
  await waitFor(() => received.some((report) => !isNew(report) && report.revision >= revision), 'a confirmation')
  const confirmation = received.findIndex((report) => !isNew(report) && report.revision >= revision)
  matches(t, received[confirmation - 1], { job: true, readiness: { state: String } }, 'it has tried all fields again')
  await replica.call('fail', { revision, reason: 'cannot listen' })
  matches(t, received.at(-1), { stopped: true, rejected: { revision } })
  t.notOk(isNew(received.at(-1)))
})
