import t, { type Test } from 'tap'
import { PodCounters } from '../../cli/commands/agent/controller/pod-counters.ts'
import type { Consumer, MetricsPage, Notice } from '../../cli/commands/agent/controller/rules/types.ts'
import { Scraper } from '../../cli/commands/agent/controller/scraper.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { MetricsPod } from './metrics-pod.ts'

let time = 0
const now = (): number => time

function pageOf ({ port }: MetricsPod, podUid = String(port)): MetricsPage {
  return { podUid, url: `http://127.0.0.1:${port}/metrics`, ignoredPaths: ['/up'] }
}

function newCounters (pods: MetricsPod[]): PodCounters {
  const counters = new PodCounters({ onFinding: () => {}, onProblem: () => {}, now })
  counters.setPages(pods.map((pod) => pageOf(pod)))
  return counters
}

/** Returns the total and the failed requests after the next scrape. */
async function next (counters: PodCounters, seconds = 5): Promise<number[] | undefined> {
  time += 1000 * seconds
  await counters.scrape()
  return counters.counts && [counters.counts.total, counters.counts.failed]
}

function startPods (t: Test): Promise<[MetricsPod, MetricsPod]> {
  return Promise.all([MetricsPod.start(t), MetricsPod.start(t)])
}

function breakPage (pod: MetricsPod, status = 404): () => void {
  const { respond } = pod
  pod.respond = (response) => { response.writeHead(status).end() }
  return () => { pod.respond = respond }
}

t.test('adds only new requests while pods come and go', async (t) => {
  const [a, b] = await startPods(t)
  Object.assign(a, { ok: 1000, failed: 100 })
  Object.assign(b, { ok: 5000, failed: 500 })
  const counters = newCounters([a])
  t.equal(counters.counts, undefined)
  t.strictSame(await next(counters), [0, 0])
  a.ok += 10
  counters.setPages([pageOf(a), pageOf(b)])
  t.strictSame(await next(counters), [10, 0])
  a.failed += 1
  b.failed += 2
  t.strictSame(await next(counters), [13, 3])
  counters.setPages([pageOf(b)])
  a.ok += 100
  t.strictSame(await next(counters), [13, 3])
  b.ok += 100
  counters.setPages([pageOf(b, 'another pod at this address')])
  t.strictSame(await next(counters), [13, 3])
  counters.setPages([])
  t.equal(await next(counters), undefined)
})

t.test('keeps rising after the restart of a container', async (t) => {
  const pod = await MetricsPod.start(t)
  Object.assign(pod, { ok: 1000, failed: 100 })
  const counters = newCounters([pod])
  await next(counters)
  pod.ok += 10
  await next(counters)
  Object.assign(pod, { ok: 2, failed: 1 })
  t.strictSame(await next(counters), [10, 0])
  pod.failed += 4
  for (let page = 0; page < 3; page++) await next(counters)
  t.strictSame(await next(counters), [14, 4])
})

t.test('omits the counters only while no pod can be read, or all are stale', async (t) => {
  const [a, b] = await startPods(t)
  const counters = newCounters([a, b])
  await next(counters)
  const repair = breakPage(a)
  a.ok += 1
  b.ok += 10
  t.strictSame(await next(counters), [10, 0])
  breakPage(b)
  t.equal(await next(counters), undefined)
  repair()
  t.strictSame(await next(counters), [11, 0])
  time += 60_000
  t.equal(counters.counts, undefined)
})

t.test('reads a slow page rarely, and the other pods as usual', async (t) => {
  const [slow, fast] = await startPods(t)
  slow.respond = (response) => {
    time += 4000
    response.end(slow.page)
  }
  const counters = newCounters([slow, fast])
  for (let report = 0; report < 3; report++) await next(counters)
  t.strictSame([slow.scrapes, fast.scrapes], [1, 3])
  await next(counters, 1)
  t.equal(fast.scrapes, 3, 'not for each of several quick reports')
  await next(counters)
  t.equal(slow.scrapes, 2)
})

function consumerOf (id: string, uid: string, pods: MetricsPod[], role: Consumer['role'] = 'workload'): Consumer {
  const workload = { kind: 'Deployment', metadata: { name: uid, uid } } as const
  const metrics = { id: role === 'spare' ? id : uid, workload, pages: pods.map((pod) => pageOf(pod)) }
  return { id, role, tenant: id, collections: [], name: uid, instance: id, metrics }
}

function until (condition: () => boolean, what: string): Promise<void> {
  return waitFor(async () => condition(), what)
}

t.test('counts for one workload while the pages of another hang', async (t) => {
  const [hanging, waiting] = await startPods(t)
  const [a, b] = await startPods(t)
  hanging.respond = () => {}
  const notices: Notice[] = []
  const scraper = new Scraper({ publish: (notice) => notices.push(notice), onChange: () => {}, now })
  scraper.update([consumerOf('stuck', 'api', [hanging, waiting]), consumerOf('one', 'web', [a, b]), consumerOf('two', 'web', [a, b])])
  await until(() => hanging.scrapes > 0 && b.scrapes > 0 && scraper.countsFor('one') !== undefined, 'the counters')
  t.equal(scraper.countsFor('stuck'), undefined)
  t.strictSame(scraper.countsFor('two'), { total: 0, failed: 0, refused: 0, slow: 0 })
  t.strictSame([hanging, waiting, a, b].map(({ scrapes }) => scrapes), [1, 0, 1, 1])
  matches(t, notices, [{ type: 'Normal', message: /^counting requests with http_requests_total/ }])
  scraper.update([])
})

t.test('warns once for a workload whose pods have no usable page, until one has', async (t) => {
  const [a, b] = await startPods(t)
  const extra = await MetricsPod.start(t)
  const [repair] = [a, b, extra].map((pod) => breakPage(pod, 403))
  let changes = 0
  const scraper = new Scraper({ publish: () => {}, onChange: () => { changes++ }, now })
  scraper.update([consumerOf('spare', 'web', [extra], 'spare'), consumerOf('all', 'web', [a, b])])
  const reportUntil = (condition: () => boolean): Promise<void> => until(() => {
    time += 5000
    for (const id of ['spare', 'all']) scraper.countsFor(id)
    return condition()
  }, 'the warnings')
  await reportUntil(() => changes === 2)
  const message = /^requests are not counted, because \S+ responds with status 403\. Check changewell.* NetworkPolicy/
  matches(t, scraper.warnings, [{ about: { metadata: { name: 'web' } }, reason: 'NoMetrics', message }])
  scraper.update([consumerOf('spare', 'web', [], 'spare'), consumerOf('all', 'web', [a, b])])
  repair!()
  await t.resolves(reportUntil(() => scraper.warnings.length === 0))
  scraper.update([])
})
