/* Describes the progress of a rollout. */
import type { RolloutDetails } from '../../../presentation/responses.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'

type Stage = RolloutDetails['stages'][number]

/** Returns the stage that waits for its consumers, or bakes. An aborted rollout keeps its last one. */
export function currentStage<Each extends Pick<Stage, 'state'>> (stages: Each[]): Each | undefined {
  return stages.find(({ state }) => state === 'confirming' || state === 'baking')
}

/** Returns a text such as `3 current, 1 late`. */
export function consumersText ({ consumers }: Stage): string {
  const present = Object.entries(consumers).filter(([, number]) => number > 0)
  return present.map(([state, number]) => `${number} ${state}`).join(', ') || 'none'
}

/** Returns a line such as `stage-passed canary` or `aborted by corp:ann: too slow`. */
export function eventText ({ type, ring, identity, reason }: RolloutDetails['events'][number]): string {
  const words = [type, ring, identity && `by ${identity}`].filter((word) => word !== undefined).join(' ')
  return escapeLine(reason === undefined ? words : `${words}: ${reason}`)
}
