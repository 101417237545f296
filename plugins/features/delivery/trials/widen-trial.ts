import { numberText } from '../../../../lib/amounts.ts'
import { nextWave, type Goal, type Size } from '../../../../model/rollout/waves.ts'
import type { PlannedWave } from '../../../../model/rollout/facts.ts'
import { trialLimits, type Trial } from '../../../../model/trial.ts'
import { canHaveOutlier } from './outliers.ts'
import { countSpares, type ReachedProgram } from './programs.ts'
import { isAbandoned } from './succession.ts'
import type { TrialView } from './trial-view.ts'

export type Widening =
  | { type: 'reached' }
  /** The goal is not reached, but the trial cannot grow. */
  | { type: 'limit', reason: string }
  | { type: 'wave', wave: PlannedWave, trial: Trial }

export interface WideningScope {
  cheap: ReadonlySet<ReachedProgram>
  /** The default is all programs. */
  included?: ReadonlySet<ReachedProgram>
  /** See `nextWave`. */
  hasPassed?: boolean
}

/** Plans the next wave towards a goal. `Budget` can still make it smaller. */
export function widenTrial (view: TrialView, goal: Goal, scope: WideningScope): Widening {
  // Among equal programs, the one with the oldest process is the most likely to stay for a stage.
  const ordered = view.programs.toSorted((a, b) => startOf(a) - startOf(b))
  // A wave drops the abandoned places, so they do not count towards the goal.
  const programs = ordered.map((program) => {
    const places = program.places.filter((place) => !isAbandoned(place, view.now))
    return { ...program, places }
  })
  const sizesNow = (): Size[] => programs.map(({ places }, at) => {
    const program = ordered[at]!
    const isCheap = scope.cheap.has(program)
    if (scope.included?.has(program) === false) return { size: 0, picked: 0, isCheap }
    const { free } = programs[at]!
    const spares = countSpares([...places.map(({ unit }) => unit), ...free])
    const size = places.length + free.length
    return { size, picked: places.length, spares, isCheap, canHaveOutlier: canHaveOutlier(program) }
  })
  const wave = nextWave(sizesNow(), goal, scope.hasPassed)
  if (wave === null) return { type: 'reached' }

  const { waves = 0, places: storedPlaces = {} } = view.trial ?? {}
  let room = trialLimits.places - Object.values(storedPlaces).flat().length
  if (room <= 0) return limitOf(`${numberText(trialLimits.places)} instances`)
  if (waves >= trialLimits.waves) return limitOf(`${trialLimits.waves} waves`)

  for (const [at, program] of programs.entries()) {
    const added = program.free.slice(0, Math.min(room, wave.counts[at]!))
    for (const unit of added) program.places.push({ picks: [unit.pick], unit })
    program.free = program.free.slice(added.length)
    room -= added.length
  }
  const reachesAll = goal === 'rest' && nextWave(sizesNow(), goal) === null
  const trial = { ...view.trialWith(programs), waves: waves + 1 }
  const { counts, ...pace } = wave
  return { type: 'wave', wave: { ...pace, reachesAll }, trial }
}

function startOf ({ free }: ReachedProgram): number {
  return free[0]?.head.startedAt ?? Number.MAX_SAFE_INTEGER
}

function limitOf (limit: string): Widening {
  const reason = `the trial has reached its limit of ${limit}, ` +
    'so the other instances get the values together, with the last write'
  return { type: 'limit', reason }
}
