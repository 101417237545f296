import { json } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { ConsumerReport } from '../../model/consumer.ts'
import { matches } from '../../test/support/matches.ts'
import type { Adapter } from './adapter.ts'
import { testClients } from './case.ts'
import { problem, respond, FaultProxy, hangUp, silence, type Exchange } from './fault-proxy.ts'
import type { Answer, OpenOptions } from './replica.ts'
import { Instance } from './service.ts'
import { acceptUpgrade, asksForUpgrade } from './socket-link.ts'

// The cases only wait for the timeouts of the libraries.
t.jobs = 40

const clusterId = 'cluster'
const trial = '1.5'
const tried = ['settings/first: 2']
const restored = ['settings/first: 1']

const ndjson = (...lines: object[]): string => lines.map((line) => `${JSON.stringify(line)}\n`).join('')
const put = (revision: number, data: unknown, key = 'first'): object => (
  { revision, timestamp: '2026-12-29T10:00:00.000Z', type: 'put', tenant: 'acme', collection: 'settings', key, data })

/** A replica with a scripted node. A real leader would withdraw the trial at a time that the case cannot choose. */
class Canary extends Instance {
  /** Like a node of 0.5.0. */
  refusesCutOff = false
  #revision = 4
  #trialLines = ''
  readonly #streams = new Set<(lines: string) => void>()

