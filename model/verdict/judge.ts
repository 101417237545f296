/*
 * Decides whether the instances run well with a write. `--wait`, rollouts and the console show this
 * result. states.ts gives each instance a state, and estimates.ts guesses the facts that instances
 * do not report. This file applies the table in docs/internals/verdict.md to the states.
 */
import { programsOf, type Program } from './programs.ts'
import { verdictOf, type Objection } from './result.ts'
import { counted, inState, type State, type Status } from './states.ts'
import type { Facts, Rules, Verdict } from './types.ts'

interface Evidence {
  programs: Program[]
  /** The instances of all these programs. */
  all: Status[]
  /** The list may lack instances, for example because a node is down. */
  hasGaps: boolean
  rules: Rules
}

/** A row of the table. Returns null if it does not apply. */
type Row = (evidence: Evidence) => Objection | null

const badRows: Row[] = [oneRejects, tooManyFail]
const unknownRows: Row[] = [blameIsUnclear, someLackResults, noneWorks, tooFewAreReady, stillBaking]

/** The first row that applies decides. If none applies, the verdict is good. */
export function judge (facts: Facts, rules: Rules): Verdict {
  const programs = programsOf(facts, rules)
  const evidence = evidenceOf(programs, facts.gaps.length > 0, rules)
  const objection = firstOf(badRows, evidence) ??
    someAreReplaced(evidence) ??
    firstOf(unknownRows, evidence)
  return verdictOf(objection, programs, facts)
}

function oneRejects ({ all }: Evidence): Objection | null {
  const suspects = inState(all, 'rejecting')
  if (suspects.length === 0) return null
  const haveAllEnded = suspects.every(({ process }) => process.end?.how === 'failed')
  return { cause: haveAllEnded ? 'failed' : 'rejected', suspects }
}

function tooManyFail ({ programs, hasGaps, rules }: Evidence): Objection | null {
  // An instance that seems lost may have moved to a node about which nothing is known.
  const failures: State[] = hasGaps ? ['unready', 'crash-loop'] : ['unready', 'crash-loop', 'lost']
  const suspects = beyondTolerance(programs, rules, ({ state }) => failures.includes(state))
  if (suspects.length === 0) return null

  if (inState(suspects, 'unready').length > 0) return { cause: 'unready', suspects }
  const hasCrashed = ({ state, process }: Status): boolean => (
    state === 'crash-loop' || process.end?.reason !== undefined)
  if (suspects.some(hasCrashed)) return { cause: 'restarts', suspects }
  const haveAllSaidGoodbye = suspects.every(({ process }) => process.end?.how === 'left')
  return { cause: haveAllSaidGoodbye ? 'vanished' : 'lost', suspects }
}

/**
 * The cause `replaced` ends the wait, but a later write may reach only some instances. The others
 * must therefore pass the remaining rows first.
 */
function someAreReplaced ({ programs, all, hasGaps, rules }: Evidence): Objection | null {
  const suspects = inState(all, 'replaced')
  if (suspects.length === 0) return null
  const withoutReplaced = programs.map((program) => (
    { ...program, statuses: program.statuses.filter(({ state }) => state !== 'replaced') }))
  const others = evidenceOf(withoutReplaced, hasGaps, { ...rules, consumersMin: 0 })
  const objection = counted(others.all).length > 0 ? firstOf(unknownRows, others) : null
  return objection ?? { cause: 'replaced', suspects }
}

/** An instance has got this and another write at once, and rejects the result. */
function blameIsUnclear ({ all }: Evidence): Objection | null {
  const suspects = counted(all).filter((each) => each.process.values === 'doubt' && !each.wasUnwell)
  return suspects.length > 0 ? { cause: 'doubt', suspects } : null
}

function someLackResults ({ programs, all, hasGaps, rules }: Evidence): Objection | null {
  // The tolerance does not cover an instance that can still reject the values.
  const unconfirmed = all.filter(owesConfirmation)
  const notWorking = beyondTolerance(programs.filter(ranAtWrite), rules, (each) => !works(each))
  const suspects = [...new Set([...unconfirmed, ...notWorking])]

  const isCutOff = ({ process }: Status): boolean => process.end?.how === 'missing'
  if (hasGaps || suspects.some(isCutOff)) return { cause: 'incomplete', suspects }
  if (suspects.length === 0) return null
  const running = suspects.filter(({ process }) => process.end === undefined)
  if (running.length === 0) return { cause: 'absent', suspects }
  return { cause: running.every(reportsStart) ? 'starting' : 'late', suspects }
}

/** A write that reaches no instance is good. Otherwise, at least one must work with it. */
function noneWorks ({ all }: Evidence): Objection | null {
  if (all.some(works)) return null
  const suspects = inState(all, 'stopped', 'unwell', 'starting', 'unready')
  return suspects.length > 0 ? { cause: 'ended', suspects } : null
}

function tooFewAreReady ({ all, rules: { consumersMin = 0 } }: Evidence): Objection | null {
  return inState(all, 'ready').length < consumersMin ? { cause: 'too-few', suspects: [] } : null
}

function stillBaking ({ programs, all, rules }: Evidence): Objection | null {
  const { consumersMin = 0, bakeMs, watchedMs } = rules
  if (watchedMs < bakeMs) return { cause: 'baking', suspects: [] }

  const ready = inState(all, 'ready')
  const neededCount = Math.max(consumersMin, all.some(works) ? 1 : 0)
  const hasEnough = ready.filter(({ hasBaked }) => hasBaked).length >= neededCount
  // Failed instances have not baked either, so both kinds share one tolerance.
  const unbaked = beyondTolerance(programs.filter(ranAtWrite), rules, ({ hasBaked }) => !hasBaked)
  if (hasEnough && unbaked.length === 0) return null
  return { cause: 'baking', suspects: ready.filter(({ hasBaked }) => !hasBaked) }
}

/** Returns the faulty instances of each program that has more of them than it tolerates. */
function beyondTolerance (
  programs: Program[], rules: Rules, isFaulty: (status: Status) => boolean
): Status[] {
  return programs.flatMap(({ statuses }) => {
    const instances = counted(statuses)
    const faulty = instances.filter(isFaulty)
    // A workload stands for many pods.
    const hasWorkload = faulty.some(({ process }) => process.isWorkload)
    return hasWorkload || faulty.length > toleranceOf(instances.length, rules) ? faulty : []
  })
}

function toleranceOf (instances: number, { isStrict }: Rules): number {
  if (isStrict) return 0
  return instances === 3 ? 1 : Math.floor(instances / 4)
}

function works ({ state }: Status): boolean {
  return state === 'ready' || state === 'recycling'
}

function owesConfirmation ({ state, process }: Status): boolean {
  if (state === 'late') return true
  return (state === 'unready' || state === 'reconnecting') && process.values !== 'applied'
}

function reportsStart ({ process: { probe } }: Status): boolean {
  return probe?.state === 'starting' && !probe.blocked
}

function ranAtWrite ({ baseline }: Program): boolean {
  return baseline !== undefined
}

function evidenceOf (programs: Program[], hasGaps: boolean, rules: Rules): Evidence {
  return { programs, all: programs.flatMap(({ statuses }) => statuses), hasGaps, rules }
}

function firstOf (rows: Row[], evidence: Evidence): Objection | null {
  for (const row of rows) {
    const objection = row(evidence)
    if (objection !== null) return objection
  }
  return null
}
