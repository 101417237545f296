/* The stage of a rollout in a ring, where all processes get the change at once. */
import type { ProposalRecord } from '../../../model/proposal-record.ts'
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import type { Harm } from './fleet.ts'
import { ring, Rollouts } from './rollouts.ts'
import { startScene } from './scene.ts'

export interface RingResult {
  /** `completed`: the stage has passed. `overdue`: the deadline has taken the change back. */
  result: 'completed' | 'taken back' | 'overdue' | 'undecided'
  seconds: number
  harm: Harm | undefined
  /** Describes the run, for a failure. */
  text: string
}

/**
 * Ends with the stage, so that the watch of the last write cannot make up for a wrong result.
 *
 * @param isBad the change harms half of the processes, or all
 */
export async function runRingStage (seed: number, size: number, isBad: boolean): Promise<RingResult> {
  const random = new Random(seed * 7919 + size)
  const cluster = new Cluster()
  const { clock } = cluster
  const rollouts = await Rollouts.open(cluster, random, { isInRing: true })
  const { bakeMs, harm, facts } = await startScene(cluster, random, size, isBad)
  const startedAt = clock.now()
  await rollouts.start([{ ring, seconds: bakeMs / 1000 }])
  while (resultOf(rollouts.record) === 'undecided' && clock.now() < startedAt + 4 * 3_600_000) await clock.pass(1000)
  const result = resultOf(rollouts.record)
  const writtenAt = rollouts.record.events.find(({ type }) => type === 'stage-started')?.timestamp ?? startedAt
  const text = `${result}: ${rollouts.describeEvents()} ${JSON.stringify({ seed, ...facts })}`
  return { result, seconds: (clock.now() - writtenAt) / 1000, harm, text }
}

function resultOf ({ state, events }: ProposalRecord): RingResult['result'] {
  if (events.some(({ type }) => type === 'stage-passed')) return 'completed'
  if (state !== 'aborted') return 'undecided'
  return events.at(-1)!.reason!.startsWith('no progress') ? 'overdue' : 'taken back'
}
