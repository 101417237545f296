import t from 'tap'
import { emptyConfiguration, entryTypes } from '../../../plugins/raft/core/index.ts'
import type { Entry } from '../../../plugins/raft/core/index.ts'
import fc, { holds } from '../../support/fast-check.ts'
import { MemoryLog } from '../support/memory-log.ts'
import { matches } from '../../support/matches.ts'
import { Cluster } from './cluster.ts'
import type { Disk } from './node.ts'

const three = { ...emptyConfiguration, voters: ['1', '2', '3'] }

const MemoryDisk: new () => Disk = MemoryLog

/** A log whose older entries must be loaded into memory before the core can read them. */
class PartlyLoadedLog extends MemoryDisk {
  /** Entries up to this index are not in memory. */
  notLoadedUpTo = 0
  misses = 0

  override entries (from: number, to: number, bytesMax: number): Entry[] | undefined {
    if (from > this.notLoadedUpTo) return super.entries(from, to, bytesMax)
    this.misses++
    return undefined
  }
}

t.test('applies entries even if the term changes during their disk write', async (t) => {
  const cluster = new Cluster(['1', '2', '3'])
  cluster.elect('1')
  cluster.propose('1', 'x')
  cluster.deliver('1', '2', 'append')
  const node = cluster.node('2')
  t.equal(node.writes.length, 1)
  // The term changes during the disk write.
  node.step({ type: 'heartbeat', from: '3', to: '2', term: 2, commit: 0, context: null })
  node.persist()
  node.step({ type: 'append', from: '3', to: '2', term: 2, index: 2, logTerm: 1, commit: 2, entries: [] })
  node.persist()
  t.strictSame(node.texts, ['x'])
})

t.test('applies entries after they are loaded into memory', async (t) => {
  const cluster = new Cluster([])
  const disk = new PartlyLoadedLog()
  disk.notLoadedUpTo = 2
  const node = cluster.add('1', { configuration: three, terms: [1, 1, 1], hardState: { commit: 2 }, disk })
  t.strictSame(node.applied, [])
  t.equal(disk.misses, 1)
  cluster.tick('1')
  t.equal(disk.misses, 1, 'does not request the entries again while they are loading')
  disk.notLoadedUpTo = 0
  node.run((core) => { core.fetched() })
  t.equal(node.applied.length, 2)
})

t.test('sends entries after they are loaded into memory', async (t) => {
  const cluster = new Cluster([])
  const disk = new PartlyLoadedLog()
  cluster.add('1', { configuration: three, terms: [1, 1, 1], disk })
  cluster.add('2', { configuration: three, terms: [1, 1, 1] })
  cluster.add('3', { configuration: three })
  disk.notLoadedUpTo = 3
  cluster.elect('1')
  cluster.advance(2)
  t.equal(cluster.node('3').disk.lastIndex, 0)
  t.equal(cluster.status('1').commit, 4, 'other followers receive entries meanwhile')
  disk.notLoadedUpTo = 0
  cluster.node('1').run((core) => { core.fetched() })
  cluster.settle()
  t.equal(cluster.node('3').disk.lastIndex, 4)
})

t.test('does not campaign before it can read the unapplied entries', async (t) => {
  const cluster = new Cluster([], { preVote: false })
  const disk = new PartlyLoadedLog()
  disk.notLoadedUpTo = 2
  const node = cluster.add('1', { configuration: three, terms: [1, 1], hardState: { commit: 2 }, disk })
  cluster.campaign('1')
  matches(t, cluster.status('1'), { role: 'follower', applied: 0 })
  disk.notLoadedUpTo = 0
  node.run((core) => { core.fetched() })
  cluster.campaign('1')
  t.equal(cluster.status('1').role, 'candidate')
})

t.test('applies later entries if a snapshot replaces entries that are being loaded', async (t) => {
  const cluster = new Cluster([])
  const disk = new PartlyLoadedLog()
  disk.notLoadedUpTo = 2
  const node = cluster.add('2', { configuration: three, terms: [1, 1], hardState: { commit: 2 }, disk })
  node.holdsApplies = true
  node.step({ type: 'snapshot', from: '1', to: '2', term: 2, snapshot: { index: 9, term: 2, configuration: three } })
  // The snapshot replaced the requested entries, so `fetched` is never called.
  for (const write of node.writes.splice(0)) {
    if (write.snapshot !== null) disk.applySnapshot(write.snapshot)
    if (write.receipt !== null) node.core.persisted(write.receipt)
  }
  const entries = [{ index: 10, term: 2, type: entryTypes.command, data: Buffer.from('x') }]
  node.core.step({ type: 'append', from: '1', to: '2', term: 2, index: 9, logTerm: 2, commit: 10, entries })
  const ready = node.core.ready()
  disk.append(ready.entries)
  node.core.persisted(ready.receipt!)
  matches(t, node.core.ready().committed, [{ index: 10 }])
})

