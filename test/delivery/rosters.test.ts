import { setImmediate } from 'node:timers/promises'
import { test } from 'tap'
import { ProcessList } from '../../plugins/features/delivery/consumers/process-list.ts'
import { Exchange } from '../../plugins/features/delivery/consumers/exchange.ts'
import { Inquiries } from '../../plugins/features/delivery/consumers/inquiries.ts'
import { Recorder } from '../../plugins/features/delivery/consumers/recorder.ts'
import { Reports } from '../../plugins/features/delivery/consumers/reports.ts'
import { RevisionTimes } from '../../plugins/features/delivery/consumers/revision-times.ts'
import { Rosters } from '../../plugins/features/delivery/consumers/rosters.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'

function setUp (placesMax = 100_000) {
  const clock = { now: 1_000_000 }
  const now = () => clock.now
  const rosters = new Rosters(() => placesMax, now)
  const recorder = new Recorder(rosters, { id: 'first', node: 'a', bornAt: now(), lacksPast: false }, now)
  const report = (streamKey: string, fields: object = {}, owner = 'fleet') => recorder.report({
    name: 'web', instance: streamKey, streamKey, tenants: [1], revision: 1, inherit: false, intervalSeconds: 5, ...fields,
  }, owner, () => true)
  const processList = () => new ProcessList(rosters, new Set([recorder.roster]), () => true, now())
  return { clock, now, rosters, recorder, report, processList }
}

test('keeps the processes of small owners beside one that invents many', async (t) => {
  const { rosters, recorder, report } = setUp(1000)
  report('small', {}, 'small')
  for (let at = 0; at < 20_000; at++) report(`invented-${at}`, { name: `p${at}`, intervalSeconds: 86_400 })
  for (let at = 0; at < 20_000; at++) recorder.openStream(`stream-${at}`, [1], 'streams')(true)
  t.ok(rosters.processes.size <= 1250)
  t.ok(recorder.progress(0).length <= 1250)
  t.ok(rosters.processes.has('small'))
})

test('keeps the newest ends of each program for an hour', async (t) => {
  const { clock, rosters, report } = setUp()
  report('other', { name: 'other', stopped: true })
  for (let at = 0; at < 1000; at++, clock.now++) report(`run-${at}`, { stopped: true })
  rosters.prune()
  t.strictSame([rosters.processes.size, rosters.processes.has('other'), rosters.processes.has('run-999')], [201, true, true])
  clock.now += 3_601_000
  rosters.prune()
  t.equal(rosters.processes.size, 0)
})

test('passes a roster on in pages, and converts its times', async (t) => {
  const { clock, rosters, report } = setUp()
  for (let at = 0; at < 4500; at++) report(`web-${at}`)
  const copy = new Rosters(() => 100_000, () => clock.now + 500)
  const pages = []
  for (let hasMore = true; hasMore;) {
    const page = JSON.parse(JSON.stringify(rosters.deltas(copy.versions)))
    copy.merge(page.deltas, 500)
    pages.push(page.deltas[0].sightings.length)
    hasMore = page.hasMore
  }
  t.strictSame(pages, [2000, 2000, 500])
  t.equal(copy.sighting(copy.get('first')!, 'web-4499')!.startedAt, clock.now + 500)
  report('web-0', { revision: 2 })
  t.strictSame(rosters.deltas(copy.versions).deltas[0]!.sightings, [], 'a new revision is no news')
})

test('waits for a process while those return that were cut with it', async (t) => {
  const { clock, recorder, processList } = setUp()
  const cutAt = clock.now
  const open = (key: string) => recorder.openStream(key, [1], 'fleet')
  const awaitedMs = (key: string) => processList().cutOf(key, 0)!.awaitedUntil - cutAt
  for (let at = 0; at < 1000; at++) open(`web-${at}`)(true)
  t.equal(awaitedMs('web-999'), 8000)
  clock.now += 60_000
  open('web-0')
  t.equal(awaitedMs('web-999'), 8100, 'one return is no rush')
  for (let at = 1; at < 900; at++) open(`web-${at}`)
  t.equal(awaitedMs('web-999'), 68_000)
})

test('does not count the time in which the node has stood still', async (t) => {
  const { clock, recorder, report, processList } = setUp()
  const endAfter = async (...steps: number[]) => {
    for (const ms of steps) {
      clock.now += ms
      recorder.sweep()
    }
    return (await processList().list(() => true))[0]!.end?.how
  }
  report('web')
  t.equal(await endAfter(60_000, 4000, 4000, 4000), undefined)
  t.equal(await endAfter(4000), 'lost')
})

