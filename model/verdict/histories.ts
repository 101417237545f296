/*
 * An instance survives the restart of its process, like a replica of a Deployment. Its time with
 * the values therefore does not start from zero. This file sorts processes into such instances.
 */
import * as estimate from './estimates.ts'
import { hasEnded, type EndedProcess, type Process } from './types.ts'

/** The processes of one instance, oldest first. Never empty. Only the last one can still run. */
export type History = Process[]

export interface Histories {
  histories: History[]
  /** The processes from before the write that have ended after their successor had started. */
  updated: Set<Process>
}

/** Replays the starts and ends of the processes of one program. */
export function historiesOf (processes: Process[], writtenAt: number): Histories {
  const histories: History[] = []
  const updated = new Set<Process>()
  const running = new Map<Process, History>()
  /** The instances without a running process. The last one has ended last. */
  const vacancies: History[] = []
  /** These have started in addition to the others, and may turn out to replace one of them. */
  const surges: Process[] = []
  /** These have followed a lost process with another name, and may rather belong to an update. */
  const newcomers: Process[] = []

  function isLostSinceWrite (process: Process | undefined): boolean {
    return process?.end?.how === 'lost' && process.end.at > writtenAt
  }

  function start (process: Process): void {
    const history = vacancies.pop() ?? []
    const previous = history.at(-1)
    const awaitedUntil = previous?.end?.awaitedUntil ?? -Infinity
    const isAdditional = awaitedUntil <= Math.min(writtenAt, process.startedAt)
    const hasOtherName = previous?.instance !== process.instance
    if (isAdditional && estimate.mayBeSurge(process, writtenAt)) surges.push(process)
    else if (isLostSinceWrite(previous) && hasOtherName) newcomers.push(process)

    if (previous === undefined) histories.push(history)
    history.push(process)
    running.set(process, history)
  }

  function end (process: EndedProcess, at: number): void {
    const history = running.get(process)!
    running.delete(process)
    const successor = at > writtenAt ? takeSuccessor(process) : undefined
    if (successor === undefined) return void vacancies.push(history)

    const formerHistory = running.get(successor)!
    formerHistory.pop()
    if (isLostSinceWrite(formerHistory.at(-1))) vacancies.push(formerHistory)
    history.push(successor)
    running.set(successor, history)
    // Without this condition, one additional process would hide the crash loops of all others.
    if (process.startedAt <= writtenAt) updated.add(process)
  }

  /** Returns a running process that was started to replace this one. */
  function takeSuccessor (ended: EndedProcess): Process | undefined {
    const surge = newestRunning(surges)
    if (surge !== undefined && estimate.isSurgeFor(surge, ended, writtenAt)) return surges.pop()
    const newcomer = newestRunning(newcomers)
    if (newcomer !== undefined && estimate.isUpdateOf(newcomer, ended)) return newcomers.pop()
    return undefined
  }

  /** Also removes the newer processes, which have ended. */
  function newestRunning (candidates: Process[]): Process | undefined {
    candidates.length = candidates.findLastIndex((process) => running.has(process)) + 1
    return candidates.at(-1)
  }

  for (const event of eventsOf(processes)) {
    if (event.type === 'start') start(event.process)
    else end(event.process, event.at)
  }
  return { histories: histories.filter((history) => history.length > 0), updated }
}

type ProcessEvent =
  | { type: 'start', at: number, process: Process }
  | { type: 'end', at: number, process: EndedProcess }

function eventsOf (processes: Process[]): ProcessEvent[] {
  const events: ProcessEvent[] = []
  for (const process of processes) {
    events.push({ type: 'start', at: process.startedAt, process })
    if (!hasEnded(process)) continue
    events.push({ type: 'end', at: Math.max(process.end.at, process.startedAt), process })
  }
  return events.sort((a, b) => a.at - b.at)
}
