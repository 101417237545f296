/* The progress of a running rollout, as the command line and the console show it. */
import { countText, numberText } from '../lib/amounts.ts'
import { instanceStates, type InstanceState } from '../model/trial.ts'
import type { ProposalSummary, RolloutProgram } from './responses.ts'

export type InstanceCounts = Record<InstanceState, number>

export function programText ({ name, tenant }: Pick<RolloutProgram, 'name' | 'tenant'>): string {
  return `${name} in ${tenant}`
}

/** True between the end of the last stage and the last write. */
export function isInWaves ({ state, stages = [] }: ProposalSummary): boolean {
  return (state === 'running' || state === 'paused') && stages.every((stage) => stage.state === 'passed' || stage.state === 'skipped')
}

export function countsOf (programs: readonly RolloutProgram[]): InstanceCounts {
  const sumOf = (state: InstanceState): number => programs.reduce((sum, { counts }) => sum + counts[state], 0)
  return Object.fromEntries(instanceStates.map((state) => [state, sumOf(state)])) as InstanceCounts
}

export function instanceCountOf (counts: InstanceCounts): number {
  return instanceStates.reduce((sum, state) => sum + counts[state], 0)
}

/** Returns a text such as `2 trying, 38 waiting`. */
export function countsText (counts: InstanceCounts): string {
  return instanceStates.filter((state) => counts[state] > 0).map((state) => `${numberText(counts[state])} ${state}`).join(', ')
}

/** Returns a text such as `46 instances of 3 programs`. */
export function fleetText (programs: readonly RolloutProgram[]): string {
  return `${countText(instanceCountOf(countsOf(programs)), 'instance')} of ${countText(programs.length, 'program')}`
}

/** Puts the programs with failures first, so that a shortened list has them. */
export function failuresFirst (programs: readonly RolloutProgram[]): RolloutProgram[] {
  const rankOf = ({ counts }: RolloutProgram): number => counts.rejected + counts.ended > 0 ? 0 : 1
  return programs.toSorted((a, b) => rankOf(a) - rankOf(b))
}
