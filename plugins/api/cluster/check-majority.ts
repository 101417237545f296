import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import type { member } from './schemas.ts'

type Member = Pick<Static<typeof member>, 'id' | 'name' | 'role' | 'state' | 'reachable'>

/**
 * Checks that a majority of the other voters is reachable, before a member loses its vote. The
 * cluster could commit such a change, but then nothing else, not even the way back.
 *
 * @throws Problem MAJORITY_AT_RISK
 */
export function checkMajority (members: readonly Member[], id: string): void {
  const voters = members.filter(({ role, state }) => role === 'voter' && state === 'voter')
  const others = voters.filter((voter) => voter.id !== id)
  const isNeeded = voters.some((voter) => voter.id === id && voter.reachable)
  const unreachable = others.filter(({ reachable }) => !reachable)
  if (!isNeeded || unreachable.length === 0 || unreachable.length < others.length / 2) return
  throw new Problem('MAJORITY_AT_RISK', { id, unreachable: unreachable.map((voter) => voter.id) })
}
