/* Namespaces with `changewell controller`, and workloads in them that know nothing about Changewell. */
import { join } from 'node:path'
import { CoreV1Api, KubeConfig, makeInformer, type CoreV1Event } from '@kubernetes/client-node'
import tap, { type Test } from 'tap'
import { matches } from '../../support/matches.ts'
import { project } from '../../support/project.ts'
import { waitFor } from '../../support/wait-for.ts'
import { images } from '../harness/layout.ts'
import { attempt, helm, run, until } from './commands.ts'
import { Installation } from './installation.ts'
import { isReady, Namespace, restartsOf, type Pod } from './namespace.ts'
import { send } from './send.ts'

export const controllerChart = join(project, 'deploy/helm/controller')
export const exitCodes = { applied: 0, failedWait: 1, takenBack: 4 }
/** The faults of `harness/busybox-service.sh`, and what Kubernetes says about them. */
export const reasons = {
  crash: /exited with code 3.*cannot start with crash/,
  'late-crash': /exited with code 3/,
  hang: /Readiness probe failed.*(deadline exceeded|Timeout)/,
  leak: /OOMKilled/,
  unready: /Readiness probe failed.*404/,
}
export type Fault = keyof typeof reasons

const release = 'changewell-controller'
const trialLabel = 'changewell.io/trial-of'
const patienceSeconds = 240

/** The last state of each pod that has ever existed, by its UID. Polling would miss a pod with a short life. */
const podsEver = new Map<string, Pod>()
const podsNow = await watchPods()

async function watchPods (): Promise<() => Pod[]> {
  const config = new KubeConfig()
  config.loadFromDefault()
  const informer = makeInformer(config, '/api/v1/pods', () => config.makeApiClient(CoreV1Api).listPodForAllNamespaces())
  for (const verb of ['add', 'update', 'delete'] as const) informer.on(verb, (pod) => podsEver.set(pod.metadata!.uid!, pod as Pod))
  informer.on('error', (error) => { if (error.name !== 'AbortError') throw error })
  await informer.start()
  tap.teardown(() => informer.stop())
  return () => informer.list() as Pod[]
}

/** Installs Changewell with authentication by ServiceAccount, and creates the tenant `acme`. */
export async function installStore (replicas = 1): Promise<Installation> {
  const store = await Installation.install('config', { replicas, 'auth.serviceAccounts.enabled': true })
  await store.enableAuthentication()
  await store.request('POST', '/tenants', { name: 'acme' })
  return store
}

/** Sends a signal to the first container of a pod, without the knowledge of the kubelet. */
export async function signal (pod: Pod, name: 'SIGKILL' | 'SIGSTOP'): Promise<void> {
  const id = pod.status.containerStatuses![0]!.containerID!.replace('containerd://', '')
  await run('ctr', ['--namespace', 'k8s.io', 'tasks', 'kill', '--signal', name, id])
}

/** A namespace whose controller may read one tenant and its descendants. */
export class Team extends Namespace {
  readonly store: Installation
  readonly tenant: string

  constructor (store: Installation, name: string, tenant = `acme/${name}`) {
    super(name)
    this.store = store
    this.tenant = tenant
  }

  /** @param prepare runs before the controller is installed, and returns more options for Helm */
  static async install (store: Installation, name: string, prepare?: (team: Team) => Promise<string[]>): Promise<Team> {
    const team = new Team(store, name)
    await Namespace.create(name)
    await store.request('POST', '/tenants', { name: team.tenant })
    await store.changewell('rules', 'set', `user:kubernetes:system:serviceaccount:${name}:${release}`, '--read', team.tenant)
    const values = [`--set=url=${store.url}`, '--set=image.repository=changewell', '--set=resources.requests.cpu=10m']
    await helm('install', release, controllerChart, '--namespace', name, ...values, ...await prepare?.(team) ?? [])
    await team.settled(`deployment/${release}`)
    return team
  }

  get controller (): Pod {
    return podsNow().find(({ metadata: { namespace, name, deletionTimestamp } }) =>
      namespace === this.name && name.startsWith(release) && deletionTimestamp === undefined)!
  }

  /** Kills the controller. The kubelet starts it again. */
  async killController (): Promise<void> {
    const before = restartsOf(this.controller)
    await signal(this.controller, 'SIGKILL')
    await waitFor(() => restartsOf(this.controller) > before, 'the controller to restart', patienceSeconds)
  }

