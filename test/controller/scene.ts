/*
 * A namespace in memory for the rules of the controller. It stores what they write, and has no kubelet: a test sets the
 * status of each pod. test/kubernetes/controller.test.ts checks the same writes against a real API server.
 */
import { createRequire } from 'node:module'
import { decide } from '../../cli/commands/agent/controller/rules/decide.ts'
import { networkOf } from '../../cli/commands/agent/controller/rules/metrics.ts'
import { idOf, type Action, type Collection, type Feed, type Plan } from '../../cli/commands/agent/controller/rules/types.ts'

const mergePatch = createRequire(import.meta.url)('json-merge-patch')

export const tenant = 'acme/checkout'
export const now = Date.parse('2026-01-01T12:00:00Z')

/** A sealed value is an object with its opened text. */
export type Values = Record<string, string | { sealed: string, fault?: string }>

export function ago (seconds: number): string {
  return new Date(now - 1000 * seconds).toISOString()
}

/** The status of a pod with one container. */
export function statusOf (container: object, isReady = false, sinceSeconds = 3600): any {
  const status = isReady ? 'True' : 'False'
  return {
    phase: 'Running',
    conditions: ['Ready', 'ContainersReady'].map((type) => ({ type, status, lastTransitionTime: ago(sinceSeconds) })),
    containerStatuses: [{ name: 'app', restartCount: 0, ...container }],
  }
}

export function running (seconds: number): object {
  return { state: { running: { startedAt: ago(seconds) } } }
}

export const statuses = {
  ready: statusOf(running(600), true, 590),
  starting: statusOf(running(5)),
  hanging: statusOf(running(600)),
  blip: statusOf(running(600), false, 5),
  crashing: statusOf({
    restartCount: 2,
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 1, reason: 'Error', message: 'unknown zone' } },
  }),
  pending: { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: 'no memory' }] },
}

export const envFrom = { containers: [{ name: 'app', image: 'app:1', envFrom: [{ configMapRef: { name: 'env' } }] }] }

export class Scene {
  objects: any[] = []
  /** The collection `env` of the tenant. Null if it does not exist. */
  committed: Values | null
  tried: Values | null | undefined
  /** Replaces parts of the feed of a consumer, or removes it with null. */
  feedOf: (consumer: { role: string, name: string }) => Partial<Feed> | null = () => ({})
  /** Returns the error of the API server for an action. */
  refusalOf: (action: Action) => { status: number, message: string } | undefined = () => undefined
  /** All actions that have succeeded. */
  readonly done: Action[] = []
  readonly #failures = new Map()
  /** Those of the last plan. Only they have a feed. */
  #consumers: Plan['consumers'] = []
  #serial = 0

  constructor (committed: Values | null) {
    this.committed = committed
  }

  /** A Deployment `web` with three ready pods, whose ConfigMap the controller has filled before. */
  static managed (values: Values = { ZONE: 'UTC' }, spec: object = {}, kind = 'Deployment'): Scene {
    const scene = new Scene(values)
    scene.addSource()
    scene.settle()
    scene.addWorkload('web', spec, kind)
    return scene
  }

  /** @param manager owns the data */
  addSource (data: Record<string, string> = {}, manager = 'kubectl-create', kind = 'ConfigMap'): any {
    const source = this.add({ kind, metadata: { name: 'env', annotations: { 'changewell.io/collection': `${tenant}/env` } }, data })
    source.metadata.managedFields = []
    own(source, manager, Object.keys(data))
    return source
  }

  addWorkload (name: string, spec: object = {}, kind = 'Deployment'): any {
    const template = { metadata: { labels: { app: name } }, spec: structuredClone(envFrom) }
    const workload = this.add({ kind, metadata: { name, generation: 1 }, spec: { replicas: 3, template, ...spec } })
    const { replicas = 3 } = workload.spec
    workload.status = { observedGeneration: 1, replicas, updatedReplicas: replicas, desiredNumberScheduled: replicas }
    for (let at = 0; at < replicas; at++) this.replacePod(workload, at, statuses.ready)
    return workload
  }

  /** Starts the pod with this number from the present template. */
  replacePod (workload: any, at: number, status: object): any {
    const { kind, metadata: { name }, spec } = workload
    const owner = kind === 'Deployment' ? { kind: 'ReplicaSet', name: `${name}-5d9c` } : { kind, name }
    this.remove(this.find('Pod', `${name}-${at}`))
    const metadata = { ...structuredClone(spec.template.metadata), name: `${name}-${at}`, ownerReferences: [{ ...owner, controller: true }] }
    if (kind === 'Deployment') metadata.labels = { ...metadata.labels, 'pod-template-hash': '5d9c' }
    return this.add({ kind: 'Pod', metadata, status, network: networkOf(spec.template.spec) })
  }

