/** Collects the facts about one environment of a service, and decides whether it stands out. */
import { conditionOf, isLive, type Consumer } from '../../../model/consumer.ts'
import { isWithin } from '../../../model/names.ts'
import {
  statusOf, type ProtectionList, type ShownFreeze,
} from '../../../presentation/protection.ts'
import { labelOf } from '../../../presentation/workloads.ts'
import { isRolling } from '../../api/proposals.ts'
import type { Activity } from './activity.ts'
import type { GitState } from './git.ts'

export interface RowRollout {
  id: number
  state: string
  message?: string | undefined
  /** Set if it changes only this ancestor, and need not reach the environment. */
  ancestor?: string
}

export interface Row {
  name: string
  tenant: string
  instances: Consumer[]
  rollouts: RowRollout[]
  freezes: ShownFreeze[]
  git: GitState | undefined
}

/** The worst first. */
export const tones = ['bad', 'warning', 'active', 'quiet'] as const

export type Tone = typeof tones[number]

/** Each write makes instances late for a moment. */
const lateSecondsMax = 60

export function toneOf ({ instances, rollouts, freezes, git }: Row): Tone {
  if (failingOf(instances).length > 0) return 'bad'
  const own = rollouts.filter(({ ancestor }) => ancestor === undefined)
  const isPaused = own.some(({ state }) => state === 'paused')
  if (git?.differs || isPaused || instances.some(isStuck)) return 'warning'
  return own.length + freezes.length > 0 ? 'active' : 'quiet'
}

export function failingOf (instances: Consumer[]): Consumer[] {
  const past = pastCanariesOf(instances)
  return instances.filter((each) => (
    ['failed', 'rejected', 'unready'].includes(conditionOf(each)) && !past.has(each)))
}

/** A failed canary stays listed for an hour. It is no alarm while its program still runs. */
export function pastCanariesOf (instances: Consumer[]): Set<Consumer> {
  const running = new Set(instances.filter(isLive).map(programOf))
  return new Set(instances.filter((each) => (
    each.state === 'failed' && each.rejected?.trial !== undefined && running.has(programOf(each)))))
}

export function programOf ({ tenant, name }: Consumer): string {
  return JSON.stringify([tenant, name])
}

function isStuck (instance: Consumer): boolean {
  const label = labelOf(instance)
  if (label === 'late') return instance.lagSeconds > lateSecondsMax
  return label === 'silent' || label === 'blocked'
}

export function freezesOf (tenant: string, list: ProtectionList): ShownFreeze[] {
  const { freezes, below } = statusOf(list, tenant)
  return [...freezes, ...below.freezes.filter(({ isDeleted }) => !isDeleted)]
}

export function rolloutsOf (
  tenant: string, instances: Consumer[], activity: Activity
): RowRollout[] {
  const tried = new Set(instances.filter(isLive).flatMap(({ trials = [] }) => trials))
  const found = new Map<number, RowRollout>()
  // The canaries also report the rollouts that the caller cannot read.
  for (const id of tried) found.set(id, { id, state: 'running' })
  // The canaries of an aborted rollout return in waves.
  for (const { id } of [...activity.recent, ...activity.partial]) found.delete(id)
  for (const { id, state, message, tenants } of [...activity.active, ...activity.partial]) {
    if (!isRolling({ state })) continue
    const ancestor = tenants.find((each) => isWithin(tenant, each))
    if (tried.has(id) || tenants.some((each) => isWithin(each, tenant))) {
      found.set(id, { id, state, message })
    } else if (ancestor !== undefined) {
      found.set(id, { id, state, message, ancestor })
    }
  }
  return [...found.values()]
}