  log (): Promise<string> {
    return this.kubectl('logs', this.controller.metadata.name)
  }

  /** Returns the messages of the controller's warnings about the objects with this name. */
  async warnings (name: string): Promise<string> {
    const { items } = await this.get<{ items: CoreV1Event[] }>('events', `--field-selector=type=Warning,involvedObject.name=${name}`)
    return items.filter((event) => /changewell/.test(`${event.reportingComponent} ${event.source?.component}`)).map(({ message }) => message).join('\n')
  }

  /** Starts a workload with its own tenant, and waits until it responds with "hello". */
  async deploy (name: string, options: AppOptions = {}): Promise<App> {
    const app = new App(this, name, options)
    await app.createCollection()
    const { data, workload } = app.manifests()
    await this.apply(...data)
    // Pods that start without their values would first be replaced.
    await until(async () => (await app.configMap()).data !== undefined, `the values of ${name}`)
    await this.apply(...workload)
    await app.untilReported()
    return app
  }
}

export interface AppOptions {
  kind?: 'Deployment' | 'StatefulSet' | 'DaemonSet'
  replicas?: number
  /** How the pods read the ConfigMap. */
  source?: 'envFrom' | 'keys' | 'files'
  /** The pods also read a Secret with the same collection. */
  hasSecret?: boolean
  strategy?: object
  annotations?: Record<string, string>
  /** A tenant between those of the team and of the workload. */
  parent?: string
  /** The own keys of the collection. */
  values?: Record<string, string>
}

/** Only for the faults that need it, because a busy machine starts pods slowly. */
export const shortTimeout = { 'changewell.io/ready-timeout': '25s' }

/** A workload of `harness/busybox-service.sh`, with a Service, a ConfigMap and a tenant of the same name. */
export class App {
  readonly team: Team
  readonly name: string
  readonly options: AppOptions
  readonly workload: string
  readonly tenant: string
  readonly collection: string
  readonly url: string

  constructor (team: Team, name: string, options: AppOptions = {}) {
    this.team = team
    this.name = name
    this.options = options
    this.workload = `${(options.kind ?? 'Deployment').toLowerCase()}/${name}`
    this.tenant = [team.tenant, options.parent, name].filter(Boolean).join('/')
    this.collection = `${this.tenant}/env`
    this.url = `http://${name}.${team.name}.svc:8080/`
  }

