import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { CommandDraft, Outcome } from '../../../model/types.ts'
import { predecessorsOf, Replacement } from '../../../plugins/raft/membership/replacement.ts'
import type { NodeRecord } from '../../../storage/database/database.ts'
import { waitFor } from '../../support/wait-for.ts'

const fresh: NodeRecord = {
  id: 'new', name: 'c', role: 'voter', state: 'catching up', peerAddress: '10.0.0.9:9001', apiAddress: 'c.example:9000', revision: 2, timestamp: 2,
}
const old: NodeRecord = { ...fresh, id: 'old', state: 'voter', peerAddress: '10.0.0.3:9001' }

t.test('a node has the place of a member with its name, its role and one of its addresses', async (t) => {
  const local = { apiAddress: '127.0.0.1:9000' }
  const cases: Array<[string, object, object, boolean]> = [
    ['the client address, as a pod', {}, {}, true],
    ['the peer address', {}, { peerAddress: fresh.peerAddress, apiAddress: 'other:9000' }, true],
    ['a member that never became a voter', {}, { state: 'catching up' }, true],
    ['only the name', {}, { apiAddress: 'other:9000' }, false],
    ['the IP address of another pod', {}, { name: 'b', peerAddress: fresh.peerAddress }, false],
    ['another role', {}, { role: 'replica', state: 'replica' }, false],
    ['a member that leaves', {}, { state: 'leaving' }, false],
    ['a removed member', {}, { state: 'removed' }, false],
    ['no names', { name: undefined }, { name: undefined }, false],
    ['a loopback address on another machine', local, local, false],
    ['an IPv6 loopback address on another machine', { apiAddress: '[::1]:9000' }, { apiAddress: '[::1]:9000' }, false],
    ['a loopback address on the same machine', local, { ...local, peerAddress: '10.0.0.9:9007' }, true],
  ]
  for (const [name, own, other, expected] of cases) {
    const node = { ...fresh, ...own }
    t.equal(predecessorsOf(node, [node, { ...old, ...other }]).length, Number(expected), name)
  }
})

function startLeader (members: NodeRecord[], isAlive: (node: NodeRecord) => Promise<boolean>) {
  const nodes = new Map([fresh, ...members].map((node) => [node.id, node]))
  const leader = { leadsMajority: true, removed: [] as string[] }
  const replacement = new Replacement({
    nodes: () => nodes,
    isAlive,
    leadsMajority: () => leader.leadsMajority,
    propose: async (draft: CommandDraft) => {
      const { id } = draft as { id: string }
      leader.removed.push(id)
      nodes.set(id, { ...nodes.get(id)!, state: 'leaving' })
      return { ok: true } as Outcome
    },
    log: { debug () {}, warn () {} },
  })
  return Object.assign(leader, { isSettled: () => replacement.isSettled(fresh) })
}

t.test('removes all earlier ids before the new node gets its vote', async (t) => {
  const leader = startLeader([old, { ...old, id: 'older' }], async () => false)
  t.equal(leader.isSettled(), false)
  await waitFor(leader.isSettled, 'the decision')
  t.strictSame(leader.removed, ['old', 'older'])
})

t.test('removes no member if a live member has the same place', async (t) => {
  const leader = startLeader([old, { ...old, id: 'twin' }], async ({ id }) => id === 'twin')
  await waitFor(leader.isSettled, 'the decision')
  t.strictSame(leader.removed, [])
})

t.test('asks again if a member does not say whether it reaches the old node', async (t) => {
  let checks = 0
  const leader = startLeader([old], async () => {
    if (++checks === 1) throw new Error('timeout')
    return true
  })
  await waitFor(leader.isSettled, 'the decision')
  t.equal(checks, 2)
  t.strictSame(leader.removed, [])
})

t.test('removes no member if the leader was cut off during its check', async (t) => {
  const leader = startLeader([old], async () => {
    leader.leadsMajority = false
    return false
  })
  leader.isSettled()
  await setImmediate()
  t.equal(leader.isSettled(), false)
  t.strictSame(leader.removed, [])
})