t.test('counts only pending proposals towards the limit for uncommitted bytes', async (t) => {
  const cluster = new Cluster(['1', '2', '3'], { uncommittedBytesMax: 100 })
  cluster.elect('1')
  for (let n = 0; n < 10; n++) {
    t.equal(cluster.propose('1', 'x'.repeat(60)).result, 'appended')
    matches(t, cluster.propose('1', 'y'.repeat(60)), { result: 'refused', reason: 'too-much-uncommitted' })
    matches(t, cluster.change('1', [{ type: 'remove', node: '1' }, { type: 'remove', node: '2' }, { type: 'remove', node: '3' }]),
      { result: 'appended' }, 'a rejected change leaves an empty entry, which has no size')
    cluster.settle()
  }
  // When the node becomes leader again, its lost entries do not count towards the limit.
  cluster.isolate('2', '3')
  t.equal(cluster.propose('1', 'z'.repeat(90)).result, 'appended')
  cluster.settle()
  cluster.heal()
  cluster.forgetLeader('2', '3')
  cluster.elect('2')
  cluster.advance(1)
  cluster.transfer('2', '1')
  cluster.settle()
  matches(t, cluster.status('1'), { role: 'leader' })
  t.equal(cluster.propose('1', 'a'.repeat(60)).result, 'appended')
  t.equal(cluster.propose('1', 'b'.repeat(30)).result, 'appended')
})

t.test('resumes appends after all unacknowledged appends were lost', async (t) => {
  const cluster = new Cluster(['1', '2', '3'], { inflightMessagesMax: 2 })
  cluster.elect('1')
  cluster.isolate('3')
  for (const text of ['a', 'b', 'c', 'd']) {
    cluster.propose('1', text)
    cluster.settle()
  }
  matches(t, cluster.status('1').members.get('3'), { inflightFull: true })
  cluster.heal()
  cluster.advance(3)
  t.strictSame(cluster.node('3').texts, ['a', 'b', 'c', 'd'])
})

t.test('probes an unreachable member and then resumes replication', async (t) => {
  const cluster = new Cluster(['1', '2', '3'])
  cluster.elect('1')
  cluster.isolate('3')
  cluster.propose('1', 'a')
  cluster.settle()
  cluster.node('1').run((core) => { core.reportUnreachable('3') })
  t.equal(cluster.status('1').members.get('3')?.state, 'probe')
  cluster.heal()
  cluster.advance(2)
  t.strictSame(cluster.node('3').texts, ['a'])
  t.equal(cluster.status('1').members.get('3')?.state, 'replicate')
})

t.test('a leader that was removed and added again counts itself in the quorum', async (t) => {
  const cluster = new Cluster(['1', '2', '3'], { stepDownOnRemoval: false })
  cluster.elect('1')
  cluster.node('1').run((core) => {
    core.applyConfiguration({ data: Buffer.from([0, 2, 1, '1'.charCodeAt(0)]) })
    core.applyConfiguration({ data: Buffer.from([0, 0, 1, '1'.charCodeAt(0)]) })
  })
  cluster.isolate('3')
  cluster.propose('1', 'x')
  cluster.settle()
  t.strictSame(cluster.node('1').texts, ['x'])
})

t.test('makes the logs of followers match the leader\'s log', async (t) => {
  const ascending = fc.array(fc.integer({ min: 1, max: 4 }), { maxLength: 8 }).map((list) => list.sort())
  await holds(t, fc.property(ascending, ascending, ascending, (common, leaders, followers) => {
    const newest = common.at(-1) ?? 0
    // After the common entries, the two logs have different terms, because each term has only one leader.
    const leader = [...common, ...leaders.map((term) => newest + term * 2)]
    const follower = [...common, ...followers.map((term) => newest + term * 2 + 1)]
    const cluster = new Cluster([], { checkQuorum: false })
    const hardState = { term: 20 }
    cluster.add('1', { configuration: three, terms: leader, hardState })
    cluster.add('2', { configuration: three, terms: follower, hardState })
    cluster.add('3', { configuration: three, terms: leader, hardState })
    cluster.elect('1')
    cluster.advance(1)
    const [first, second] = ['1', '2'].map((id) => cluster.node(id).disk.all.map(({ term }) => term).join())
    if (first !== second) throw new Error(`the logs differ: ${first} and ${second}`)
    const { applied, commit } = cluster.status('2')
    if (applied !== commit || commit !== leader.length + 1) throw new Error(`committed ${commit}, applied ${applied}`)
  }), { numRuns: 200 })
})
