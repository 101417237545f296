import t from 'tap'
import {
  allMembers, changeConfiguration, ConfigurationError, decodeChange, emptyConfiguration, encodeChange, enterJoint,
  exitJoint, isJoint,
} from '../../../plugins/raft/core/configuration.ts'
import type { ConfigurationChange, MemberChange } from '../../../plugins/raft/core/configuration.ts'
import { applyChange, restoreMembership } from '../../../plugins/raft/core/progress.ts'
import { voteResult } from '../../../plugins/raft/core/quorum.ts'
import type { Configuration } from '../../../plugins/raft/core/types.ts'
import fc, { holds } from '../../support/fast-check.ts'

const ids = ['1', '2', '3', '4', '5']
const limits = { inflightMessagesMax: 10, inflightBytesMax: 1000 }
const memberChange: fc.Arbitrary<MemberChange> = fc.record({
  type: fc.constantFrom('voter', 'learner', 'remove', 'update'), node: fc.constantFrom(...ids),
})
const change: fc.Arbitrary<ConfigurationChange> = fc.record({
  transition: fc.constantFrom('auto', 'implicit', 'explicit'), changes: fc.array(memberChange, { maxLength: 4 }),
})
const initial: fc.Arbitrary<Configuration> = fc.subarray(ids, { minLength: 1 })
  .map((voters) => ({ ...emptyConfiguration, voters }))

/** Returns whether these nodes are a majority of each set of voters. */
function elects (configuration: Configuration, set: readonly string[]): boolean {
  return voteResult(configuration, new Map(set.map((id) => [id, true]))) === 'won'
}

function subsets (): string[][] {
  return ids.reduce<string[][]>((sets, id) => [...sets, ...sets.map((set) => [...set, id])], [[]])
}

function checkShape ({ voters, votersOutgoing, learners, learnersNext, autoLeave }: Configuration): void {
  const fail = (message: string): never => { throw new Error(message) }
  if (voters.length === 0) fail('no voters')
  for (const set of [voters, votersOutgoing, learners, learnersNext]) {
    if (set.join() !== [...new Set(set)].sort().join()) fail('unsorted or duplicate ids')
  }
  for (const id of learners) if (voters.includes(id) || votersOutgoing.includes(id)) fail('a learner is also a voter')
  for (const id of learnersNext) if (!votersOutgoing.includes(id) || voters.includes(id)) fail('learnersNext must contain only outgoing voters')
  if (votersOutgoing.length === 0 && (learnersNext.length > 0 || autoLeave)) fail('joint state in a configuration that is not joint')
}

t.test('never allows disjoint majorities in consecutive configurations', async (t) => {
  await holds(t, fc.property(initial, fc.array(change, { maxLength: 8 }), (first, changes) => {
    let membership = restoreMembership(first, 10, limits)
    for (const next of changes) {
      const before = membership.configuration
      try {
        membership = applyChange(membership, next, 10, limits)
      } catch (error) {
        if (!(error instanceof ConfigurationError)) throw error
        continue
      }
      const after = membership.configuration
      checkShape(after)
      if (allMembers(after).join() !== [...membership.progress.keys()].join()) throw new Error('progress does not match the members')
      for (const [id, { learner }] of membership.progress) {
        if (learner !== after.learners.includes(id)) throw new Error(`the progress of ${id} has the wrong learner flag`)
      }
      for (const set of subsets()) {
        const rest = ids.filter((id) => !set.includes(id))
        if (elects(before, set) && elects(after, rest)) throw new Error(`${set} and ${rest} are disjoint majorities`)
      }
    }
  }), { numRuns: 300 })
})

t.test('the configuration after a joint configuration contains the requested members', async (t) => {
  await holds(t, fc.property(initial, fc.array(memberChange, { maxLength: 4 }), (first, changes) => {
    let last: Configuration
    try {
      last = exitJoint(enterJoint(first, changes, true))
    } catch (error) {
      if (error instanceof ConfigurationError) return
      throw error
    }
    checkShape(last)
    if (isJoint(last)) throw new Error('the configuration is still joint')
    // Calculate the expected members by applying the same changes one by one.
    const expected = new Map<string, string>(first.voters.map((id) => [id, 'voter']))
    for (const { type, node } of changes) {
      if (type === 'remove') expected.delete(node)
      else if (type !== 'update') expected.set(node, type)
    }
    for (const id of ids) {
      const found = last.voters.includes(id) ? 'voter' : last.learners.includes(id) ? 'learner' : undefined
      if (found !== expected.get(id)) throw new Error(`${id} is a ${found}, expected ${expected.get(id)}`)
    }
  }), { numRuns: 300 })
})

t.test('does not modify the previous configuration', async (t) => {
  await holds(t, fc.property(initial, change, (first, next) => {
    const before = JSON.stringify(first)
    try {
      changeConfiguration(first, next)
    } catch {}
    if (JSON.stringify(first) !== before) throw new Error('the previous configuration changed')
  }))
})

t.test('decodes an encoded change to the same change', async (t) => {
  const named = fc.record({
    type: fc.constantFrom('voter', 'learner', 'remove', 'update'), node: fc.string({ minLength: 1, maxLength: 60, unit: 'grapheme' }),
  }).filter(({ node }) => Buffer.from(node).length <= 255) as fc.Arbitrary<MemberChange>
  const any = fc.record({
    transition: fc.constantFrom<ConfigurationChange['transition']>('auto', 'implicit', 'explicit'),
    changes: fc.array(named, { maxLength: 5 }),
  })
  await holds(t, fc.property(any, (whole) => {
    const found = decodeChange(encodeChange(whole))
    if (JSON.stringify(found) !== JSON.stringify(whole)) throw new Error(`${JSON.stringify(found)}`)
  }))
})

t.test('rejects invalid encoded changes', async (t) => {
  const almost = fc.tuple(fc.constantFrom<ConfigurationChange['transition']>('auto', 'implicit', 'explicit'),
    fc.array(memberChange, { maxLength: 3 }), fc.nat(), fc.nat({ max: 255 }), fc.boolean())
    .map(([transition, changes, at, value, cut]) => {
      const bytes = encodeChange({ transition, changes })
      if (bytes.length > 0) bytes[at % bytes.length] = value
      return cut ? bytes.subarray(0, at % (bytes.length + 1)) : bytes
    })
  const random = fc.uint8Array({ maxLength: 12 }).map((bytes) => Buffer.from(bytes))
  await holds(t, fc.property(fc.oneof(almost, random), (bytes) => {
    let found: ConfigurationChange
    try {
      found = decodeChange(bytes)
    } catch (error) {
      if (error instanceof RangeError) return
      throw error
    }
    if (!encodeChange(found).equals(bytes)) throw new Error(`${bytes.toString('hex')} decoded to ${JSON.stringify(found)}`)
  }), { numRuns: 3000 })
})

t.test('rejects a node id that is empty or longer than 255 bytes', async (t) => {
  for (const node of ['', 'x'.repeat(256)]) {
    t.throws(() => encodeChange({ transition: 'auto', changes: [{ type: 'voter', node }] }), RangeError)
  }
})
