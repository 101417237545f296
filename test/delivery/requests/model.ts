/* One rollout with the real driver, to programs whose requests are noisy. */
import type { StageRequest } from '../../../model/rollout-record.ts'
import { Site } from '../evidence/site.ts'
import { noisy, Traffic } from './traffic.ts'

export interface Shape {
  programs: number
  instances: number
  /** The further share of requests that the change fails in one program. */
  harm: number
  /** The number of incidents a day, of each host and of each program. The default is one. */
  incidents?: number
  stages?: StageRequest[]
  /** The time for which the programs run before the rollout. */
  pastSeconds?: number
}

export interface Run {
  result: string
  /** From the start to the abort, or to the end of the watch. */
  seconds: number
  /** The number of times that a program has lost the change after an alarm. */
  alarms: number
  /** The requests that the change has failed. */
  harmed: number
  text: string
}

const usualStages = [{ ring: '5%', seconds: 600 }, { ring: '25%', seconds: 1800 }]

export async function runRequests (seed: number, shape: Shape): Promise<Run> {
  const { programs, instances, harm, incidents = 1, stages = usualStages, pastSeconds = 1800 } = shape
  const site = await Site.open({ seed, stages })
  const { random } = site
  const traffics = Array.from({ length: programs }, (_, at) => {
    const program = site.program(`service-${at}`, instances, { startMs: random.pick([1000, 5000, 15_000]) })
    return new Traffic(program, { ...noisy(random), incidents })
  })
  const victim = random.pick(traffics)
  victim.style.effect = ({ hasChange }) => ({ failed: hasChange ? harm : 0 })
  await site.pass(pastSeconds)

  const startedAt = site.now
  const result = await site.run()
  const alarms = site.rollouts.record.events.filter(({ reason }) => reason?.includes('tries the change again')).length
  const facts = JSON.stringify({ seed, ...shape, usual: victim.style.usual.failed })
  return { result, seconds: (site.now - startedAt) / 1000, alarms, harmed: victim.harmed, text: `${result}: ${site.story} ${facts}` }
}
