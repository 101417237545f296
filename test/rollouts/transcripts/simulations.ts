/* Records the rollouts of the two simulations. */
import type { LeaderContext } from '../../../plugins/features/delivery/proposals/keeper.ts'
import { runRollout } from '../../delivery/weather/percentages.ts'
import { currentCode } from '../../simulation/environment/code-under-test.ts'
import { simulate } from '../../simulation/simulation.ts'
import type { Transcript } from './transcript.ts'

/** Runs a seed of `test/simulation`, which has Raft and its faults. */
export async function runWithRaft (transcript: Transcript, seed: number): Promise<void> {
  const { RolloutDriver, RolloutAlarms } = currentCode
  const observed = <Context extends LeaderContext>(context: Context): Context => (
    { ...context, propose: transcript.observe(context) })
  const code = {
    ...currentCode,
    RolloutDriver: class extends RolloutDriver {
      constructor (context: ConstructorParameters<typeof RolloutDriver>[0]) {
        super(observed(context))
      }
    },
    RolloutAlarms: class extends RolloutAlarms {
      constructor (context: ConstructorParameters<typeof RolloutAlarms>[0]) {
        super(observed(context))
      }
    },
  }
  const { violation } = await simulate(seed, { code })
  if (violation !== null) throw new Error(`${violation.invariant}: ${violation.message}`)
}

export interface Weather {
  seed: number
  /** The number of processes. */
  size: number
  isBad: boolean
  isInRing: boolean
}

/** Runs a seed of `test/delivery/weather`, which has processes that restart and reconnect. */
export async function runInWeather (transcript: Transcript, weather: Weather): Promise<void> {
  const { seed, size, isBad, isInRing } = weather
  const observe = (context: LeaderContext) => transcript.observe(context)
  await runRollout(seed, size, isBad, { isInRing, observe })
}
