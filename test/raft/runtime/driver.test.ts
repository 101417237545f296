import t from 'tap'
import { emptyConfiguration, entryTypes } from '../../../plugins/raft/core/index.ts'
import type { Message } from '../../../plugins/raft/core/index.ts'
import type { EntryOutcome } from '../../../plugins/raft/runtime/driver.ts'
import fc, { holds } from '../../support/fast-check.ts'
import { matches } from '../../support/matches.ts'
import { DrivenNode, Drivers } from './drivers.ts'

function sent (node: DrivenNode): string[] {
  return node.events.flatMap((event) => event.type === 'send' ? [`${event.message.type} to ${event.message.to}`] : [])
}

t.test('persists a new term before it sends messages of that term', async (t) => {
  const cluster = new Drivers()
  const node = cluster.node('1')
  node.run(({ core }) => { core.campaign() })
  t.strictSame(sent(node), [])
  matches(t, node.events, [{ type: 'persist', request: { hardState: { term: 1, vote: '1' }, mustSync: true } }])
  node.persistOne()
  t.strictSame(sent(node), ['vote to 2', 'vote to 3'])
})

t.test('delays messages until a new term is durable, and keeps their order', async (t) => {
  const cluster = new Drivers()
  const node = cluster.node('2')
  const heartbeat = (context: string): Message => (
    { type: 'heartbeat', from: '1', to: '2', term: 7, commit: 0, context })
  for (const context of ['a', 'b']) node.run(({ core }) => { core.step(heartbeat(context)) })
  t.strictSame(cluster.wire, [])
  node.persistOne()
  matches(t, cluster.wire, [{ context: 'a' }, { context: 'b' }])
})

t.test('sends no acknowledgement before the disk write completes', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('2')
  cluster.node('1').propose('x')
  node.events = []
  while (cluster.wire.length > 0) cluster.deliver()
  t.strictSame(sent(node), [])
  node.persistOne()
  t.strictSame(sent(node), ['append-response to 1'])
})

t.test('sends entries to followers while the disk writes them', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  node.events = []
  node.propose('x')
  t.strictSame(sent(node), ['append to 2', 'append to 3'])
  t.strictSame(node.events.filter(({ type }) => type === 'persisted'), [])
})

t.test('sends entries during the disk write, even if the commit index also changed', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  node.propose('x')
  node.persistOne()
  node.events = []
  // The driver processes the commit of x and the proposal of y together.
  node.driver.core.step(
    { type: 'append-response', from: '2', to: '1', term: 1, index: 2, reject: false, hint: 0, hintTerm: 0 })
  node.propose('y')
  matches(t, node.events.find(({ type }) => type === 'persist'), {
    request: { hardState: { term: 1, commit: 2 }, entries: [{ index: 3 }], mustSync: true },
  })
  t.ok(sent(node).includes('append to 2'))
})

t.test('does not sync the disk when only the commit index changed', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  cluster.node('1').propose('x')
  cluster.settle()
  const commits = cluster.node('2').events.filter((event) => event.type === 'persist' && event.request.entries.length === 0)
  matches(t, commits.at(-1), { request: { hardState: { commit: 2 }, mustSync: false } })
})

t.test('reports the result of the state machine for a draft', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const outcomes = cluster.node('1').propose('x')
  t.strictSame(outcomes, [], 'reports no outcome before the entry is applied')
  cluster.settle()
  matches(t, outcomes, [{ result: 'applied', outcome: 'x' }])
})

t.test('refuses a draft when there is no leader', async (t) => {
  t.strictSame(new Drivers().node('1').propose('x'), [{ result: 'refused', reason: 'no-leader' }])
})

t.test('reports a draft as lost when another entry is committed at its index', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  cluster.isolated = '1'
  const outcomes = cluster.node('1').propose('x')
  cluster.settle()
  cluster.elect('2')
  t.strictSame(outcomes, [])
  cluster.isolated = null
  cluster.node('2').run((driver) => { driver.tick() })
  cluster.node('2').propose('y')
  cluster.settle()
  t.strictSame(outcomes, [{ result: 'lost' }])
  t.strictSame(cluster.node('1').texts, ['', '', 'y'])
})

