import { json } from 'node:stream/consumers'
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
import type { OpenOptions } from './replica.ts'
import { interceptReports, listed } from './reports.ts'
import { Instance } from './service.ts'
import { Tenant } from './tenant.ts'
import type { Upgrades } from './upgrades.ts'

// The cases mostly wait for the gap between two reports.
t.jobs = 32

const node = await startSharedNode()
const previous = previousBuild.missing
  ? null
  : spawnNode(t, { CHANGEWELL_DATA_DIR: tempDir(t) }, { program: programIn(previousBuild.folder) })
const transports = [['a WebSocket', 'pass'], ['requests', 'drop']] as const
const countsOf = (n: number) => ({ total: 10 * n, failed: n, refused: 2 * n, slow: 3 * n })

class Counted extends Instance {
  tenant!: Tenant

  static async open (t: Test, adapter: Adapter, options: Partial<OpenOptions>, upgrades?: Upgrades): Promise<Counted> {
    const counted = new Counted(adapter.replica(t), await FaultProxy.open(t, node.url, upgrades))
    counted.tenant = await Tenant.create(node)
    await counted.replica.open({ urls: [counted.proxy.url], tenant: counted.tenant.name, ...options })
    return counted
  }

  /** Returns the confirmation of a write, which spares the wait for a periodic report. */
  async confirmation (requests?: string): Promise<ConsumerReport> {
    if (requests !== undefined) await this.replica.call('count', { requests })
    const written = await this.tenant.put('key', this.reports.length)
    return await this.reported(({ revision }) => revision >= written)
  }

  /** On a busy machine, the goodbye of `close` can miss its short time limit. */
  async goodbye (): Promise<ConsumerReport> {
    await this.replica.call('fail', { revision: 1, reason: 'cannot listen' })
    return await this.reported((report) => 'stopped' in report)
  }
}

for (const [transport, upgrades] of transports) {
  testClients(`reports rising counters with ${transport}, but not in its goodbye`, async (t, adapter) => {
    const counted = await Counted.open(t, adapter, { requests: '0' }, upgrades)
    t.strictSame((await counted.reported(() => true)).requests, countsOf(0))
    t.strictSame((await counted.confirmation('7')).requests, countsOf(7))
    await listed(node.url, counted.tenant.name, ({ requests }) => requests?.total === 70)
    t.equal((await counted.goodbye()).requests, undefined)
  })
}

testClients('reports no counters without a function', async (t, adapter) => {
  const counted = await Counted.open(t, adapter, {})
  t.equal((await counted.confirmation()).requests, undefined)
})

testClients('omits the counters while its function fails, and warns once', async (t, _adapter, language) => {
  const adapter = Adapter.start(t, language)
  const counted = await Counted.open(t, adapter, { requests: '1' })
  for (const answer of ['unknown', 'throw', '-1', String(2 ** 53)]) {
    t.equal((await counted.confirmation(answer)).requests, undefined, answer)
  }
  t.strictSame((await counted.confirmation('2')).requests, countsOf(2))
  const warnings = (): string[] => adapter.log.split('\n').filter((line) => line.includes('by its requests'))
  await waitFor(() => warnings().length > 0, 'the warning')
  matches(t, warnings(), [/cannot read the counters/])
})

testClients('confirms and says goodbye while its function hangs', async (t, adapter) => {
  const counted = await Counted.open(t, adapter, { requests: 'hang' })
  t.equal((await counted.confirmation()).requests, undefined)
  t.equal((await counted.goodbye()).requests, undefined)
})

testClients('is listed by a node that refuses counters and readiness', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const received: ConsumerReport[] = []
  const isNew = (report: object): boolean => 'requests' in report || 'readiness' in report
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const report = await json(exchange.request) as ConsumerReport
    received.push(report)
    const refusal = problem(400, 'INVALID_FIELD', node.app.database.clusterId!)
    const answer = isNew(report) ? refusal : respond(200, '{"reportSeconds":3600}')
    answer(exchange)
  })
  await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, answers: ['pass'], requests: '1' })
  const revision = await tenant.put('key', 1)
  await t.resolves(waitFor(() => received.some((report) => !isNew(report) && report.revision >= revision), 'a confirmation'))
})

for (const language of languages) {
  for (const [transport, upgrades] of transports) {
    const name = `${language.name}: omits only the counters for 0.5.0 with ${transport}, until it reaches a newer node`
    void t.test(name, { skip: language.missing || previousBuild.missing }, async (t) => {
      const url = await previous!.listening
      const tenant = `${language.name.toLowerCase()}-${upgrades}`
      const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ name: tenant }) }
      for (const base of [url, node.url]) await fetch(`${base}/tenants`, post)
      const open = async (name: string): Promise<Instance> => {
        const opened = new Instance(adapterOf(language).replica(t), await FaultProxy.open(t, url, upgrades))
        await opened.replica.open({ urls: [opened.proxy.url], tenant, consumer: { name }, answers: ['pass'], requests: '1' })
        await listed(url, tenant, (each) => each.name === name && each.readiness?.state === 'ready')
        return opened
      }
      const [ending, { replica, reports, proxy }] = await Promise.all([open('ending'), open('staying')])
      const known = reports.length
      const rejection = { revision: (await replica.status()).revision, reason: 'invalid' }
      await ending.replica.call('fail', rejection)
      await t.resolves(listed(url, tenant, ({ state }) => state === 'failed'), 'the goodbye arrives')
      await replica.call('reject', rejection)
      await listed(url, tenant, ({ state }) => state === 'rejected')
      t.strictSame(reports.slice(known).filter(({ requests }) => requests), [], 'it remembers the refusal')
      t.strictSame(reports.filter(({ readiness }) => readiness === undefined), [])

      proxy.target = node.url
      proxy.disconnect()
      await t.resolves(listed(node.url, tenant, ({ requests }) => requests?.total === 10))
    })
  }
}