test('takes a process with a new identity for the same process', async (t) => {
  const { clock, recorder, report, processList } = setUp()
  report('1 id old', { instance: 'web-1', identity: 'old' })
  for (let step = 0; step < 5; step++) {
    clock.now += 4000
    report('1 id new', { instance: 'web-1', identity: 'new' })
    recorder.sweep()
  }
  t.strictSame((await processList().list(() => true)).map(({ key, startedAt }) => [key, startedAt]), [['1 id new', 1_000_000]])
})

test('knows by when the node had a revision', async (t) => {
  const times = new RevisionTimes()
  for (const [revision, at] of [[5, 1000], [6, 1050], [9, 3000]] as const) times.add(revision, at)
  t.strictSame([4, 5, 8, 9].map((revision) => times.latestTimeOf(revision)), [Infinity, 1100, 1100, 3100])
})

test('gives no more time for the returns of another tenant, or of one process', async (t) => {
  const { clock, recorder, processList } = setUp()
  const cutAt = clock.now
  recorder.openStream('dead', [1], 'fleet')(true)
  for (let at = 0; at < 1000; at++) recorder.openStream(`other-${at}`, [2], 'other')(true)
  for (let at = 0; at < 1000; at++, clock.now++) recorder.openStream('restless', [1], 'fleet')(true)
  clock.now += 60_000
  for (let at = 0; at < 1000; at++) recorder.openStream(`other-${at}`, [2], 'other')
  t.equal(processList().cutOf('dead', 0)!.awaitedUntil, cutAt + 8000)
})

test('forgets an earlier run of a node for good', async (t) => {
  const { clock, now, rosters, report } = setUp()
  report('web')
  clock.now++
  const { roster } = new Recorder(rosters, { id: 'second', node: 'a', bornAt: now(), lacksPast: false }, now)
  const peer = new Rosters(() => 1000, now)
  for (let minute = 0; minute < 70; minute++, clock.now += 60_000) {
    for (const [from, to] of [[rosters, peer], [peer, rosters]] as const) {
      to.prune()
      to.merge(from.deltas(to.versions).deltas, 0)
    }
  }
  for (const { all, processes } of [rosters, peer]) {
    t.strictSame([all.map(({ id }) => id), processes.size], [[roster.id], 0])
  }
})

test('limits the processes of one owner, also if they have the same name', async (t) => {
  const node = await startNode(t, { consumersMax: 5 })
  await node.post('/tenants', { name: 'acme' })
  const report = async (id: number) => (await node.post('/tenants/acme/consumers', { name: 'web', revision: 1, intervalSeconds: 600 }, {
    'changewell-consumer': String(id).padEnd(16, '-'),
  })).body.code
  const codes = []
  for (const id of [1, 2, 3, 4, 5, 6, 1]) codes.push(await report(id))
  t.strictSame(codes.map((code) => code ?? 'accepted'), [...Array(5).fill('accepted'), 'TOO_MANY_READERS', 'accepted'])
  t.equal((await node.post('/verdicts', { tenants: ['acme'], since: 1, until: 1 })).body.cause, 'incomplete')
})

test('has no complete list that lacks a process which returns during the census', async (t) => {
  const { now, rosters } = setUp()
  const report = { name: 'web', instance: '', streamKey: 'web', tenants: [1], revision: 1, inherit: false, intervalSeconds: 5 }
  new Recorder(rosters, { id: 'earlier', node: 'b', bornAt: 0, lacksPast: false }, now).report(report, '', () => true)
  const node = await startNode(t)
  const { app } = node
  await node.post('/tenants', { name: 'acme' })
  const [reports, members] = [new Reports(100), () => new Map([['a', 'a'], ['b', 'b']])]
  async function ask (id: string, query: any) {
    if (id === 'b') return exchange.answer(query)
    await setImmediate()
    reports.add(report, () => true)
    exchange.recorder.report(report, '', () => true)
    throw new Error('timeout')
  }
  const exchange = new Exchange({ nodeId: () => 'b', reports, rosters, members, ask, now }, false)
  const reading = { database: app.database, tail: app.feed.tail, limits: app.config }
  const inquiries = new Inquiries({ exchange, members, nodeId: () => 'b', now, timeOf: now, reading })
  matches(t, await inquiries.list({ tenant: 0 }), { consumers: [], restarted: ['b'], incompleteSeconds: 1 })
  matches(t, await inquiries.list({ tenant: 0 }), { consumers: [{ name: 'web' }], restarted: [], incompleteSeconds: 0 })
})

