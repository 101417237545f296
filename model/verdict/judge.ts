import { partiesOf } from './parties.ts'
import { examine, examineJob, type Program, type Standing, type State } from './program.ts'
import { findingsOf, summaryOf } from './texts.ts'
import {
  badCauses, habitsMax, type Facts, type Habit, type Process, type Rules, type Verdict, type VerdictCause,
} from './types.ts'

const uncounted: State[] = ['left', 'unwell', 'gone']

interface Objection {
  cause: VerdictCause
  suspects: Standing[]
}

/**
 * Decides whether the consumers of a write run well with its values. `--wait`, rollouts and the console show this
 * result. docs/operating/delivery.md has the rules.
 */
export function judge (facts: Facts, rules: Rules): Verdict {
  const programs = partiesOf(facts.processes, facts.writtenAt)
    .map((party) => party[0]!.isJob ? examineJob(party, facts) : examine(party, facts, rules))
  const all = programs.flatMap(({ standings }) => standings)
  const objection = findHarm(programs, facts, rules) ?? findDoubtOrReplacement(programs, facts, rules)
  const { cause, suspects = [] } = objection ?? {}
  const isBad = badCauses.some((each) => each === cause)
  const ended = inState(all, 'left', 'pausing', 'awaited', 'absent', 'lost', 'missing', 'loops')
  const isReturning = ({ process: { end } }: Standing): boolean => end!.how === 'missing' || end!.quietSince > end!.at
  const weightOf = ({ lifeMs, unwell }: Habit): number => Number(lifeMs !== undefined || unwell > 0)
  return {
    result: cause === undefined ? 'good' : isBad ? 'bad' : 'unknown',
    ...cause !== undefined && { cause },
    summary: summaryOf(all),
    running: inState(all, 'runs').length,
    expected: counted(all).length,
    suspects: findingsOf(suspects),
    ended: findingsOf(ended),
    ignored: findingsOf([...inState(all, 'unwell', 'gone'), ...displacedOf(facts, all)]),
    gaps: facts.gaps,
    isReturning: facts.isReturning === true || inState(all, 'awaited').some(isReturning),
    keepsWrite: objection !== null && keepsWrite(programs, objection),
    habits: programs.flatMap(({ habit }) => habit ?? []).sort((a, b) => weightOf(b) - weightOf(a)).slice(0, habitsMax),
  }
}

/** Returns the missing processes whose places other instances have taken. They can still run behind a partition. */
function displacedOf ({ processes }: Facts, standings: Standing[]): Standing[] {
  const missing = processes.filter(({ end, isJob }) => end?.how === 'missing' && !isJob)
  if (missing.length === 0) return []
  const nameOf = ({ program, instance }: Process): string => JSON.stringify([program, instance])
  const judged = new Set(standings.map(({ process }) => nameOf(process)))
  return missing.filter((process) => !judged.has(nameOf(process)))
    .map((process) => ({ state: 'missing', process, wasUnwell: false }))
}

function findHarm (programs: Program[], { gaps }: Facts, rules: Rules): Objection | null {
  const rejecting = inState(programs.flatMap(({ standings }) => standings), 'rejects')
  if (rejecting.length > 0) {
    return { cause: rejecting.every(({ process }) => process.end?.how === 'failed') ? 'failed' : 'rejected', suspects: rejecting }
  }
  // A process that seems lost may have moved to a node about which nothing is known.
  const harmful: State[] = gaps.length > 0 ? ['unready', 'loops'] : ['unready', 'loops', 'lost']
  const harmed = beyondTolerance(programs, rules, ({ state }) => harmful.includes(state))
  if (harmed.length === 0) return null
  if (inState(harmed, 'unready').length > 0) return { cause: 'unready', suspects: harmed }
  const hasCrashed = ({ state, process }: Standing): boolean => state === 'loops' || process.end!.reason !== undefined
  if (harmed.some(hasCrashed)) return { cause: 'restarts', suspects: harmed }
  return { cause: harmed.every(({ process }) => process.end!.how === 'left') ? 'vanished' : 'lost', suspects: harmed }
}

