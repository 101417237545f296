import { readFile } from 'node:fs/promises'
import { isIPv6 } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { isWildcard, joinAddress } from './address.ts'
import { Api } from './kubernetes/api.ts'
import { ClusterLease } from './kubernetes/cluster-lease.ts'
import { annotations, type Pod } from './kubernetes/pod.ts'
import { Pods } from './kubernetes/pods.ts'
import {
  DiscoveryError, type Advertised, type Candidate, type Claim, type DiscoveryLogger, type Listening, type Proposed,
  type Provider, type ProviderContext, type Self,
} from './provider.ts'

export interface KubernetesSettings {
  /** Namespace of the pods. Empty to use the namespace of the service account. */
  namespace: string
  /** Label selector for the pods of the cluster, including this pod. */
  selector: string
  /** Name of the container port for peers. */
  portName: string
  /** Name of the Lease that stores the cluster id. Each cluster needs its own Lease. */
  lease: string
  /** Name of this pod. Empty to use the host name. */
  pod: string
  /** Directory with the files `token`, `ca.crt` and `namespace`. */
  serviceAccountDir: string
  /** URL of the API server (https://host:port). Null outside of a pod. */
  server?: string | null
  /** Interval for listing all pods, in addition to the watch. */
  listSeconds?: number
}

const listSecondsDefault = 60

/** Finds peers among the pods of a namespace, through the Kubernetes API. */
export default async function openKubernetes (context: ProviderContext<KubernetesSettings>): Promise<Provider> {
  const { settings, logger } = context
  const { serviceAccountDir, server = null } = settings
  const namespace = settings.namespace || await namespaceOf(serviceAccountDir)
  const api = new Api({ serviceAccountDir, namespace, server })
  return new KubernetesProvider(api, settings, logger)
}

async function namespaceOf (serviceAccountDir: string): Promise<string> {
  const path = join(serviceAccountDir, 'namespace')
  try {
    return (await readFile(path, 'utf8')).trim()
  } catch (error) {
    throw settingsError(`cannot read the namespace from ${path} (${(error as Error).message}). Mount the service account token in the pod ` +
      '(automountServiceAccountToken), or set CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR', error)
  }
}

class KubernetesProvider implements Provider {
  readonly name = 'kubernetes'
  readonly decidesAlone = false
  readonly #settings: KubernetesSettings
  readonly #logger: DiscoveryLogger
  readonly #api: Api
  readonly #podName: string
  readonly #pods: Pods
  readonly #lease: ClusterLease
  readonly #listeners = new Set<() => void>()
  readonly #closing = new AbortController()
  #podUid: string | null = null
  #self: Self | null = null
  /** Null until `claim` succeeds or this node publishes its cluster id. */
  #clusterId: string | null = null
  #repairing: Promise<void> | null = null

