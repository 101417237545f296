import t from 'tap'
import { emptyConfiguration, enterJoint, exitJoint } from '../../../plugins/raft/core/configuration.ts'
import type { Configuration } from '../../../plugins/raft/core/index.ts'
import { effectiveMember } from '../../../plugins/raft/membership/effective-member.ts'
import { appliedConfiguration } from '../../../plugins/raft/runtime/configuration-row.ts'
import type { NodeRecord } from '../../../storage/database/database.ts'

const [a, b, c] = ['a'.repeat(16), 'b'.repeat(16), 'c'.repeat(16)]
const before = { ...emptyConfiguration, voters: [a], learners: [b, c] }
const joint = enterJoint(before, [{ type: 'voter', node: b }, { type: 'voter', node: c }], true)

function stateOf (id: string, configuration: Configuration, stored: Partial<NodeRecord> = {}) {
  const nodes = new Map([[id, { id, role: 'voter', state: 'voter', ...stored } as NodeRecord]])
  return effectiveMember({ nodes, configuration: appliedConfiguration(configuration) }, id)?.state
}

t.test('counts a new voter only after the end of a joint configuration', async (t) => {
  t.strictSame(joint.voters.map((id) => stateOf(id, joint)), ['voter', 'catching up', 'catching up'])
  t.strictSame(joint.voters.map((id) => stateOf(id, exitJoint(joint))), ['voter', 'voter', 'voter'])
})

t.test('keeps the state of a new voter whose promotion is taken back', async (t) => {
  t.equal(stateOf(b, joint, { role: 'replica' }), 'voter')
  t.equal(stateOf(b, joint, { state: 'leaving' }), 'leaving')
})