  get #path (): string {
    return `/tenants/${encodeURIComponent(this.tenant)}`
  }

  async createCollection (): Promise<void> {
    const { store } = this.team
    await store.request('POST', '/tenants', { name: this.tenant })
    await store.request('POST', `${this.#path}/collections`, { name: 'env' })
    for (const [key, data] of Object.entries(this.options.values ?? { GREETING: 'hello', FAULT: 'none' })) {
      await store.request('PUT', `${this.#path}/collections/env/keys/${key}`, { data })
    }
  }

  manifests (): { data: object[], workload: object[] } {
    const { name, options: { kind = 'Deployment', replicas = 1, source = 'envFrom', hasSecret, strategy, annotations } } = this
    const labels = { app: name }
    const managed = { apiVersion: 'v1', metadata: { name, annotations: { 'changewell.io/collection': this.collection } } }
    const reads = {
      envFrom: { envFrom: [{ configMapRef: { name } }, ...hasSecret ? [{ secretRef: { name } }] : []] },
      keys: { env: ['GREETING', 'FAULT'].map((key) => ({ name: key, valueFrom: { configMapKeyRef: { name, key } } })) },
      files: { volumeMounts: [{ name: 'settings', mountPath: '/settings' }] },
    }
    const container = {
      name: 'service',
      image: images.busybox,
      ...reads[source],
      resources: { requests: { memory: '8Mi' }, limits: { memory: '64Mi' } },
      readinessProbe: { httpGet: { path: '/ready', port: 8080 }, periodSeconds: 2, timeoutSeconds: 2 },
      lifecycle: { preStop: { sleep: { seconds: 5 } } },
    }
    const volumes = source === 'files' ? [{ name: 'settings', configMap: { name } }] : undefined
    const template = { metadata: { labels }, spec: { containers: [container], volumes } }
    const spec = { selector: { matchLabels: labels }, template, strategy, ...kind !== 'DaemonSet' && { replicas } }
    return {
      data: [...hasSecret ? [{ kind: 'Secret', ...managed }] : [], { kind: 'ConfigMap', ...managed }],
      workload: [
        { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector: labels, ports: [{ port: 8080 }] } },
        { apiVersion: 'apps/v1', kind, metadata: { name, annotations }, spec },
      ],
    }
  }

  #select (pods: Iterable<Pod>, isExtra: boolean): Pod[] {
    return [...pods].filter(({ metadata: { namespace, labels = {} } }) =>
      namespace === this.team.name && labels.app === this.name && trialLabel in labels === isExtra)
  }

  /** The pods of the workload itself, except those that are being deleted. */
  get pods (): Pod[] {
    return this.#select(podsNow(), false).filter(({ metadata }) => metadata.deletionTimestamp === undefined)
  }

  get podsEver (): Pod[] {
    return this.#select(podsEver.values(), false)
  }

  get extraPodsEver (): Pod[] {
    return this.#select(podsEver.values(), true)
  }

  /** Waits until the pods are ready, the Service responds, and the cluster knows both. */
  async untilReported (): Promise<void> {
    let consumers: any[] = []
    await until(async () => {
      if (this.pods.length === 0 || !this.pods.every(isReady)) return false
      consumers = (await this.team.store.request('GET', `${this.#path}/consumers`)).consumers
      return consumers.some(({ instance }) => instance === `${this.team.name}/${this.workload}`) &&
        consumers.every(({ state, readiness }) => state === 'current' && readiness?.state === 'ready') &&
        await send(this.url).then(() => true, () => false)
    }, `${this.workload} to be ready and reported`, 150).catch((error) => { throw Object.assign(error, { consumers }) })
  }

  untilExtraPod (): Promise<void> {
    return waitFor(() => this.extraPodsEver.length > 0, `the extra pod of ${this.name}`, patienceSeconds)
  }

  /** Waits for the next new pod of the workload. */
  untilUpdating (): Promise<void> {
    const { length } = this.podsEver
    return waitFor(() => this.podsEver.length > length, `the rolling update of ${this.name}`, patienceSeconds)
  }

  untilBaking (): Promise<void> {
    return until(async () => (await this.rollout())?.stages[0].state === 'baking', `the stage of ${this.name} to bake`)
  }

  /** Waits until the extra pods and the copies are gone. */
  untilClean (): Promise<void> {
    return until(async () => {
      if (this.#select(podsNow(), true).length > 0) return false
      const copies = await this.team.kubectl('get', 'configmaps,secrets', `--selector=${trialLabel}`, '--output=name')
      return !copies.includes(`/${this.name}-`)
    }, `the extra pod and the copies of ${this.name} to disappear`, 90)
  }

  /** Returns the newest rollout of the tenant. */
  async rollout (): Promise<any> {
    const { rollouts } = await this.team.store.request('GET', `/rollouts?all=true&tenant=${this.tenant}`)
    return rollouts[0]
  }

  /** Writes a key with one stage, and waits for the result. */
  rollOut (key: string, value: string, stageSeconds = 3): Promise<Result> {
    return command(this.team.store, ['put', this.collection, key, '--text', value, '--stages', `5%:${stageSeconds}s`, '--wait', '2m'])
  }

  configMap (): Promise<{ data: Record<string, string>, metadata: { resourceVersion: string } }> {
    return this.team.get('configmap', this.name)
  }

  /** Returns the response of each pod of the workload, or its error. */
  greetings (): Promise<string[]> {
    return Promise.all(this.pods.map(({ status }) => send(`http://${status.podIP}:8080`).then((text) => text.trim(), String)))
  }

  async greeting (): Promise<string> {
    return (await send(this.url)).trim()
  }
}

export interface Result {
  status: number | null
  output: string
}

/** Runs `changewell`. A rollout that hangs ends as a failure of its own test. */
export async function command (store: Installation, args: string[], input = ''): Promise<Result> {
  const { status, stdout, stderr } = await attempt('timeout', ['6m', 'changewell', ...args], { ...store.commandOptions, input })
  return { status, output: stdout + stderr }
}

/** Returns the UIDs and the restart counts. */
export function livesOf (pods: Pod[]): string[] {
  return pods.map((pod) => `${pod.metadata.name} ${pod.metadata.uid}, ${restartsOf(pod)} restarts`).sort()
}

function restartedOf (app: App): string[] {
  return livesOf(app.podsEver.filter((pod) => restartsOf(pod) > 0))
}

