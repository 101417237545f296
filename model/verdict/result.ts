/* Fills in the fields of a verdict whose cause is decided. */
import type { Program } from './programs.ts'
import { counted, inState, type State, type Status } from './states.ts'
import { findingsOf, summaryOf } from './texts.ts'
import {
  badCauses, baselinesMax, type Baseline, type Facts, type Process, type Verdict, type VerdictCause,
} from './types.ts'

/** The reason why a verdict is not good. */
export interface Objection {
  cause: VerdictCause
  suspects: Status[]
}

const endedStates: State[] = [
  'stopped', 'recycling', 'reconnecting', 'absent', 'lost', 'unreachable', 'crash-loop',
]

export function verdictOf (
  objection: Objection | null, programs: Program[], facts: Facts
): Verdict {
  const all = programs.flatMap(({ statuses }) => statuses)
  return {
    ...resultOf(objection),
    summary: summaryOf(all),
    running: inState(all, 'ready').length,
    expected: counted(all).length,
    suspects: findingsOf(objection?.suspects ?? []),
    ended: findingsOf(inState(all, ...endedStates)),
    ignored: findingsOf([...inState(all, 'unwell', 'gone'), ...displacedOf(facts, all)]),
    gaps: facts.gaps,
    isReturning: facts.isReturning === true || all.some(returnsAfterOutage),
    keepsWrite: objection !== null && keepsWrite(objection, programs, all),
    habits: baselinesOf(programs),
  }
}

function resultOf (objection: Objection | null): Pick<Verdict, 'result' | 'cause'> {
  if (objection === null) return { result: 'good' }
  const { cause } = objection
  return { result: badCauses.some((each) => each === cause) ? 'bad' : 'unknown', cause }
}

/** Returns the missing processes that others have replaced. They may run behind a partition. */
function displacedOf ({ processes }: Facts, all: Status[]): Status[] {
  const missing = processes.filter(({ end, isJob }) => end?.how === 'missing' && !isJob)
  if (missing.length === 0) return []
  const nameOf = ({ program, instance }: Process): string => JSON.stringify([program, instance])
  const judged = new Set(all.map(({ process }) => nameOf(process)))
  return missing
    .filter((process) => !judged.has(nameOf(process)))
    .map((process) => ({ state: 'unreachable', process, wasUnwell: false }))
}

function returnsAfterOutage ({ state, process: { end } }: Status): boolean {
  if (state !== 'reconnecting' || end === undefined) return false
  const haveOthersReturned = end.quietSince > end.at
  return end.how === 'missing' || haveOthersReturned
}

/** Returns true if an undo would restore values that are known to be bad, or would not help. */
function keepsWrite ({ cause, suspects }: Objection, programs: Program[], all: Status[]): boolean {
  if (cause === 'replaced' || repairsMore(programs, suspects)) return true
  if (suspects.length > 0) {
    return suspects.every(({ state, wasUnwell }) => wasUnwell || state === 'unwell')
  }
  // The programs were down before the write, and have not returned yet.
  return all.length > 0 && all.every(({ state, wasUnwell }) => wasUnwell || state === 'gone')
}

/** Returns true if the write has repaired at least as many instances as it may harm. */
function repairsMore (programs: Program[], suspects: Status[]): boolean {
  const victims = new Set(suspects.filter(({ wasUnwell }) => !wasUnwell))
  let repairedCount = 0
  let harmedCount = 0
  for (const { statuses, repaired } of programs) {
    if (repaired > 0) repairedCount += repaired
    else if (statuses.some((each) => victims.has(each))) harmedCount += counted(statuses).length
  }
  return repairedCount > 0 && repairedCount >= harmedCount
}

/** At the limit, a program that had no ends and no failures loses its baseline first. */
function baselinesOf (programs: Program[]): Baseline[] {
  const baselines = programs.flatMap(({ baseline }) => baseline ?? [])
  const isQuiet = ({ lifeMs, unwell }: Baseline): boolean => lifeMs === undefined && unwell === 0
  return baselines.sort((a, b) => Number(isQuiet(a)) - Number(isQuiet(b))).slice(0, baselinesMax)
}
