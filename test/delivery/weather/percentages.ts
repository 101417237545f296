/* A whole rollout with percentages or a ring, from the first canary to the watch of the last write. */
import { isRolling, isWatched, type ProposalRecord } from '../../../model/proposal-record.ts'
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import { ring, Rollouts, type RolloutOptions } from './rollouts.ts'
import { startScene, type Scene } from './scene.ts'

export interface RolloutResult extends Pick<Scene, 'harm' | 'harmsAll'> {
  /** `unconfirmed`: the last write stays without a good verdict. */
  result: 'completed' | 'unconfirmed' | 'aborted' | 'undone' | 'undecided'
  seconds: number
  /** The number of processes of the program that have got the change. */
  exposed: number
  hasLostLast: boolean
  /** After the end, a connected process has other values than the committed ones. */
  isSplit: boolean
  /** Describes the run, for a failure. */
  text: string
}

const stageLists = [['5%'], ['5%', '25%'], ['10%', '50%']]

/** @param isBad the change harms half of the processes, or all */
export async function runRollout (
  seed: number, size: number, isBad: boolean, options: RolloutOptions = {}
): Promise<RolloutResult> {
  const random = new Random(seed * 7919 + size)
  const cluster = new Cluster()
  const { clock } = cluster
  const rollouts = await Rollouts.open(cluster, random, options)
  const { fleets, bakeMs, harm, harmsAll, facts } = await startScene(cluster, random, size, isBad)
  const stages = options.isInRing ? [ring] : random.pick(stageLists)
  const startedAt = clock.now()
  await rollouts.start(stages.map((name) => ({ ring: name, seconds: bakeMs / 1000 / stages.length })))
  while (resultOf(rollouts.record) === 'undecided' && clock.now() < startedAt + 4 * 3_600_000) await clock.pass(1000)
  const { record } = rollouts
  const seconds = (clock.now() - startedAt) / 1000
  await clock.pass(1000)
  const isSplit = fleets.flatMap(({ slots }) => slots).some(({ process }) => (
    process?.isUpToDate === true && process.hasChange !== (record.state === 'applied')))
  const [{ exposed, hasLostLast }] = fleets
  const text = `${rollouts.describeEvents()} ${JSON.stringify({ seed, ...facts, stages, exposed })}`
  return { result: resultOf(record), seconds, harm, harmsAll, exposed, hasLostLast, isSplit, text }
}

export function resultOf (record: ProposalRecord): RolloutResult['result'] {
  if (isRolling(record) || isWatched(record)) return 'undecided'
  if (record.state === 'aborted' || record.state === 'undone') return record.state
  return record.rollout!.outcome!.result === 'good' ? 'completed' : 'unconfirmed'
}
