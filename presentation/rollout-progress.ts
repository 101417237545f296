/* The progress of a running rollout, as the command line and the console show it. */
import { countText, numberText } from '../lib/amounts.ts'
import { readinessText } from '../model/consumer.ts'
import { instanceStates } from '../model/trial.ts'
import type { ProposalSummary, RolloutProgram } from './responses.ts'

export type RolloutInstance = RolloutProgram['instances'][number]

/** The state and the readiness of an instance in one word. Problems come first. */
export const instanceStatuses = [
  'rejected', 'ended', 'unready', 'blocked', 'starting', 'picked', 'trying', 'waiting', 'untried',
] as const

export type InstanceStatus = typeof instanceStatuses[number]

export type InstanceCounts = RolloutProgram['counts']

export type StatusCounts = Record<InstanceStatus, number>

/** The readiness counts only with the new values, so that no other problem looks like one of the rollout. */
export function statusOf ({ state, readiness }: RolloutInstance): InstanceStatus {
  const hasValues = state === 'picked' || state === 'trying'
  if (!hasValues || readiness === undefined || readiness.state === 'ready') return state
  return readiness.blocked ? 'blocked' : readiness.state
}

/** Returns the workloads that wait for the last write. Their size is unknown, so no count of instances has them. */
export function workloadsOf ({ instances }: RolloutProgram): RolloutInstance[] {
  return instances.filter(isWaitingWorkload)
}

/** Returns the listed instances that the counts have. */
export function countedInstancesOf ({ instances }: RolloutProgram): RolloutInstance[] {
  return instances.filter((each) => !isWaitingWorkload(each))
}

export function isWaitingWorkload ({ workload, state }: RolloutInstance): boolean {
  return workload === true && (state === 'waiting' || state === 'untried')
}

/** Describes one of `workloadsOf`. The text comes from a reader, so escape it. */
export function workloadText ({ readiness }: RolloutInstance): string {
  const plan = 'gets a rolling update after the last write'
  return readiness === undefined || readiness.state === 'ready' ? plan : `${plan}, and ${readinessText(readiness)}`
}

export function statusCountsOf (programs: readonly RolloutProgram[]): StatusCounts {
  const counts = { ...countsOf(programs), unready: 0, blocked: 0, starting: 0 }
  for (const instance of programs.flatMap(countedInstancesOf)) {
    counts[instance.state]--
    counts[statusOf(instance)]++
  }
  return counts
}

/** Returns what the status of an instance does not say. The text comes from a reader, so escape it. */
export function instanceNoteOf (instance: RolloutInstance): string | undefined {
  const { readiness, job } = instance
  if (readiness === undefined || readiness.state === 'ready') return job ? 'is a job' : undefined
  return statusOf(instance) === instance.state ? readinessText(readiness) : readiness.reason
}

export function programText ({ name, tenant }: Pick<RolloutProgram, 'name' | 'tenant'>): string {
  return `${name} in ${tenant}`
}

/** True between the end of the last stage and the last write. */
export function isInWaves ({ state, stages = [] }: ProposalSummary): boolean {
  return (state === 'running' || state === 'paused') && stages.every((stage) => stage.state === 'passed' || stage.state === 'skipped')
}

/** Describes the instances that still have the values after an abort, or before a second attempt. */
export function returningText (instances: number): string {
  return `waiting for ${countText(instances, 'instance')} to return to the earlier values`
}

export function countsOf (programs: readonly RolloutProgram[]): InstanceCounts {
  const sumOf = (state: keyof InstanceCounts): number => programs.reduce((sum, { counts }) => sum + counts[state], 0)
  const counts = Object.fromEntries(instanceStates.map((state) => [state, sumOf(state)])) as InstanceCounts
  for (const { state } of programs.flatMap(workloadsOf)) counts[state]--
  return counts
}

export function instanceCountOf (counts: InstanceCounts): number {
  return instanceStates.reduce((sum, state) => sum + counts[state], 0)
}

/** Returns a text such as `2 trying, 38 waiting`. */
export function countsText (counts: Partial<StatusCounts>): string {
  return instanceStatuses.filter((status) => counts[status]).map((status) => `${numberText(counts[status]!)} ${status}`).join(', ')
}

/** Returns a text such as `46 instances of 3 programs` or `2 workloads and 1 extra instance`. */
export function fleetText (programs: readonly RolloutProgram[]): string {
  const total = instanceCountOf(countsOf(programs))
  const workloads = programs.flatMap(workloadsOf).length
  if (workloads === 0) return `${countText(total, 'instance')} of ${countText(programs.length, 'program')}`
  const extra = programs.flatMap(countedInstancesOf).filter(({ spare }) => spare).length
  const parts = Object.entries({ instance: total - extra, workload: workloads, 'extra instance': extra })
    .filter(([, number]) => number > 0).map(([noun, number]) => countText(number, noun))
  return parts.join(', ').replace(/, (?!.*, )/, ' and ')
}

/** Returns the instances that have the values, such as `2 of 12 instances`, or undefined if none has. */
export function triedText (programs: readonly RolloutProgram[]): string | undefined {
  const counts = countsOf(programs)
  const tried = counts.picked + counts.trying + counts.rejected + counts.ended
  if (tried === 0) return undefined
  const extra = programs.flatMap(countedInstancesOf)
    .filter(({ spare, state }) => spare && state !== 'waiting' && state !== 'untried').length
  if (extra === tried) return countText(extra, 'extra instance')
  return `${numberText(tried)} of ${countText(instanceCountOf(counts), 'instance')}`
}

/** Puts the programs with failures first, so that a shortened list has them. */
export function failuresFirst (programs: readonly RolloutProgram[]): RolloutProgram[] {
  const failing = new Set(programs.filter(hasFailure))
  return [...failing, ...programs.filter((program) => !failing.has(program))]
}

function hasFailure (program: RolloutProgram): boolean {
  const { rejected, ended, unready, blocked } = statusCountsOf([program])
  return rejected + ended + unready + blocked > 0
}