export interface Course {
  stageSeconds?: number
  /** Runs beside the rollout. */
  during?: () => Promise<unknown>
  /** The number of pods that `during` itself creates. */
  podsCreated?: number
}

/** Rolls out the greeting "welcome". All pods must have it when the command ends, after a single rolling update. */
export async function assertArrives (t: Test, app: App, course: Course = {}): Promise<void> {
  const { stageSeconds, during, podsCreated = 0 } = course
  const [countBefore, restartedBefore] = [app.podsEver.length, restartedOf(app)]
  const [result] = await Promise.all([app.rollOut('GREETING', 'welcome', stageSeconds), during?.()])
  const greetings = await app.greetings()
  t.comment(result.output)
  t.equal(result.status, exitCodes.applied, 'the command succeeds')
  const replicas: number = (await app.team.get(app.workload)).spec.replicas ?? 1
  t.strictSame(greetings, Array(replicas).fill('welcome'), 'all pods have the value when the command ends')
  matches(t, await app.rollout(), { state: 'applied', verdict: { result: 'good' } })
  t.equal((await app.configMap()).data.GREETING, 'welcome', 'the ConfigMap has the value')
  await t.resolves(app.untilClean(), 'no extra pod or copy stays')
  t.equal(await app.greeting(), 'welcome', 'the Service responds with the value')
  t.equal(app.podsEver.length - countBefore, replicas + podsCreated, 'each pod is replaced once')
  t.strictSame(restartedOf(app), restartedBefore, 'no container restarts')
}

/** Rolls out a fault, which must reach neither the collection, nor the ConfigMap, nor a pod of the workload. */
export async function assertCaught (t: Test, app: App, fault: Fault, course: Course = {}): Promise<void> {
  const { stageSeconds, during, podsCreated = 0 } = course
  const countBefore = app.podsEver.length
  const { data, metadata } = await app.configMap()
  const [result] = await Promise.all([app.rollOut('FAULT', fault, stageSeconds), during?.()])
  t.comment(result.output)
  matches(t, result, { status: exitCodes.takenBack, output: reasons[fault] }, 'the command fails with the reason of Kubernetes')
  matches(t, await app.rollout(), { state: 'aborted', reason: reasons[fault], revision: undefined }, 'nothing is stored')
  await t.resolves(app.untilClean(), 'no extra pod or copy stays')
  matches(t, await app.configMap(), { data, metadata: { resourceVersion: metadata.resourceVersion } }, 'the ConfigMap is not written')
  t.equal(app.podsEver.length - countBefore, podsCreated, 'no pod is replaced')
  t.strictSame(restartedOf(app), [], 'no container restarts')
  t.equal(await app.greeting(), 'hello', 'the Service responds')
}

/** Writes a fault to a workload without a canary. The write must be undone, and the workload must recover by itself. */
export async function assertUndone (
  t: Test, app: App, fault: Fault, write: () => Promise<Result>, status = exitCodes.takenBack
): Promise<void> {
  const [{ length }, earlier] = [app.pods, app.podsEver.map(({ metadata }) => metadata.uid)]
  const result = await write()
  t.comment(result.output)
  matches(t, result, { status, output: reasons[fault] }, 'the command fails with the reason of Kubernetes')
  t.match(result.output, /undone/)
  t.equal(await app.team.store.changewell('get', app.collection, 'FAULT'), '"none"', 'the collection has the earlier value')
  await t.resolves(until(() => app.pods.length === length && app.pods.every(isReady), `${app.workload} to recover`, 120))
  await app.untilReported()
  t.equal((await app.configMap()).data.FAULT, 'none', 'the ConfigMap has the earlier value')
  t.strictSame(await app.greetings(), Array(length).fill('hello'), 'all pods respond')
  t.strictSame(app.extraPodsEver, [], 'no extra pod has started')
  const isNew = ({ metadata }: Pod): boolean => !earlier.includes(metadata.uid)
  const hashesOf = ({ metadata }: Pod): unknown => metadata.annotations?.['changewell.io/hashes']
  const withFault = app.podsEver.filter((pod) => isNew(pod) && hashesOf(pod) !== hashesOf(app.pods[0]!))
  t.equal(withFault.length, 1, 'the rolling update has stopped at its first pod')
  t.ok(app.pods.every(isNew), 'the undo has replaced all pods')
}
