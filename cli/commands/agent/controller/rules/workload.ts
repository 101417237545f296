/* A workload is a Deployment, a StatefulSet or a DaemonSet. Kubernetes replaces its pods. */
import type { V1Container, V1PodTemplateSpec } from '@kubernetes/client-node'
import { groupBy } from '../../../../../lib/group-by.ts'
import { secondsOf } from '../../../../options/duration.ts'
import { healthOf, isGone, isTerminating, type Health, type HealthRules } from './health.ts'
import { Metrics } from './metrics.ts'
import { referencesIn } from './references.ts'
import type { Source } from './source.ts'
import {
  deletionOf, idOf, marks, warning, type Action, type Facts, type MetricsTarget, type Notice,
  type Pod, type Report, type WorkloadObject,
} from './types.ts'

const readyTimeoutDefault = '2m'

export class Workload {
  readonly object: WorkloadObject
  readonly template: V1PodTemplateSpec
  readonly sourcesByTenant: Source[][]
  readonly rules: HealthRules
  readonly metrics: Metrics
  readonly warnings: Notice[] = []
  readonly #facts: Facts
  readonly #pods: Pod[]

  /** @param warnings see `HealthRules` */
  constructor (
    object: WorkloadObject, sources: Source[], pods: Pod[], warnings: Map<string, string>,
    facts: Facts
  ) {
    this.object = object
    this.template = object.spec!.template
    this.sourcesByTenant = [...groupBy(sources, ({ target }) => target!.tenant).values()]
    this.#facts = facts
    this.#pods = pods.filter((pod) => !isGone(pod, facts.now))
    this.rules = {
      now: facts.now,
      readyTimeoutMs: 1000 * this.#readyTimeoutSeconds(),
      minReadyMs: 1000 * (object.spec!.minReadySeconds ?? 0),
      mayQuote: !referencesIn(this.template.spec!).some(({ label }) => label.startsWith('secret/')),
      warnings,
    }
    if (!['true', 'false'].includes(this.#canaryChoice)) {
      const message = `${marks.canary} must be "true" or "false", so there is no canary`
      this.warnings.push(warning(object, 'InvalidAnnotation', message))
    }
    this.metrics = new Metrics(object)
    this.warnings.push(...this.metrics.warnings)
  }

  /** False if Kubernetes would not bring a change to all pods. No write waits for them then. */
  get isActive (): boolean {
    const { paused, updateStrategy } = this.object.spec!
    const isManual = updateStrategy?.type === 'OnDelete' ||
      (updateStrategy?.rollingUpdate?.partition ?? 0) > 0
    const isDeleted = this.object.metadata.deletionTimestamp !== undefined
    return this.#wantedPods > 0 && paused !== true && !isManual && !isDeleted
  }

  get hasProbe (): boolean {
    return this.template.spec!.containers.some(({ readinessProbe }) => readinessProbe !== undefined)
  }

  /** The consumers of all its tenants share this target. It has no extra pod. */
  get metricsTarget (): MetricsTarget | undefined {
    return this.metrics.targetOf(this.object.metadata.uid, this.#pods)
  }

  /** Says why the workload must not have one more pod. */
  get noCanaryCause (): string | undefined {
    const { kind, spec } = this.object
    if (kind !== 'Deployment') return `it is a ${kind}`
    if (this.#canaryChoice !== 'true') return `${marks.canary} is not "true"`
    if (spec!.strategy?.type === 'Recreate') return 'its strategy is Recreate'
    if (parseInt(String(spec!.strategy?.rollingUpdate?.maxSurge)) === 0) return 'maxSurge is 0'
    const claims = (this.template.spec!.volumes ?? [])
      .flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? [])
    const exclusive = claims.find((name) => !this.#isShared(name))
    return exclusive && `the volume ${exclusive} is for one pod`
  }

  /** New pods fail with the stored values. */
  get isBroken (): boolean {
    const failed = this.#updated.filter(({ state }) => state === 'failed')
    return 2 * failed.length > this.#newestPods || this.#timeout !== undefined
  }

  /** Says why the failure of an extra pod can have another cause than its values. */
  get disturbance (): string | undefined {
    const { metadata, status } = this.object
    const isUpdating = status?.observedGeneration !== metadata.generation ||
      (status?.updatedReplicas ?? 0) < (status?.replicas ?? 0)
    if (isUpdating) return 'the other pods are being updated'
    const running = this.#healthsOf(this.#pods).filter(({ state }) => state !== 'blocked')
    const ready = running.filter(({ state }) => state === 'ready')
    return 2 * ready.length > running.length ? undefined : 'the other pods are not ready either'
  }

  /** Starts a rolling update. Undefined if the template is up to date, or must wait. */
  get update (): Action | undefined {
    const { kind, metadata: { name, uid, resourceVersion } } = this.object
    const pairs = this.template.metadata?.annotations?.[marks.hashes]?.split(',') ?? []
    const hashes = new Map(pairs.map((pair) => pair.split('=') as [string, string]))
    // One write can change several sources, and no pod should start with half of it.
    const complete = this.sourcesByTenant.filter((own) => own.every((each) => each.isDelivered))
    const changed = complete.flat().filter((source) => {
      const change = source.changeFor(uid)
      // A source that was created again with the same data needs no restart.
      return change !== undefined && hashes.get(source.label)?.startsWith(change) !== true
    })
    if (changed.length === 0) return undefined
    for (const source of changed) hashes.set(source.label, source.changeFor(uid)!)
    const text = [...hashes].map((pair) => pair.join('=')).sort().join()
    const template = { metadata: { annotations: { [marks.hashes]: text } } }
    const cause = this.noCanaryCause
    const message = `updated the pod template for the values of ${changed[0]!.label}` +
      (cause === undefined ? '' : `. There is no canary, because ${cause}.`)
    const body = { metadata: { resourceVersion }, spec: { template } }
    return { verb: 'patch', kind, name, body, notice: this.notice('ValuesChanged', message) }
  }

  /**
   * A StatefulSet does not replace a pod that has failed, not even after an undo. See
   * https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#forced-rollback
   */
  get repair (): Action | undefined {
    const isStatefulSet = this.object.kind === 'StatefulSet'
    if (!isStatefulSet || !this.isActive || this.#pods.some(isTerminating)) return undefined
    const stuck = this.#pods.find((pod) => (
      !this.#isUpdated(pod) && healthOf(pod, this.rules).state === 'failed'))
    if (stuck === undefined) return undefined
    const message = `deleted the pod ${stuck.metadata.name}, which has failed with earlier values`
    return { ...deletionOf(stuck), notice: this.notice('PodDeleted', message) }
  }

  /** Returns the state of the pods, once the sources have the values. */
  report (): Report {
    const { update } = this
    if (update !== undefined) {
      const failure = this.#facts.failures.get(idOf(update))
      return failure === undefined ? starting('the update starts') : blocked(failure.message)
    }
    const updated = this.#updated
    const inState = (...states: Array<Health['state']>): Health[] => (
      updated.filter(({ state }) => states.includes(state)))
    // Like the verdict, the report tolerates a quarter of the pods.
    const isTooMany = (healths: Health[]): boolean => 4 * healths.length > this.#newestPods
    if (isTooMany(inState('failed'))) return unready(inState('failed')[0]!.reason)

    const started = inState('ready', 'unready').length
    const hasOldPods = !this.#pods.every((pod) => this.#isUpdated(pod))
    if (!hasOldPods && 4 * started >= 3 * this.#wantedPods) {
      const unwell = inState('failed', 'unready')
      return { ...isTooMany(unwell) ? unready(unwell[0]!.reason) : ready, confirms: true }
    }
    const obstacle = inState('blocked')[0]?.reason ?? this.#obstacle
    if (obstacle !== undefined) return blocked(obstacle)
    const wanted = this.#wantedPods
    if (started >= wanted) return starting('the old pods are ending')
    return starting(`${started} of ${wanted} pods are updated`)
  }

  notice (reason: string, message: string): Notice {
    return { about: this.object, type: 'Normal', reason, message }
  }

  /** The pods that have the newest values. */
  get #updated (): Health[] {
    return this.#healthsOf(this.#pods.filter((pod) => this.#isUpdated(pod)))
  }

  /** During the update of an image, only some of the pods with the newest values are new. */
  get #newestPods (): number {
    return Math.min(this.#updated.length, this.object.status?.updatedReplicas ?? Infinity)
  }

  get #canaryChoice (): string {
    return this.object.metadata.annotations?.[marks.canary]?.toLowerCase() ?? 'true'
  }

  get #wantedPods (): number {
    return this.object.spec!.replicas ?? this.object.status?.desiredNumberScheduled ?? 0
  }

  /** A quota, for example, can keep a Deployment from creating pods. */
  get #obstacle (): string | undefined {
    const refusal = this.object.status?.conditions?.find(({ type }) => type === 'ReplicaFailure')
    return refusal?.message ?? this.#timeout
  }

