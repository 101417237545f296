/* Judges one pod by its status. */
import type {
  V1ContainerStateWaiting, V1ContainerStatus, V1PodCondition,
} from '@kubernetes/client-node'
import { marks, type Pod } from './types.ts'

export interface Health {
  /**
   * - `blocked`: it cannot run, and its values are not the cause
   * - `unready`: it has been ready until a moment ago
   * - `failed`: it crashes, or has not been ready for too long
   */
  state: 'blocked' | 'starting' | 'ready' | 'unready' | 'failed'
  /** It starts with the words of Kubernetes, because a rollout cuts a long reason. */
  reason: string
}

export interface HealthRules {
  now: number
  /** The time from the start of the containers until they must be ready. */
  readyTimeoutMs: number
  /** The time for which a pod must be ready before it counts. */
  minReadyMs: number
  /** False if the pod can read a secret, which its program could repeat in a message. */
  mayQuote: boolean
  /** The newest warning about each pod, by its UID. */
  warnings: ReadonlyMap<string, string>
}

/** A container that has run for this time has recovered, and a pod this long unready has not. */
const settleMs = 30_000

/** A value can cause this error, for example in `subPathExpr`, unless a whole object is missing. */
const configError = 'CreateContainerConfigError'
const lacksObject = /not found$|^failed to sync/

export function healthOf (pod: Pod, rules: HealthRules): Health {
  const obstacle = obstacleOf(pod)
  if (obstacle !== undefined) return { state: 'blocked', reason: obstacle }

  const invalid = waitsOf(pod).find(({ reason }) => reason === configError)
  if (invalid !== undefined) {
    return { state: 'failed', reason: joined(configError, rules.mayQuote ? invalid.message : '') }
  }

  const restarted = activeContainersOf(pod).filter(({ restartCount, state }) => {
    const hasRecovered = ageOf(state?.running?.startedAt, rules) >= settleMs
    return restartCount > 0 && !hasRecovered
  })
  const looping = restarted.find(({ restartCount }) => restartCount >= 2)
  if (looping !== undefined) return { state: 'failed', reason: crashText(pod, looping, rules) }

  const ready = conditionOf(pod, 'Ready')
  const isReady = ready?.status === 'True'
  const health = isReady ? healthOfReady(ready, rules) : healthOfUnready(pod, rules)
  // Without a probe, a program that crashes is ready between its crashes.
  if (restarted.length === 0 || health.state === 'failed') return health
  return { state: 'starting', reason: crashText(pod, restarted[0]!, rules) }
}

/** Returns true for a pod that has ended, or that a dead node does not remove. */
export function isGone ({ metadata, status }: Pod, now: number): boolean {
  // This time includes the grace period.
  const hasExpired = ageOf(metadata.deletionTimestamp, { now }) > 0
  return hasExpired || status?.phase === 'Failed' || status?.phase === 'Succeeded'
}

export function isTerminating ({ metadata }: Pod): boolean {
  return metadata.deletionTimestamp !== undefined
}

/** Returns 0 without a time. The objects have their times as text. */
export function ageOf (time: Date | undefined, { now }: { now: number }): number {
  return time === undefined ? 0 : now - new Date(time).getTime()
}

function obstacleOf (pod: Pod): string | undefined {
  const { phase, reason = 'the pod has ended', message } = pod.status ?? {}
  if (phase === 'Failed' || phase === 'Succeeded') return joined(reason, message)
  const scheduled = conditionOf(pod, 'PodScheduled')
  if (scheduled?.status === 'False') return joined(scheduled.reason, scheduled.message)

  const stuck = waitsOf(pod).find(({ reason = '', message = '' }) => (
    /Image|Registry/.test(reason) || (reason === configError && lacksObject.test(message))))
  if (stuck !== undefined) return joined(stuck.reason, stuck.message)

  const ready = conditionOf(pod, 'Ready')
  const hasOtherCause = ready?.status === 'False' &&
    conditionOf(pod, 'ContainersReady')?.status === 'True'
  if (hasOtherCause) return ready.message ?? 'the node of the pod does not respond'
  return undefined
}

function healthOfReady ({ lastTransitionTime }: V1PodCondition, rules: HealthRules): Health {
  const isEarly = rules.minReadyMs > 0 && ageOf(lastTransitionTime, rules) < rules.minReadyMs
  if (isEarly) return { state: 'starting', reason: 'the pod waits for minReadySeconds' }
  return { state: 'ready', reason: '' }
}

function healthOfUnready (pod: Pod, rules: HealthRules): Health {
  const warning = warningOf(pod, rules)
  const starts = activeContainersOf(pod).flatMap(({ state }) => state?.running?.startedAt ?? [])
  if (starts.length === 0) {
    const isStuck = ageOf(pod.metadata.creationTimestamp, rules) > rules.readyTimeoutMs
    const reason = warning ?? 'the containers are being created'
    return { state: isStuck ? 'blocked' : 'starting', reason }
  }

  const reason = warning ?? 'the pod is not ready'
  const runningMs = Math.min(...starts.map((start) => ageOf(start, rules)))
  const change = conditionOf(pod, 'Ready')?.lastTransitionTime
  const wasReady = change !== undefined && ageOf(change, rules) < runningMs
  if (wasReady) return { state: ageOf(change, rules) < settleMs ? 'unready' : 'failed', reason }
  if (runningMs < rules.readyTimeoutMs) return { state: 'starting', reason }
  const seconds = rules.readyTimeoutMs / 1000
  return { state: 'failed', reason: `${reason}, after ${seconds} seconds (${marks.readyTimeout})` }
}

function crashText (pod: Pod, container: V1ContainerStatus, rules: HealthRules): string {
  const { name, state, lastState } = container
  const end = state?.terminated ?? lastState?.terminated
  if (end === undefined) return `the container ${name} has restarted`
  const fact = `the container ${name} has exited with code ${end.exitCode} (${end.reason})`
  const message = rules.mayQuote ? end.message?.trim() : undefined
  const warning = warningOf(pod, rules) ?? ''
  // These two probes end a container.
  return joined(fact, message, /^(Liveness|Startup) probe/.test(warning) ? warning : undefined)
}

function warningOf ({ metadata }: Pod, { warnings, mayQuote }: HealthRules): string | undefined {
  const message = warnings.get(metadata.uid)?.trim()
  return mayQuote ? message : message?.split(':', 1)[0]
}

/** Omits the init containers that have done their work. */
function activeContainersOf ({ status }: Pod): V1ContainerStatus[] {
  const { initContainerStatuses = [], containerStatuses = [] } = status ?? {}
  const working = initContainerStatuses.filter(({ state }) => state?.terminated?.exitCode !== 0)
  return [...working, ...containerStatuses]
}

function waitsOf (pod: Pod): V1ContainerStateWaiting[] {
  return activeContainersOf(pod).flatMap(({ state }) => state?.waiting ?? [])
}

function conditionOf ({ status }: Pod, type: string): V1PodCondition | undefined {
  return status?.conditions?.find((condition) => condition.type === type)
}

function joined (...parts: Array<string | undefined>): string {
  return parts.filter(Boolean).join(': ')
}
