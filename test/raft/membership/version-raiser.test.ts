import pino from 'pino'
import t from 'tap'
import type { CommandDraft } from '../../../model/types.ts'
import { VersionRaiser, type VersionRaiserOptions } from '../../../plugins/raft/membership/version-raiser.ts'
import { Router, type RouterOptions } from '../../../plugins/raft/requests/router.ts'
import type { Runtime } from '../../../plugins/raft/runtime/runtime.ts'
import { startNode } from '../../support/node.ts'

interface Leader {
  peers: Set<string>
  isLeader: boolean
  appliedTerm: number
}

/** Lets a leader with support for version 4 ask its peers once, and returns what it proposes. */
async function drafts (ask: (id: string, leader: Leader) => number, appliedTerm = 2): Promise<CommandDraft[]> {
  const leader: Leader = { peers: new Set(['b', 'c']), isLeader: true, appliedTerm }
  const proposed: CommandDraft[] = []
  const stop = new AbortController()
  const asked = new Set<string>()
  async function askNode (id: string): Promise<number> {
    // On a busy machine, the second attempt starts before `setImmediate` ends the first.
    if (asked.has(id)) stop.abort()
    asked.add(id)
    return ask(id, leader)
  }
  const running = new VersionRaiser({
    database: { clusterVersion: 1, get applied () { return { index: 9, term: leader.appliedTerm } } },
    runtime: {
      get isLeader () { return leader.isLeader },
      status: { term: 2 } as VersionRaiserOptions['runtime']['status'],
      propose: (draft) => { proposed.push(draft) },
    },
    queries: { handleOnNode () {}, askNode },
    clusterVersionMax: 4,
    peers: () => leader.peers,
    logger: pino({ level: 'silent' }),
  }).run(stop.signal)
  setImmediate(() => stop.abort())
  await running
  return proposed
}

t.test('proposes the highest version that all members support', async (t) => {
  t.strictSame(await drafts((id) => id === 'b' ? 3 : 5), [{ kind: 'cluster-version', version: 3 }])
  t.strictSame(await drafts(() => 5), [{ kind: 'cluster-version', version: 4 }])
})

t.test('proposes nothing unless it has an answer from each current member', async (t) => {
  t.strictSame(await drafts((id) => {
    if (id === 'c') throw new Error('no response')
    return 4
  }), [], 'a member is silent')
  t.strictSame(await drafts((_id, leader) => {
    leader.peers = new Set(['b', 'c', 'd'])
    return 4
  }), [], 'a node joins during the query')
  t.strictSame(await drafts((_id, leader) => {
    leader.isLeader = false
    return 4
  }), [], 'the leader steps down during the query')
  t.strictSame(await drafts(() => 4, 1), [], 'the leader has not applied the entries of earlier leaders')
})

t.test('rejects a forwarded command of a later version', async (t) => {
  const { database, raft } = (await startNode(t, { clusterVersionMax: 1 })).app
  const router = new Router({ database, clock: raft.clock, writesPendingMax: 1 } as unknown as RouterOptions)
  const propose = t.captureFn(() => {})
  router.attach({ isLeader: true, watch () {}, propose } as unknown as Runtime, () => null)
  router.pipeline.open()
  const result = await router.answer({ draft: { kind: 'cluster-version', version: 2 }, waitFor: 'applied', origin: undefined })
  t.equal(result.result === 'refused' && result.problem.code, 'CLUSTER_VERSION_TOO_LOW')
  t.equal(propose.calls.length, 0)
})

t.test('lets a client retry a command of a later version until the node has caught up', async (t) => {
  const router = new Router({ database: { clusterVersion: 1 }, writesPendingMax: 1 } as unknown as RouterOptions)
  const runtime = { isLeader: false, isCaughtUp: false, watch () {} }
  router.attach(runtime as unknown as Runtime, () => null)
  await t.rejects(router.propose({ kind: 'lease-revoke', id: '0' }), { code: 'NOT_READY' })
  runtime.isCaughtUp = true
  await t.rejects(router.propose({ kind: 'lease-revoke', id: '0' }), { code: 'CLUSTER_VERSION_TOO_LOW' })
})