  add (object: any): any {
    const serial = String(++this.#serial)
    Object.assign(object.metadata, { uid: `uid-${serial}`, resourceVersion: serial, creationTimestamp: ago(1) })
    this.objects.push(object)
    return object
  }

  remove (object: any): void {
    this.objects = this.objects.filter((each) => each !== object)
  }

  find (kind: string, name: string): any {
    return this.objects.find((each) => each.kind === kind && each.metadata.name === name)
  }

  get source (): any {
    return this.find('ConfigMap', 'env')
  }

  get web (): any {
    return this.objects.find(({ kind, metadata }) => kind !== 'Pod' && metadata.name === 'web')
  }

  get trialObjects (): any[] {
    return this.objects.filter(({ metadata }) => metadata.labels?.['changewell.io/trial-of'] !== undefined)
  }

  get extraPod (): any {
    return this.trialObjects.find(({ kind }) => kind === 'Pod')
  }

  plan (): Plan {
    const of = (...kinds: string[]) => structuredClone(this.objects.filter(({ kind }) => kinds.includes(kind)))
    const objects = {
      data: of('ConfigMap', 'Secret'),
      workloads: of('Deployment', 'StatefulSet', 'DaemonSet'),
      pods: of('Pod'),
      claims: of('PersistentVolumeClaim'),
      events: of('Event'),
    }
    const facts = { namespace: 'shop', now, objects, failures: this.#failures, feeds: new Map<string, Feed>() }
    const committed = collectionsOf(this.committed)
    const subscribe = (consumers: Plan['consumers']): Plan => {
      for (const consumer of consumers) {
        const tried = consumer.role === 'spare' && this.tried !== undefined ? collectionsOf(this.tried) : committed
        const own = this.feedOf(consumer)
        if (own !== null) facts.feeds.set(consumer.id, { revision: 10, isCurrent: true, committed, tried, ...own })
      }
      return decide(facts)
    }
    const plan = subscribe(subscribe(this.#consumers).consumers)
    this.#consumers = plan.consumers
    return plan
  }

  /** Carries out plans until no new action is left, and returns the last plan. */
  settle (): Plan {
    this.#failures.clear()
    for (let round = 0; round < 20; round++) {
      const plan = this.plan()
      const actions = plan.actions.filter((action) => !this.#failures.has(idOf(action)))
      if (actions.length === 0) return plan
      for (const action of actions) this.perform(action)
    }
    throw new Error('the plans do not end')
  }

  /** Settles, and returns the report of the consumer of `web` with this role. */
  report (role: 'workload' | 'spare'): any {
    return this.settle().consumers.find((consumer) => consumer.role === role && consumer.name === 'web')?.report
  }

  perform (action: Action): void {
    const refusal = this.refusalOf(action)
    if (refusal !== undefined) {
      this.#failures.set(idOf(action), refusal)
      return
    }
    this.done.push(action)
    const { verb, kind, name } = action
    const body = JSON.parse(JSON.stringify(action.body))
    const found = this.find(kind, name)
    if (verb === 'create') this.add({ kind, ...body, ...kind === 'Pod' && { status: statuses.starting, network: networkOf(body.spec) } })
    if (verb === 'delete') this.remove(found)
    if (verb === 'apply') own(found, 'changewell', Object.keys(body.data))
    if (verb !== 'patch') return
    const changed = Object.keys(body.data ?? {})
    for (const key of changed) disown(found, key)
    mergePatch.apply(found, body)
    found.metadata.resourceVersion = String(++this.#serial)
    if (changed.length > 0) own(found, 'changewell', changed.filter((key) => body.data[key] !== null))
  }
}

export function own (source: any, manager: string, keys: string[]): void {
  source.metadata.managedFields.push({ manager, fieldsV1: { 'f:data': Object.fromEntries(keys.map((key) => [`f:${key}`, {}])) } })
}

export function disown (source: any, key: string): void {
  for (const { fieldsV1 } of source.metadata.managedFields) delete fieldsV1['f:data'][`f:${key}`]
}

export function collectionsOf (values: Values | null): Map<string, Collection> {
  if (values === null) return new Map()
  const entries = Object.entries(values).map(([key, value]) => (
    [key, typeof value === 'string' ? { text: value, isSealed: false } : { text: value.sealed, isSealed: true, ...value }] as const))
  return new Map([['env', { values: new Map(entries), digest: JSON.stringify(values) }]])
}