t.test('reports no outcome for a draft that may still be committed', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const outcomes = cluster.node('1').propose('x')
  cluster.settle()
  outcomes.length = 0
  const second = cluster.node('1').propose('y')
  // The followers receive the entry, but node 1 steps down before it receives an acknowledgement.
  for (let at = 0; at < 2; at++) cluster.deliver()
  cluster.isolated = '1'
  cluster.settle()
  cluster.node('1').run(({ core }) => { core.stepDown() })
  t.strictSame(second, [], 'reports no failure')
  cluster.elect('2')
  cluster.isolated = null
  cluster.node('2').run((driver) => { driver.tick() })
  cluster.node('2').propose('z')
  cluster.settle()
  matches(t, second, [{ result: 'applied', outcome: 'y' }])
})

t.test('reports an unknown outcome when a snapshot covers the index of a draft', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  cluster.isolated = '1'
  const node = cluster.node('1')
  const outcomes = node.propose('x')
  cluster.settle()
  const configuration = { ...emptyConfiguration, voters: ['1', '2', '3'] }
  node.run(({ core }) => {
    core.step({ type: 'snapshot', from: '2', to: '1', term: 2, snapshot: { index: 9, term: 2, configuration } })
  })
  t.strictSame(outcomes, [])
  while (node.persistOne());
  t.strictSame(outcomes, [{ result: 'unknown' }])
})

t.test('acknowledges a snapshot after it is durable', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('2')
  node.events = []
  const configuration = { ...emptyConfiguration, voters: ['1', '2', '3'] }
  node.run(({ core }) => {
    core.step({ type: 'snapshot', from: '1', to: '2', term: 1, snapshot: { index: 9, term: 1, configuration } })
  })
  matches(t, node.events, [{ type: 'persist', request: { snapshot: { index: 9 }, mustSync: true } }])
  node.persistOne()
  t.strictSame(sent(node), ['append-response to 1'])
})

t.test('starts a new apply request after each configuration change', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  const requests: unknown[] = []
  const { apply } = node
  node.apply = (request, done) => {
    requests.push([request.entries.map(({ type }) => type), request.configuration?.learners])
    apply.call(node, request, done)
  }
  const learner = Buffer.from([0, 1, 1, '4'.charCodeAt(0)])
  node.run(({ core }) => {
    core.propose([
      { type: entryTypes.command, data: Buffer.from('a') },
      { type: entryTypes.configuration, data: learner },
      { type: entryTypes.command, data: Buffer.from('b') },
    ])
  })
  cluster.settle()
  t.strictSame(requests, [[[0, 1], ['4']], [[0], undefined]])
})

t.test('serves a read after its index is applied', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  node.propose('x')
  node.persistOne()
  while (!node.events.some((event) => event.type === 'apply' && event.texts.includes('x'))) {
    cluster.node('2').persistOne()
    cluster.deliver()
  }
  node.run(({ core }) => { core.readIndex() })
  while (cluster.wire.length > 0) cluster.deliver()
  t.notOk(node.events.some(({ type }) => type === 'read'))
  node.applyOne()
  matches(t, node.events.slice(-2), [{ type: 'applied', texts: ['x'] }, { type: 'read' }])
})

t.test('steps down and sends no acknowledgement when the disk stalls', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  const outcomes = node.propose('x')
  cluster.isolated = '1'
  for (let tick = 0; tick < 6; tick++) {
    matches(t, node.driver, { isDiskStalled: false })
    node.run((driver) => { driver.tick() })
  }
  t.equal(node.driver.isDiskStalled, true)
  t.equal(node.driver.core.status.role, 'follower')
  t.strictSame(outcomes, [])
  matches(t, node.propose('y'), [{ result: 'refused', reason: 'no-leader' }])
})

t.test('does not vote, acknowledge or campaign while the disk is stalled', async (t) => {
  const cluster = new Drivers()
  const node = cluster.node('2')
  node.run(({ core }) => {
    core.step({ type: 'vote', from: '1', to: '2', term: 1, index: 0, logTerm: 0, transfer: false })
  })
  node.run(({ core }) => {
    const entries = [{ index: 1, term: 1, type: entryTypes.command, data: Buffer.alloc(0) }]
    core.step({ type: 'append', from: '1', to: '2', term: 1, index: 0, logTerm: 0, commit: 0, entries })
  })
  for (let tick = 0; tick < 100; tick++) node.run((driver) => { driver.tick() })
  t.strictSame(cluster.wire, [])
  matches(t, node.driver, { isDiskStalled: true, core: { status: { role: 'follower', term: 1 } } })
  while (node.persistOne());
  t.strictSame(sent(node), ['vote-response to 1', 'append-response to 1'], 'sends the responses after the disk write')
  t.equal(node.driver.isDiskStalled, false)
})

