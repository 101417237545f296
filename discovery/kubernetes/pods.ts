import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs, withJitter } from '../../lib/retry.ts'
import { untilAborted } from '../../lib/deadline.ts'
import { DiscoveryError, type DiscoveryLogger } from '../provider.ts'
import type { Api, WatchEvent } from './api.ts'
import { KubernetesError } from './failure.ts'
import { podOf, type Pod } from './pod.ts'

export interface PodsOptions {
  api: Api
  selector: string
  portName: string
  /** Name of this pod. A list without this pod is invalid. */
  ownName: string
  /** Interval for listing all pods, in addition to the watch. */
  listSeconds: number
  logger: DiscoveryLogger
  /** Called after a pod has changed. */
  onChange: () => void
  /** Called after each list of pods. */
  onList: () => void
}

const backoffMinMs = 200
const backoffMaxMs = 30_000

/**
 * A watch that ends before this time counts as a failure. Otherwise a watch that always ends immediately would be
 * reopened without delay.
 */
const watchMinMs = 1000

/**
 * Tracks the pods that match the selector, with a watch and periodic lists. Keeps the last known state when the API
 * server fails or returns an implausible list. The informer of the library would stop after most errors, and accept an
 * empty list.
 */
export class Pods {
  readonly #options: PodsOptions
  readonly #closing = new AbortController()
  #running: Promise<void> | null = null
  #refreshing: Promise<void> | null = null
  #pods: Map<string, Pod> | null = null
  #version: string | null = null
  #listedAt = 0
  #reportedError = ''

  constructor (options: PodsOptions) {
    this.#options = options
  }

  start (): void {
    this.#running ??= this.#run()
  }

  async close (): Promise<void> {
    this.#closing.abort()
    await this.#running
  }

  /**
   * Returns the tracked pods. Waits for the first list if necessary.
   *
   * @throws DiscoveryError
   */
  async known (signal: AbortSignal): Promise<ReadonlyMap<string, Pod>> {
    if (this.#pods === null) await untilAborted(this.#refresh(), signal)
    return this.#pods!
  }

  /**
   * Requests a new list of pods from the API server. Does not change the tracked pods.
   *
   * @throws DiscoveryError
   */
  async list (signal: AbortSignal): Promise<{ pods: Map<string, Pod>, version: string }> {
    const { api, selector, portName, ownName } = this.#options
    const { items, metadata } = await api.listPods(selector, signal)
    const pods = new Map(items.map((item) => podOf(item, portName)).map((pod) => [pod.name, pod]))
    if (!pods.has(ownName)) {
      const found = pods.size === 0 ? 'none' : [...pods.keys()].join(', ')
      throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `the selector ${selector} does not match this pod, ${ownName}. It matches ` +
        `these pods in the namespace ${api.namespace}: ${found}. Change the labels of the pod, ` +
        'CHANGEWELL_KUBERNETES_SELECTOR or CHANGEWELL_KUBERNETES_POD.')
    }
    return { pods, version: metadata?.resourceVersion ?? '' }
  }

  async #run (): Promise<void> {
    const { signal } = this.#closing
    let failures = 0
    while (!signal.aborted) {
      try {
        if (this.#version === null || this.#msUntilList() <= 0) await this.#refresh()
        const startedAt = performance.now()
        await this.#watch(signal)
        failures = performance.now() - startedAt < watchMinMs ? failures + 1 : 0
        if (failures > 1) await this.#pause(failures, null)
      } catch (error) {
        if (signal.aborted) break
        failures++
        await this.#handleFailure(error as Error, failures)
      }
    }
  }

  /** Sends one list request at a time, because an older result could replace a newer result. */
  #refresh (): Promise<void> {
    this.#refreshing ??= this.#refreshNow().finally(() => { this.#refreshing = null })
    return this.#refreshing
  }

  async #refreshNow (): Promise<void> {
    const { logger, onList } = this.#options
    const { pods, version } = await this.list(this.#closing.signal)
    this.#listedAt = performance.now()
    this.#version = version
    if (this.#reportedError !== '') logger.info({ pods: [...pods.keys()] }, 'API server is reachable again')
    this.#reportedError = ''
    const before = this.#pods
    this.#pods = pods
    if (before === null || textOf(before) !== textOf(pods)) this.#options.onChange()
    onList()
  }

  /** Watches pods until the next list is due. */
  async #watch (signal: AbortSignal): Promise<void> {
    const { api, selector } = this.#options
    const seconds = Math.max(1, Math.ceil(this.#msUntilList() / 1000))
    await api.watchPods(selector, this.#version!, seconds, signal, (event) => this.#apply(event))
  }

  #apply ({ type, pod: object }: WatchEvent): void {
    const { portName, ownName, onChange, logger } = this.#options
    this.#version = object.metadata?.resourceVersion ?? this.#version
    if (type === 'BOOKMARK') return
    const pod = podOf(object, portName)
    const before = this.#pods!.get(pod.name)
    if (type === 'DELETED') {
      // The event for a new pod with the same name can arrive before the deletion event of the old pod.
      if (before === undefined || before.uid !== pod.uid) return
      if (pod.name === ownName) logger.error({ pod: pod.name }, 'API server reports the pod of this node as deleted')
      this.#pods!.delete(pod.name)
    } else {
      this.#pods!.set(pod.name, pod)
    }
    if (type === 'DELETED' || JSON.stringify(before) !== JSON.stringify(pod)) onChange()
  }

  async #handleFailure (error: Error, failures: number): Promise<void> {
    const { logger } = this.#options
    const { status = null, retryAfterMs = null } = error as Partial<KubernetesError>
    if (status === 410) {
      // The server no longer has the missed events, so a new list is needed.
      this.#version = null
      logger.info({ err: error }, 'pod watch expired, listing pods again')
      if (failures === 1) return
    } else if (error.message !== this.#reportedError) {
      this.#reportedError = error.message
      const isRefused = error instanceof DiscoveryError && error.code === 'DISCOVERY_REFUSED'
      logger[isRefused ? 'error' : 'warn']({ err: error, knownPods: this.#pods?.size ?? null },
        this.#pods === null ? 'failed to list pods, retrying' : 'failed to watch pods, keeping the last known state')
    }
    await this.#pause(failures, retryAfterMs)
  }

  /** Waits with exponential backoff and jitter, up to 30 seconds. */
  async #pause (failures: number, atLeastMs: number | null): Promise<void> {
    const wait = Math.max(withJitter(backoffMs(failures, backoffMinMs, backoffMaxMs)), atLeastMs ?? 0)
    await sleep(wait, undefined, { signal: this.#closing.signal }).catch(() => {})
  }

  #msUntilList (): number {
    return this.#listedAt + this.#options.listSeconds * 1000 - performance.now()
  }
}

function textOf (pods: ReadonlyMap<string, Pod>): string {
  return JSON.stringify([...pods].sort(([one], [other]) => one < other ? -1 : 1))
}
