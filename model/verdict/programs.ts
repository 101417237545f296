/* Sorts processes into programs and instances, adds the estimates, and collects the states. */
import { groupBy } from '../../lib/group-by.ts'
import * as estimate from './estimates.ts'
import { historiesOf, type History } from './histories.ts'
import {
  inState, isStable, stateOfAbsent, statusOf, statusOfJob, type Context, type Instance, type Status,
} from './states.ts'
import { hasEnded, type Baseline, type Facts, type Process, type Rules } from './types.ts'

export interface Program {
  /** One for each instance that says something about the write. */
  statuses: Status[]
  /** The number of instances that the write seems to repair. */
  repaired: number
  /** Absent for a job, and for a program that did not run at the time of the write. */
  baseline?: Baseline
}

export function programsOf (facts: Facts, rules: Rules): Program[] {
  return groupByProgram(facts.processes, facts.writtenAt).map((processes) => {
    if (!processes[0]!.isJob) return examineProgram(processes, facts, rules)
    const status = statusOfJob(processes, facts)
    return { statuses: status === null ? [] : [status], repaired: 0 }
  })
}

/** Returns the groups that the verdict judges separately. A job can have the name of a service. */
export function groupByProgram<Each extends Process> (
  processes: Each[], writtenAt: number
): Each[][] {
  const programs = groupBy(processes, ({ program, isJob }) => isJob ? `job ${program}` : program)
  return [...programs.values()].flatMap((program) => groupByOwner(program, writtenAt))
}

/** Each owner counts separately, so a reader that invents instances cannot outvote real ones. */
function groupByOwner<Each extends Process> (processes: Each[], writtenAt: number): Each[][] {
  const byOwner = [...groupBy(processes, ({ owner }) => owner).values()]
  if (byOwner.length === 1) return byOwner

  const isHost = (owned: Each[]): boolean => estimate.isSingleHost(owned, writtenAt)
  const groups = byOwner.filter((owned) => !isHost(owned))
  const ofHosts = byOwner.filter(isHost).flat()
  if (ofHosts.length > 0) groups.push(ofHosts)

  const isNew = ({ startedAt, end }: Each): boolean => end === undefined && startedAt > writtenAt
  const deployed = groups.find((group) => group.some(isNew))
  if (deployed === undefined) return groups
  const isRetired = (group: Each[]): boolean => estimate.isRetiredOwner(group, writtenAt)
  const merged = deployed.concat(groups.filter(isRetired).flat())
  const remaining = groups.filter((group) => !isRetired(group))
  return remaining.map((group) => group === deployed ? merged : group)
}

/** @param group one of `groupByProgram`, or a part of it */
export function examineProgram (group: Process[], facts: Facts, rules: Rules): Program {
  const { writtenAt } = facts
  const processes = withoutOutdatedCrashes(group)
  const { program } = processes[0]!
  const { histories, updated } = historiesOf(processes, writtenAt)
  const earlier = rules.habits?.find((baseline) => baseline.program === program)
  const usualEnd = earlier ?? estimate.usualEndOfProgram(histories, writtenAt)
  const ranAtWrite = earlier !== undefined ||
    processes.some((process) => estimate.ranAtWrite(process, writtenAt))
  const past = { ranAtWrite, usualEnd, updated }
  const instances = histories.map((history) => instanceOf(history, past, writtenAt))

  const hasConfirmation = processes.some((each) => !hasEnded(each) && each.values === 'applied')
  const context = { facts, rules, ranAtWrite, hasConfirmation }
  const statuses = instances.flatMap((instance) => statusOf(instance, context) ?? [])
  const unwell = statuses.filter(({ wasUnwell }) => wasUnwell).length
  markVanished(statuses, histories, past, facts)

  const repaired = isRepaired(instances, statuses, context) ? unwell : 0
  if (!ranAtWrite) return { statuses, repaired }
  return { statuses, repaired, baseline: earlier ?? { program, ...usualEnd, unwell } }
}

/** Crashes with values that have been taken back do not excuse the next ones. */
function withoutOutdatedCrashes (processes: Process[]): Process[] {
  const relevant = processes.filter((process) => !(process.isOutdated && estimate.isCrash(process)))
  return relevant.length > 0 ? relevant : processes
}

function instanceOf (history: History, past: estimate.ProgramPast, writtenAt: number): Instance {
  const atWrite = history.findLast(({ startedAt }) => startedAt <= writtenAt)
  const wasUnwell = atWrite !== undefined &&
    (atWrite.wasUnwell || estimate.wasInCrashLoop(history, atWrite, writtenAt))
  const unusualEnds = estimate.unusualEndsOf(history, past, writtenAt)
  const probationMs = estimate.probationMs(unusualEnds, writtenAt)
  return { history, last: history.at(-1)!, wasUnwell, unusualEnds, probationMs }
}

/** If a whole program has left without a request, its instances can be lost instead of stopped. */
function markVanished (
  statuses: Status[], histories: History[], past: estimate.ProgramPast, facts: Facts
): void {
  const haveAllEnded = inState(statuses, 'stopped', 'gone').length === statuses.length
  if (!haveAllEnded) return
  const left = inState(statuses, 'stopped').filter(({ process }) => process.end?.by !== 'request')
  const processes = left.map(({ process }) => process)
  if (!estimate.hasVanished(processes, histories, past, facts.writtenAt)) return
  for (const status of left) {
    if (hasEnded(status.process)) status.state = stateOfAbsent(status.process, facts)
  }
}

/** Returns true if most instances were unwell, and one of them works since the write. */
function isRepaired (instances: Instance[], statuses: Status[], context: Context): boolean {
  const unwell = statuses.filter(({ wasUnwell }) => wasUnwell)
  const well = statuses.filter(({ state, wasUnwell }) => !wasUnwell && state !== 'gone')
  if (unwell.length <= well.length) return false
  return instances.some((instance) => instance.wasUnwell && isStable(instance, context))
}