t.test('does not treat a slow disk as stalled', async (t) => {
  const cluster = new Drivers()
  cluster.elect('1')
  const node = cluster.node('1')
  for (let n = 0; n < 20; n++) {
    node.propose(`x${n}`)
    node.run((driver) => { driver.tick() })
    if (n > 3) node.persistOne()
  }
  t.equal(node.driver.core.status.role, 'leader')
})

type Step =
  { do: 'propose', node: number } | { do: 'persist', node: number } | { do: 'apply', node: number } |
  { do: 'deliver', at: number } | { do: 'lose', at: number } | { do: 'campaign', node: number }

const nodes = fc.integer({ min: 0, max: 2 })
const places = fc.nat({ max: 30 })
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ do: fc.constant('propose' as const), node: nodes }) },
  { weight: 8, arbitrary: fc.record({ do: fc.constant('persist' as const), node: nodes }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('apply' as const), node: nodes }) },
  { weight: 20, arbitrary: fc.record({ do: fc.constant('deliver' as const), at: places }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('lose' as const), at: places }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('campaign' as const), node: nodes }) }
)

/** Checks that the node sends terms and acknowledgements only after it has stored them. */
function checkPromises (node: DrivenNode): void {
  let term = 0
  let last = 0
  for (const event of node.events) {
    if (event.type === 'persisted') {
      term = Math.max(term, event.request.hardState?.term ?? 0)
      last = event.request.entries.at(-1)?.index ?? last
    } else if (event.type === 'send') {
      const { message } = event
      if (message.term > term) throw new Error(`sent ${message.type} of term ${message.term}, but the stored term is ${term}`)
      if (message.type === 'append-response' && !message.reject && message.index > last) {
        throw new Error(`acknowledged ${message.index}, but the stored log ends at ${last}`)
      }
    }
  }
}

t.test('sends terms and acknowledgements only after the disk write', async (t) => {
  await holds(t, fc.property(fc.array(step, { maxLength: 150 }), (steps) => {
    const cluster = new Drivers()
    const drafts: { text: string, outcomes: EntryOutcome<string>[] }[] = []
    for (const next of [{ do: 'campaign' as const, node: 0 }, ...steps]) {
      if (next.do === 'deliver') cluster.deliver(cluster.wire.length > 0 ? next.at % cluster.wire.length : 0)
      else if (next.do === 'lose') cluster.wire.splice(next.at, 1)
      else if (next.do === 'propose') {
        const text = `draft ${drafts.length}`
        drafts.push({ text, outcomes: cluster.nodes[next.node]!.propose(text) })
      } else if (next.do === 'persist') cluster.nodes[next.node]!.persistOne()
      else if (next.do === 'apply') cluster.nodes[next.node]!.applyOne()
      else cluster.nodes[next.node]!.run(({ core }) => { core.campaign() })
    }
    // Without faults, the cluster elects a leader and commits new entries, so all earlier proposals have an outcome.
    cluster.settle()
    for (let tries = 0; tries < 5; tries++) {
      const leader = cluster.nodes.find(({ driver: { core } }) => core.status.role === 'leader')
      if (leader === undefined) {
        cluster.nodes[tries % 3]!.run(({ core }) => { core.campaign() })
      } else {
        for (const node of cluster.nodes) node.run((driver) => { driver.tick() })
        leader.propose('final')
      }
      cluster.settle()
    }
    const [first, ...others] = cluster.nodes
    for (const node of cluster.nodes) checkPromises(node)
    for (const node of others) {
      if (node.texts.join() !== first!.texts.join()) throw new Error(`${first!.texts} differs from ${node.texts}`)
    }
    for (const { text, outcomes } of drafts) {
      if (outcomes.length !== 1) throw new Error(`${text}: ${JSON.stringify(outcomes)}`)
      const times = first!.texts.filter((applied) => applied === text).length
      const expected = outcomes[0]!.result === 'applied' ? 1 : 0
      if (times !== expected) throw new Error(`${text} was ${outcomes[0]!.result}, but applied ${times} times`)
    }
  }), { numRuns: 150 })
})