  constructor (api: Api, settings: KubernetesSettings, logger: DiscoveryLogger) {
    const { selector, portName, lease, listSeconds = listSecondsDefault } = settings
    this.#settings = settings
    this.#logger = logger
    this.#api = api
    this.#podName = settings.pod || hostname()
    this.#pods = new Pods({
      api,
      selector,
      portName,
      ownName: this.#podName,
      listSeconds,
      logger,
      onChange: () => { for (const listener of this.#listeners) listener() },
      onList: () => this.#repair(),
    })
    this.#lease = new ClusterLease({
      api, name: lease, logger, pods: async (signal) => (await this.#pods.list(signal)).pods,
    })
    this.#pods.start()
  }

  async claim (proposed: Proposed, signal: AbortSignal): Promise<Claim> {
    const claim = await this.#lease.claim(proposed, signal)
    this.#clusterId = claim.forms ? proposed.clusterId : claim.clusterId
    return claim
  }

  async candidates (signal: AbortSignal): Promise<Candidate[]> {
    const pods = await this.#clusterPods(signal)
    return pods
      .filter(({ name }) => name !== this.#podName)
      .sort((one, other) => this.#rank(one) - this.#rank(other) || (one.name < other.name ? -1 : 1))
      .flatMap((pod) => {
        const peerAddress = this.#addressOf(pod)
        return peerAddress === null ? [] : [{ peerAddress, id: pod.nodeId, source: `the pod ${pod.name}` }]
      })
  }

  async resolve (id: string, signal: AbortSignal): Promise<string | null> {
    const pods = (await this.#clusterPods(signal)).filter(({ nodeId }) => nodeId === id)
    // Sorts running pods before terminating pods, then newer pods before older pods. A new pod can reuse the volume of
    // an old pod, and then has the same node id.
    pods.sort((one, other) => (
      Number(one.isTerminating) - Number(other.isTerminating) || other.createdAt - one.createdAt))
    return pods.map((pod) => this.#addressOf(pod)).find((address) => address !== null) ?? null
  }

  /**
   * Lists the pods again. Returns true if no pod has this node id. Returns false if a pod has not published its node id
   * yet, because the pod could have this id.
   */
  async isGone (id: string, signal: AbortSignal): Promise<boolean> {
    const { pods } = await this.#pods.list(signal)
    return [...pods.values()].filter((pod) => this.#isInCluster(pod))
      .every(({ nodeId }) => nodeId !== null && nodeId !== id)
  }

  async readyIds (signal: AbortSignal): Promise<string[]> {
    const pods = (await this.#clusterPods(signal)).filter(({ isReady, isTerminating }) => isReady && !isTerminating)
    return pods.flatMap(({ nodeId }) => nodeId ?? [])
  }

  watch (changed: () => void): () => void {
    const listener = (): void => changed()
    this.#listeners.add(listener)
    return () => { this.#listeners.delete(listener) }
  }

  async publish (self: Self, signal: AbortSignal): Promise<void> {
    this.#self = self
    await this.#annotate(self, signal)
    if (self.clusterId === null) return
    this.#clusterId = self.clusterId
    await this.#lease.restore(self.clusterId, self.nodeId, signal)
  }

  async advertise ({ peer, api }: Listening, signal: AbortSignal): Promise<Advertised> {
    const { portName } = this.#settings
    const pod = (await this.#pods.known(signal)).get(this.#podName)
    if (pod === undefined || pod.ip === null) {
      throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `the pod ${this.#podName} has no IP address yet`)
    }
    for (const [{ host }, setting] of [[peer, 'CHANGEWELL_PEER_HOST'], [api, 'CHANGEWELL_HOST']] as const) {
      // 0.0.0.0 does not accept IPv6 connections, but :: accepts both families.
      const isReachable = isWildcard(host) ? isIPv6(host) || !isIPv6(pod.ip) : host === pod.ip
      if (!isReachable) {
        throw settingsError(`${setting} is ${host}, but the IP address of the pod ${this.#podName} is ${pod.ip}. Set ${setting} to ${isIPv6(pod.ip) ? '::' : '0.0.0.0 (or ::)'}`)
      }
    }
    if (pod.port !== peer.port) {
      throw settingsError(pod.port === null
        ? `the pod ${this.#podName} has no container port named ${portName}. Add this port to the pod with containerPort ${peer.port}, or set ` +
          'CHANGEWELL_KUBERNETES_PORT_NAME to the name of the container port for peers'
        : `the container port ${portName} of the pod ${this.#podName} is ${pod.port}, but CHANGEWELL_PEER_PORT is ${peer.port}. Set both to ` +
          'the same port, or set CHANGEWELL_KUBERNETES_PORT_NAME to the name of the container port for peers')
    }
    return {
      peerAddress: joinAddress(pod.ip, peer.port),
      apiAddress: joinAddress(pod.ip, api.port),
      reason: `IP address of the pod ${this.#podName}`,
    }
  }

  async close (): Promise<void> {
    this.#closing.abort()
    this.#listeners.clear()
    await this.#pods.close()
    await this.#repairing
  }

  async #annotate (self: Self, signal: AbortSignal): Promise<void> {
    this.#podUid ??= (await this.#api.readPod(this.#podName, signal)).metadata!.uid!
    await this.#api.annotatePod(this.#podName, this.#podUid, {
      [annotations.nodeId]: self.nodeId,
      [annotations.clusterId]: self.clusterId,
      [annotations.lease]: this.#settings.lease,
    }, signal)
  }

  /**
   * Runs each time the provider has listed the pods. Restores the Lease and the annotations of this pod if they were
   * changed.
   */
  #repair (): void {
    const self = this.#self
    if (self === null || this.#repairing !== null) return
    this.#repairing = this.#repairNow(self)
      .catch((error: Error) => {
        if (!this.#closing.signal.aborted) this.#logger.warn({ err: error }, 'failed to check the pod annotations and the lease')
      })
      .finally(() => { this.#repairing = null })
  }

  async #repairNow (self: Self): Promise<void> {
    const { signal } = this.#closing
    const pod = (await this.#pods.known(signal)).get(this.#podName)
    const { lease } = this.#settings
    const isAnnotated = pod?.nodeId === self.nodeId && pod.clusterId === self.clusterId && pod.lease === lease
    if (!isAnnotated) await this.#annotate(self, signal)
    if (self.clusterId !== null) await this.#lease.restore(self.clusterId, self.nodeId, signal)
  }

  async #clusterPods (signal: AbortSignal): Promise<Pod[]> {
    return [...(await this.#pods.known(signal)).values()].filter((pod) => !pod.hasEnded && this.#isInCluster(pod))
  }

  /**
   * Returns false for a pod of another cluster, because the selector can also match such pods. Returns true for a pod
   * without annotations, because the pod may belong to this cluster. The node verifies the cluster id when it joins.
   */
  #isInCluster (pod: Pod): boolean {
    if (pod.lease !== null && pod.lease !== this.#settings.lease) return false
    return pod.clusterId === null || this.#clusterId === null || pod.clusterId === this.#clusterId
  }

  /** Sorts ready members first and terminating pods last. */
  #rank (pod: Pod): number {
    return (pod.isTerminating ? 4 : 0) + (pod.clusterId === null ? 2 : 0) + (pod.isReady ? 0 : 1)
  }

  #addressOf ({ ip, port }: Pod): string | null {
    return ip === null || port === null ? null : joinAddress(ip, port)
  }
}

function settingsError (message: string, cause?: unknown): DiscoveryError {
  return new DiscoveryError('DISCOVERY_SETTINGS', `${message}.`, { cause })
}
