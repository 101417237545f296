/* One stage in a ring, where all processes get the change at once. */
import { rolloutLimits } from '../../../model/rollout.ts'
import type { Habit } from '../../../model/verdict/types.ts'
import { Patience } from '../../../plugins/rollouts/patience.ts'
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import type { Harm } from './fleet.ts'
import { startScene } from './scene.ts'

export interface RingResult {
  /** `overdue`: the deadline has taken the change back. */
  result: 'completed' | 'taken back' | 'overdue' | 'undecided'
  seconds: number
  harm: Harm | undefined
  /** Describes the run, for a failure. */
  text: string
}

const lookMs = 5000

/** @param isBad the change harms half of the processes, or all */
export async function runRingStage (seed: number, size: number, isBad: boolean): Promise<RingResult> {
  const random = new Random(seed * 7919 + size)
  const cluster = new Cluster()
  const { clock } = cluster
  const { fleets, bakeMs, harm, facts } = await startScene(cluster, random, size, isBad)
  cluster.writtenAt = clock.now()
  for (const slot of fleets.flatMap(({ slots }) => slots)) {
    clock.after(random.between(1, 50), () => slot.process?.receive())
  }

  const { result, summary } = await watch(cluster, bakeMs)
  const text = `${result}: ${summary} ${JSON.stringify({ seed, ...facts })}`
  return { result, seconds: (clock.now() - cluster.writtenAt) / 1000, harm, text }
}

/** Counts the time and the deadline as the leader does for a stage. */
async function watch (cluster: Cluster, bakeMs: number): Promise<Pick<RingResult, 'result'> & { summary: string }> {
  const { clock } = cluster
  const deadlineMs = Math.max(1000 * rolloutLimits.waitSeconds, 2 * bakeMs)
  let patience = new Patience()
  let habits: Habit[] | undefined
  let watchedMs: number | null = null
  let summary = ''
  const end = clock.now() + 4 * 3_600_000
  for (; clock.now() < end; await clock.pass(watchedMs === null ? 1000 : lookMs)) {
    if (cluster.leader === null) continue
    const rules = { habits, consumersMin: 1, bakeMs: watchedMs === null ? 0 : bakeMs, watchedMs: watchedMs ?? 0 }
    const verdict = await cluster.judge(cluster.leader, rules)
    summary = `${verdict.cause} ${verdict.summary}`
    if (verdict.result === 'bad') return { result: 'taken back', summary }
    if (verdict.result === 'good' && watchedMs !== null) return { result: 'completed', summary }
    if (verdict.result === 'good') [watchedMs, habits] = [0, verdict.habits]
    const isBaking = verdict.cause === 'baking'
    if (isBaking && watchedMs! < bakeMs) patience = new Patience()
    else patience.count(clock.now(), verdict.isReturning)
    if (isBaking) watchedMs! += lookMs
    if (patience.waitedMs > deadlineMs) return { result: 'overdue', summary }
  }
  return { result: 'undecided', summary }
}