  /** Says that Kubernetes has given up on a rolling update. */
  get #timeout (): string | undefined {
    const conditions = this.object.status?.conditions ?? []
    return conditions.find(({ reason }) => reason === 'ProgressDeadlineExceeded')?.message
  }

  #healthsOf (pods: Pod[]): Health[] {
    return pods.filter((pod) => !isTerminating(pod)).map((pod) => {
      const { state, reason } = healthOf(pod, this.rules)
      return { state, reason: `${reason}, in the pod ${pod.metadata.name}` }
    })
  }

  #isUpdated ({ metadata }: Pod): boolean {
    const wanted = this.template.metadata?.annotations?.[marks.hashes]
    return metadata.annotations?.[marks.hashes] === wanted
  }

  #isShared (claim: string): boolean {
    const found = this.#facts.objects.claims.find(({ metadata }) => metadata!.name === claim)
    return found?.spec?.accessModes?.some((mode) => mode.endsWith('Many')) === true
  }

  #readyTimeoutSeconds (): number {
    const text = this.object.metadata.annotations?.[marks.readyTimeout] ?? readyTimeoutDefault
    const seconds = secondsOf(text)
    if (!(seconds > 0)) {
      const message = `${marks.readyTimeout} needs a duration with its unit, such as 30s or 5m`
      this.warnings.push(warning(this.object, 'InvalidAnnotation', message))
    }
    const { initContainers = [], containers } = this.template.spec!
    const declared = Math.max(...[...initContainers, ...containers].map(probeSecondsOf))
    return (seconds || secondsOf(readyTimeoutDefault)) + declared
  }
}

export const ready: Report = { readiness: { state: 'ready' } }

export function starting (reason: string): Report {
  return { readiness: { state: 'starting', reason } }
}

export function blocked (reason: string): Report {
  return { readiness: { state: 'starting', reason, blocked: true } }
}

export function unready (reason: string): Report {
  return { readiness: { state: 'unready', reason } }
}

/** Returns the time that the probes of a container grant for its start. */
function probeSecondsOf ({ startupProbe, readinessProbe }: V1Container): number {
  const { initialDelaySeconds = 0, periodSeconds = 0, failureThreshold = 0 } = startupProbe ?? {}
  const startupSeconds = initialDelaySeconds + periodSeconds * failureThreshold
  return startupSeconds + (readinessProbe?.initialDelaySeconds ?? 0)
}