/** One tenant can override a value while the others still depend on the verdict. */
function findDoubtOrReplacement (programs: Program[], facts: Facts, rules: Rules): Objection | null {
  const replaced = inState(programs.flatMap(({ standings }) => standings), 'replaced')
  if (replaced.length === 0) return findDoubt(programs, facts, rules)
  const rest = programs.map((each) => ({ ...each, standings: each.standings.filter(({ state }) => state !== 'replaced') }))
  const hasRest = rest.some(({ standings }) => counted(standings).length > 0)
  return (hasRest ? findDoubt(rest, facts, { ...rules, consumersMin: 0 }) : null) ?? { cause: 'replaced', suspects: replaced }
}

function findDoubt (programs: Program[], { gaps }: Facts, rules: Rules): Objection | null {
  const all = programs.flatMap(({ standings }) => standings)
  const inDoubt = counted(all).filter(({ process, wasUnwell }) => process.values === 'doubt' && !wasUnwell)
  if (inDoubt.length > 0) return { cause: 'doubt', suspects: inDoubt }

  const tried = programs.filter(({ habit }) => habit !== undefined)
  const short = beyondTolerance(tried, rules, ({ state }) => state !== 'runs' && state !== 'pausing')
  const unconfirmed = inState(all, 'late', 'unready', 'awaited')
    .filter(({ state, process }) => state === 'late' || process.values !== 'applied')
  const suspects = [...new Set([...unconfirmed, ...short])]
  const isMissing = ({ process }: Standing): boolean => process.end?.how === 'missing'
  if (gaps.length > 0 || suspects.some(isMissing)) return { cause: 'incomplete', suspects }
  const present = suspects.filter(({ process }) => process.end === undefined)
  const isStarting = ({ process: { probe } }: Standing): boolean => probe?.state === 'starting' && !probe.blocked
  if (!present.every(isStarting)) return { cause: 'late', suspects }
  if (suspects.length > 0) return { cause: present.length > 0 ? 'starting' : 'absent', suspects }

  const running = inState(all, 'runs')
  const { consumersMin = 0, bakeMs, watchedMs } = rules
  // If there was a program, its absence is no success.
  const others = inState(all, 'left', 'unwell', 'starting', 'unready')
  const occupied = inState(all, 'runs', 'pausing')
  if (occupied.length === 0 && others.length > 0) return { cause: 'ended', suspects: others }
  if (running.length < consumersMin) return { cause: 'too-few', suspects: [] }

  const unproven = beyondTolerance(tried, rules, ({ isProven }) => !isProven)
  const proven = running.filter(({ isProven }) => isProven)
  const hasProof = proven.length >= Math.max(consumersMin, Math.min(1, occupied.length))
  if (watchedMs >= bakeMs && unproven.length === 0 && hasProof) return null
  return { cause: 'baking', suspects: watchedMs < bakeMs ? [] : running.filter(({ isProven }) => !isProven) }
}

/**
 * Returns the places with a fault in each program that has it in more than a quarter, in two of three, or in a
 * workload, which stands for many instances.
 */
function beyondTolerance (programs: Program[], { isStrict }: Rules, hasFault: (each: Standing) => boolean): Standing[] {
  return programs.flatMap(({ standings }) => {
    const places = counted(standings)
    const faulty = places.filter(hasFault)
    const tolerated = isStrict === true ? 0 : Math.floor(places.length === 3 ? 1 : places.length / 4)
    return faulty.length > tolerated || faulty.some(({ process }) => process.isWorkload) ? faulty : []
  })
}

function keepsWrite (programs: Program[], { cause, suspects }: Objection): boolean {
  const well = new Set(suspects.filter(({ wasUnwell }) => !wasUnwell))
  const harmed = programs.filter(({ standings }) => standings.some((each) => well.has(each)))
    .reduce((sum, { standings, repaired }) => sum + (repaired > 0 ? 0 : counted(standings).length), 0)
  const repaired = programs.reduce((sum, program) => sum + program.repaired, 0)
  if (cause === 'replaced' || (repaired > 0 && repaired >= harmed)) return true
  if (suspects.length > 0) return suspects.every(({ state, wasUnwell }) => wasUnwell || state === 'unwell')
  // The programs were down before the write, and have not returned yet.
  const all = programs.flatMap(({ standings }) => standings)
  return all.length > 0 && all.every(({ state, wasUnwell }) => wasUnwell || state === 'gone')
}

function counted (standings: Standing[]): Standing[] {
  return standings.filter(({ state }) => !uncounted.includes(state))
}

function inState (standings: Standing[], ...states: State[]): Standing[] {
  return standings.filter(({ state }) => states.includes(state))
}
