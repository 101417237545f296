/* A whole rollout with percentages, from the first canary to the watch of the last write. */
import { isRolling, isWatched, type ProposalRecord } from '../../../model/proposal-record.ts'
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import { Rollouts } from './rollouts.ts'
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
export async function runRollout (seed: number, size: number, isBad: boolean): Promise<RolloutResult> {
  const random = new Random(seed * 7919 + size)
  const cluster = new Cluster()
  const { clock } = cluster
  const rollouts = await Rollouts.open(cluster, random)
  const { fleets, bakeMs, harm, harmsAll, facts } = await startScene(cluster, random, size, isBad)
  const stages = random.pick(stageLists)
  const startedAt = clock.now()
  await rollouts.start(stages.map((ring) => ({ ring, seconds: bakeMs / 1000 / stages.length })))
  while (resultOf(rollouts.record) === 'undecided' && clock.now() < startedAt + 4 * 3_600_000) await clock.pass(1000)
  const { record } = rollouts
  const seconds = (clock.now() - startedAt) / 1000
  await clock.pass(1000)
  const isSplit = fleets.flatMap(({ slots }) => slots).some(({ process }) => (
    process?.isUpToDate === true && process.hasChange !== (record.state === 'applied')))
  const [{ exposed, hasLostLast }] = fleets
  const events = record.events.slice(1).map(({ type, timestamp, reason }) => (
    `${Math.round((timestamp - startedAt) / 1000)} s ${type}${reason === undefined ? '' : ` (${reason})`}`))
  const text = `${events.join(', ')} ${JSON.stringify({ seed, ...facts, stages, exposed })}`
  return { result: resultOf(record), seconds, harm, harmsAll, exposed, hasLostLast, isSplit, text }
}

function resultOf (record: ProposalRecord): RolloutResult['result'] {
  if (isRolling(record) || isWatched(record)) return 'undecided'
  if (record.state === 'aborted' || record.state === 'undone') return record.state
  return record.rollout!.outcome!.result === 'good' ? 'completed' : 'unconfirmed'
}