test('knows the trial of a process after moves between nodes', async (t) => {
  const { clock, now, rosters, recorder: a, report } = setUp()
  const b = new Recorder(rosters, { id: 'second', node: 'b', bornAt: now(), lacksPast: false }, now)
  const announced = { name: 'web', instance: '', streamKey: 'web', tenants: [1], revision: 0, inherit: false, intervalSeconds: 1 }
  function open (node: Recorder, trial: string): (isCut: boolean) => void {
    clock.now += 60_000
    node.announce(announced, 'fleet', 'pick')
    const end = node.openStream('web', [1], 'fleet')
    node.setTrial('web', trial)
    return end
  }
  async function seen (): Promise<unknown> {
    const [presence] = await new ProcessList(rosters, new Set([a.roster, b.roster]), () => true, now()).list(() => true)
    return [presence!.sentTrial, presence!.trialAt]
  }
  const endOnA = open(a, '1.5')
  const triedAt = now()
  report('web')
  clock.now += 60_000
  b.announce(announced, 'fleet', 'pick')
  t.strictSame(await seen(), ['1.5', triedAt], 'after a refused move')
  open(b, '1.5')(true)
  a.setTrial('web', '1.5,2.7')
  t.strictSame(await seen(), ['1.5,2.7', triedAt], 'after an abandoned move')
  const endOnB = open(b, '1.5,2.7')
  endOnA(true)
  t.strictSame(await seen(), ['1.5,2.7', triedAt], 'after a move')
  b.setTrial('web', undefined)
  clock.now += 60_000
  b.setTrial('web', '3.9')
  t.strictSame(await seen(), ['3.9', now()], 'in a later rollout')
  open(a, '4.11')
  endOnB(true)
  t.strictSame(await seen(), ['4.11', now()], 'after a return to the first node')
})

test('keeps the time since which a process is unready when it moves to another node', async (t) => {
  const { clock, now, rosters, recorder, report } = setUp()
  const other = new Recorder(rosters, { id: 'second', node: 'b', bornAt: now(), lacksPast: false }, now)
  const reportAt = (at: number, node: Recorder, state: 'ready' | 'starting' | 'unready') => {
    clock.now = at
    node.report({
      name: 'web', instance: 'a', streamKey: 'a', tenants: [1], revision: 1, inherit: false, intervalSeconds: 5, readiness: { state },
    }, 'fleet', () => true)
  }
  const probe = async () => {
    const processList = new ProcessList(rosters, new Set([recorder.roster, other.roster]), () => true, now())
    return (await processList.list(() => true)).find(({ key }) => key === 'a')!.probe
  }
  report('without a probe')
  reportAt(1_001_000, recorder, 'unready')
  reportAt(1_002_000, other, 'unready')
  t.strictSame(await probe(), { state: 'unready', unreadyAt: 1_001_000, recoveredAt: -Infinity, readyAt: -Infinity })
  reportAt(1_003_000, other, 'ready')
  reportAt(1_004_000, other, 'unready')
  const relapsed = { state: 'unready', unreadyAt: 1_004_000, recoveredAt: 1_003_000, readyAt: 1_003_000 }
  t.strictSame(await probe(), relapsed, 'the first node is outdated')
  reportAt(1_005_000, other, 'starting')
  reportAt(1_006_000, other, 'unready')
  t.strictSame(await probe(), { ...relapsed, recoveredAt: 1_005_000 }, 'a start that never passes')
})

test('passes a new reason on to other nodes, and counts its size', async (t) => {
  const { now, rosters, recorder, report } = setUp()
  const copy = new Rosters(() => 100_000, now)
  const passOn = (fields: object) => {
    report('a', fields)
    copy.merge(structuredClone(rosters.deltas(copy.versions).deltas), 0)
    return copy.sighting(copy.get(recorder.roster.id)!, 'a')!
  }
  const reason = '€'.repeat(1000)
  passOn({ readiness: { state: 'starting' } })
  matches(t, passOn({ readiness: { state: 'starting', reason } }), { places: 2, report: { readiness: { reason } } })
  passOn({ rejected: { revision: 2, reason: 'short' } })
  matches(t, passOn({ rejected: { revision: 2, reason } }), { places: 2, report: { rejected: { reason } } })
  const { version } = recorder.roster
  passOn({ rejected: { revision: 2, reason } })
  t.equal(recorder.roster.version, version, 'the same reason causes no traffic')
})
