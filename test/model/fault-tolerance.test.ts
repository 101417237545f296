import { test } from 'tap'
import { faultToleranceOf, type CheckedMember } from '../../model/fault-tolerance.ts'

type Member = Omit<CheckedMember, 'id'>

const up: Member = { role: 'voter', state: 'voter', health: { checks: { raft: 'ok', disk: 'ok', voters: 'unreachable' } } }
const down: Member = { ...up, health: null }
const failing = (check: string): Member => ({ ...up, health: { checks: { [check]: 'a reason' } } })

/** The first member is the leader. */
const cases: [string, Member[], number | null][] = [
  ['a single node', [up], 0],
  ['three voters', [up, up, up], 1],
  ['four voters', [up, up, up, up], 1],
  ['five voters', [up, up, up, up, up], 2],
  ['three voters and a lost one', [up, up, up, down], 0],
  ['a voter whose storage has failed', [up, up, failing('raft')], 0],
  ['a voter with a full disk', [up, up, failing('disk')], 0],
  ['members without a vote', [up, up, { ...up, state: 'catching up' }, { ...up, role: 'replica', state: 'replica' }], 0],
  ['a lost voter that is leaving', [up, up, up, { ...down, state: 'leaving' }], 0],
  ['a lost replica that is leaving', [up, up, up, { ...down, role: 'replica', state: 'leaving' }], 1],
  ['one of four voters that is leaving', [up, up, up, { ...up, state: 'leaving' }], 1],
  ['one of three voters that is leaving', [up, up, { ...up, state: 'leaving' }], 0],
  ['one of three voters that becomes a replica', [up, up, { ...up, role: 'replica' }], 0],
  ['a working voter that leaves a lost one behind', [up, down, { ...up, state: 'leaving' }], 0],
  ['a leader without a majority', [up, down, down], null],
  ['a leader that does not respond', [down, up, up], null],
]

test('subtracts the majority from the working voters', async (t) => {
  for (const [name, members, expected] of cases) {
    t.equal(faultToleranceOf('0', members.map((member, index) => ({ id: String(index), ...member }))), expected, name)
  }
  t.equal(faultToleranceOf(null, [{ id: '0', ...up }]), null, 'no leader')
})
