import { test } from 'tap'
import { judge } from '../../model/verdict/judge.ts'
import { ProcessList } from '../../plugins/features/delivery/consumers/process-list.ts'
import { Recorder } from '../../plugins/features/delivery/consumers/recorder.ts'
import { Rosters } from '../../plugins/features/delivery/consumers/rosters.ts'
import { matches } from '../support/matches.ts'

const hours = 3600

/** Nodes on a virtual clock. Those in `up` respond. */
function scene () {
  let time = 1_000_000
  const now = () => time
  const removed = new Set<string>()
  const isMember = (node: string) => !removed.has(node)
  const rosters = new Rosters(() => 1000, now, isMember)
  const up = new Map<string, Recorder>()

  function start (node: string) {
    up.set(node, new Recorder(rosters, { id: `${node} ${++time}`, node, bornAt: time, lacksPast: false }, now))
    return up.get(node)!
  }

  function pass (seconds: number) {
    for (let second = 0; second < seconds; second++) {
      time += 1000
      for (const recorder of up.values()) recorder.sweep()
      if (second % 60 === 0) rosters.prune()
    }
  }

  /** The processes as another node sees them, whose clock is a day ahead. */
  async function presences () {
    const offsetMs = 24 * hours * 1000
    const copy = new Rosters(() => 1000, () => time + offsetMs, isMember)
    copy.merge(JSON.parse(JSON.stringify(rosters.deltas({}).deltas)), offsetMs)
    const responding = new Set([...up.values()].map(({ roster }) => copy.get(roster.id)!))
    return await new ProcessList(copy, responding, isMember, time + offsetMs).list(() => true)
  }

  const states = async () => Object.fromEntries((await presences()).map(({ key, end }) => [key, end?.how ?? 'running']))
  return { up, removed, start, pass, presences, states }
}

function report (node: Recorder, instance: string, fields: object = {}) {
  const names = { name: 'web', instance, streamKey: instance, tenants: [1] }
  node.report({ ...names, revision: 1, inherit: false, intervalSeconds: 5, ...fields }, 'fleet', () => true)
}

test('expects the instances of an unreachable member until it is removed', async (t) => {
  const { up, removed, start, pass, states } = scene()
  const node = start('a')
  report(node, 'web')
  report(node, 'pods', { workload: true })
  up.clear()
  pass(16 * 60)
  t.strictSame(await states(), { web: 'missing', pods: 'missing' })
  pass(3 * hours)
  t.strictSame(await states(), { web: 'missing', pods: 'missing' })
  removed.add('a')
  t.strictSame(await states(), {})
})

test('does not expect an instance that has left a dead node and has ended elsewhere', async (t) => {
  const { up, start, pass, states } = scene()
  report(start('a'), 'web')
  up.clear()
  pass(5)
  report(start('b'), 'web', { stopped: true })
  start('b')
  pass(2 * hours)
  t.strictSame(await states(), {})
})

test('expects the instances that a node has refused, until they have had time to return', async (t) => {
  const { start, pass, states } = scene()
  const [node, other] = [start('a'), start('b')]
  report(node, 'earlier')
  pass(30)
  for (const name of ['stranded', 'moved', 'crashed']) report(node, name)
  node.openStream('crashed', [1], 'fleet')(true)
  node.setRefusing(true)
  pass(2)
  report(other, 'moved')
  pass(60)
  t.strictSame(await states(), { earlier: 'lost', stranded: 'missing', moved: 'lost', crashed: 'lost' })
  pass(2 * hours)
  node.setRefusing(false)
  pass(60)
  matches(t, await states(), { stranded: 'missing' })
  node.setRefusing(true)
  pass(60)
  node.setRefusing(false)
  pass(69)
  matches(t, await states(), { stranded: 'missing' }, 'after a relapse')
  pass(2)
  t.not((await states()).stranded, 'missing')
  node.setRefusing(true)
  t.not((await states()).stranded, 'missing', 'in a later outage')
})

test('expects the instances of a node that restarts without its cluster', async (t) => {
  const { start, pass, states } = scene()
  report(start('a'), 'web')
  const node = start('a')
  pass(5)
  node.setRefusing(true)
  pass(2 * hours)
  node.setRefusing(false)
  t.strictSame(await states(), { web: 'missing' })
  pass(71)
  t.not((await states()).web, 'missing')
})

test('names a missing instance whose place another one has taken', async (t) => {
  const common = { tenant: 'acme', name: 'web', program: 'web', wasUnwell: false, revision: 1 }
  const end = { how: 'missing', at: 1000, quietSince: 1000, awaitedUntil: 36_000 } as const
  const verdictWith = (successor: string) => judge({
    now: 1_000_000,
    writtenAt: 990_000,
    gaps: [],
    isRepeat: false,
    processes: [
      { ...common, instance: 'web-1', startedAt: 0, reportedAt: 1000, values: 'late', end },
      { ...common, instance: successor, startedAt: 2000, reportedAt: 1_000_000, values: 'applied' },
    ],
  }, { bakeMs: 0, watchedMs: 0 })
  matches(t, verdictWith('web-2'), { result: 'good', ignored: { instances: [{ instance: 'web-1' }] } })
  matches(t, verdictWith('web-1'), { result: 'good', ignored: { count: 0 } })
})
