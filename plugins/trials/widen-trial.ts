import { nextWave, type Goal, type Size, type Wave } from '../../model/rollout/waves.ts'
import { trialLimits, type Trial } from '../../model/trial.ts'
import { isAbandoned } from './succession.ts'
import type { TrialView } from './trial-view.ts'

/**
 * Returns the trial with the next wave, or null if the goal or a limit of trials is reached.
 *
 * @param includes selects the programs by the id of their tenant
 */
export function widenTrial (
  view: TrialView, goal: Goal, includes = (_tenant: number) => true
): Wave & { trial: Trial } | null {
  const { waves = 0, places: storedPlaces = {} } = view.trial ?? {}
  let room = trialLimits.places - Object.values(storedPlaces).flat().length
  if (room <= 0 || waves >= trialLimits.waves) return null

  // A wave drops the abandoned places, so they do not count towards the goal.
  const crews = view.crews.map((crew) => {
    const places = crew.places.filter((place) => !isAbandoned(place, view.now))
    return { ...crew, places }
  })
  const sizes = crews.map(({ sample, places, free }): Size => {
    if (!includes(sample.tenantId)) return { size: 0, picked: 0 }
    return { size: places.length + free.length, picked: places.length }
  })
  const wave = nextWave(sizes, goal)
  if (wave === null) return null

  for (const [at, { places, free }] of crews.entries()) {
    const added = free.slice(0, Math.min(room, wave.counts[at]!))
    for (const unit of added) places.push({ picks: [unit.pick], unit })
    room -= added.length
  }
  return { ...wave, trial: { ...view.trialWith(crews), waves: waves + 1 } }
}