  static async open (t: Test, adapter: Adapter, options: Partial<OpenOptions> = { answers: ['pass'] }): Promise<Canary> {
    const canary = new Canary(adapter.replica(t), await FaultProxy.open(t, ''))
    const heartbeat = setInterval(() => canary.#send(''), 1000)
    t.teardown(() => clearInterval(heartbeat))
    await canary.replica.open({ urls: [canary.proxy.url], tenant: 'acme', ...options })
    return canary
  }

  /** Opens a replica, and waits until it has confirmed the trial. */
  static async trying (t: Test, adapter: Adapter, options?: Partial<OpenOptions>): Promise<Canary> {
    const canary = await Canary.open(t, adapter, options)
    canary.offer(trial)
    t.strictSame(await canary.changes(), tried)
    if (options?.consumer) await canary.replica.call('confirm', { revision: 5 })
    await canary.reported((report) => report.trial === trial)
    return canary
  }

  offer (id: string | null, changes = id === null ? [] : [put(5, 2)]): void {
    this.#revision++
    this.#trialLines = ndjson({ trial: { id, changes: changes.length } }, ...changes)
    this.#send(this.#trialLines)
  }

  answer (answer: Answer): Promise<number> {
    return this.replica.call('answer', { answers: [answer] })
  }

  override connect (): void {
    this.proxy.fault = (exchange) => this.#serve(exchange)
  }

  cut (fault = hangUp): void {
    this.proxy.fault = fault
    this.#streams.clear()
    if (fault === hangUp) this.proxy.disconnect()
  }

  /** Returns the changes of the step that follows the loss of readiness and contact. */
  async fail (fault = hangUp): Promise<string[]> {
    this.cut(fault)
    await this.answer('false')
    return await this.changes()
  }

  get #progress (): string {
    return ndjson({ progress: { lastRevision: this.#revision, atEnd: true } })
  }

  #send (lines: string): void {
    for (const write of this.#streams) write(lines + this.#progress)
  }

  #accepts (report: ConsumerReport): boolean {
    if (this.refusesCutOff && report.rejected?.cutOff !== undefined) return false
    this.reports.push(report)
    return true
  }

  #serve (exchange: Exchange): void {
    const { request } = exchange
    if (asksForUpgrade(request)) return this.#serveSocket(exchange)
    if (request.method === 'POST') {
      const [accept, refuse] = [respond(200, '{"reportSeconds":2}'), problem(400, 'INVALID_FIELD', clusterId)]
      json(request).then((report) => (this.#accepts(report as ConsumerReport) ? accept : refuse)(exchange), () => {})
    } else if (request.url!.includes('/changes?')) {
      const copy = request.url!.includes('since=0') ? ndjson(put(4, 1)) : ''
      const headers = { 'changewell-cluster-id': clusterId, 'changewell-websocket': 'true' }
      respond(200, copy + this.#trialLines + this.#progress, headers)(exchange)
    } else {
      respond(200, '{"id":"1"}')(exchange)
    }
  }

  #serveSocket ({ request }: Exchange): void {
    const socket = acceptUpgrade(request)
    socket?.send(ndjson({ opened: { clusterId, heartbeatSeconds: 1 } }) + this.#trialLines + this.#progress)
    const write = (lines: string): void => socket?.send(lines)
    this.#streams.add(write)
    socket?.on('message', (message) => {
      if (!this.#streams.has(write)) return
      const report = JSON.parse(String(message))
      const answer = this.#accepts(report) ? { stopped: report.stopped } : { problem: { code: 'INVALID_FIELD' } }
      write(ndjson({ report: { reportSeconds: 2, ...answer } }))
    })
  }
}

for (const [name, fault] of Object.entries({ reset: hangUp, silent: silence })) {
  testClients(`leaves a failing trial on a ${name} link, and rejects it after its recovery`, async (t, adapter) => {
    const canary = await Canary.trying(t, adapter)
    t.strictSame(await canary.fail(fault), restored)
    t.equal((await canary.replica.status()).state, 'stale')
    await canary.answer('pass')
    canary.connect()
    canary.proxy.disconnect()
    const report = await canary.reported(({ rejected }) => rejected !== undefined)
    matches(t, report, { revision: 5, readiness: { state: 'ready' }, rejected: { revision: 5, trial, cutOff: true } })
    t.equal(report.trial, undefined)
    t.strictSame(await canary.replica.steps(), [])

    canary.offer('1.6')
    t.strictSame(await canary.changes(), tried, 'it takes a second attempt')
    t.equal((await canary.reported((report) => report.trial === '1.6')).rejected, undefined)
  })
}

testClients('waits for its probe after the link returns, and omits cutOff for 0.5.0', async (t, adapter) => {
  const canary = await Canary.trying(t, adapter)
  canary.refusesCutOff = true
  t.strictSame(await canary.fail(), restored)
  canary.connect()
  t.equal((await canary.reported((report) => report.trial === undefined)).rejected, undefined)
  await canary.answer('pass')
  matches(t, await canary.reported(({ rejected }) => rejected !== undefined), { readiness: { state: 'ready' }, rejected: { trial } })
  canary.offer(null)
  await canary.reported(({ rejected }) => rejected === undefined)
  t.strictSame(await canary.replica.steps(), [])
})

testClients('takes the trial again if the committed values fail too', async (t, adapter) => {
  const canary = await Canary.trying(t, adapter, { answers: ['pass'], consumer: { manual: true } })
  t.strictSame(await canary.fail(), restored)
  await canary.replica.call('confirm', { revision: 5 })
  canary.connect()
  t.strictSame(await canary.changes(), tried)
  await canary.answer('pass')
  const ready = await canary.reported(({ readiness }) => readiness?.state === 'ready')
  t.equal(ready.trial, undefined, 'the confirmation of the committed values does not count')
  await canary.replica.call('confirm', { revision: 5 })
  await canary.reported((report) => report.trial === trial)
  t.strictSame(canary.reports.filter(({ rejected }) => rejected !== undefined), [])
})

testClients('keeps the rejection of the program when it leaves the trial', async (t, adapter) => {
  const canary = await Canary.trying(t, adapter)
  canary.cut()
  await canary.replica.call('reject', { revision: 5, reason: 'no route' })
  t.strictSame(await canary.fail(), restored)
  canary.connect()
  const report = await canary.reported(({ rejected }) => rejected !== undefined)
  t.strictSame([report.trial, report.rejected], [undefined, { revision: 5, reason: 'no route', trial }])
})

testClients('keeps its trial if it is ready, starting, without a probe, or connected', async (t, adapter) => {
  const [ready, unprobed, starting, connected, failing] = await Promise.all([
    Canary.trying(t, adapter),
    Canary.trying(t, adapter, {}),
    Canary.open(t, adapter, { answers: ['false'] }),
    Canary.trying(t, adapter),
    Canary.trying(t, adapter),
  ])
  starting.offer(trial)
  t.strictSame(await starting.changes(), tried)
  for (const canary of [ready, unprobed, starting]) canary.cut()
  await connected.answer('false')
  await connected.reported(({ readiness }) => readiness?.state === 'unready')
  t.strictSame(await failing.fail(), restored, 'a later outage is long enough')
  for (const canary of [ready, unprobed, starting, connected]) t.strictSame(await canary.replica.steps(), [])
  await ready.answer('false')
  t.strictSame(await ready.changes(), restored, 'the probe can fail late in the outage')
})
