import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { RequestContext, ResponseContext, V1Lease, V1Pod, V1PodList } from '@kubernetes/client-node'
import { CoordinationV1Api, CoreV1Api, KubeConfig, Observable, Watch } from '../../lib/kubernetes-client.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { DiscoveryError } from '../provider.ts'
import { toKubernetesError, KubernetesError, statusOf, type Right } from './failure.ts'

export interface ApiOptions {
  /** Directory with the files `token` and `ca.crt`, as mounted by Kubernetes. */
  serviceAccountDir: string
  namespace: string
  /** URL of the API server (https://host:port). Null to use the environment variables of the pod. */
  server: string | null
}

/** A watch event. In a BOOKMARK event, `pod` contains only a resource version. */
export interface WatchEvent {
  type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'
  pod: V1Pod
}

/** Timeout for a call. The server may process the call even after the timeout. */
const callTimeoutMs = 10_000

/**
 * The server ends a watch after the requested time. If the watch is still open after this additional time, the
 * connection is dead.
 */
const watchGraceMs = 5000

const merge = 'application/merge-patch+json'

/** The calls to the API server, each with the permission that it needs. */
export class Api {
  readonly server: string
  readonly namespace: string
  readonly #config: KubeConfig
  readonly #core: CoreV1Api
  readonly #coordination: CoordinationV1Api

  /** @throws DiscoveryError outside of a pod, if no server is given */
  constructor ({ serviceAccountDir, namespace, server }: ApiOptions) {
    const config = new KubeConfig()
    if (server === null) {
      throw new DiscoveryError('DISCOVERY_SETTINGS', 'CHANGEWELL_DISCOVERY is kubernetes, but this process does not run in a pod: KUBERNETES_SERVICE_HOST is not set.')
    }
    this.server = server
    this.namespace = namespace
    const tokenPath = join(serviceAccountDir, 'token')
    // Reads the token file for each call, because tokens are rotated. The library would cache the token for a minute.
    config.addAuthenticator({
      isAuthProvider: () => true,
      applyAuthentication: async (_user, options) => {
        const token = (await readFile(tokenPath, 'utf8')).trim()
        Object.assign(options.headers!, { Authorization: `Bearer ${token}` })
      },
    })
    config.loadFromClusterAndUser(
      { name: 'in-cluster', server: this.server, caFile: join(serviceAccountDir, 'ca.crt'), skipTLSVerify: false },
      { name: 'service-account' })
    this.#config = config
    this.#core = config.makeApiClient(CoreV1Api)
    this.#coordination = config.makeApiClient(CoordinationV1Api)
  }

  /** Returns all pods that match the selector. The result is consistent, not from a cache of the server. */
  listPods (labelSelector: string, signal: AbortSignal): Promise<V1PodList> {
    const { namespace } = this
    return this.#call(`list pods in the namespace ${namespace}`, right('', 'pods', 'list'), signal,
      (options) => this.#core.listNamespacedPod({ namespace, labelSelector }, options))
  }

  readPod (name: string, signal: AbortSignal): Promise<V1Pod> {
    const { namespace } = this
    return this.#call(`read the pod ${name} in the namespace ${namespace}`, right('', 'pods', 'get'), signal,
      (options) => this.#core.readNamespacedPod({ namespace, name }, options))
  }

  /** Fails if the pod has a different uid, because a newer pod can have the same name. */
  async annotatePod (
    name: string, uid: string, annotations: Record<string, string | null>, signal: AbortSignal
  ): Promise<void> {
    const { namespace } = this
    const body = { metadata: { uid, annotations } }
    await this.#call(`patch the pod ${name} in the namespace ${namespace}`, right('', 'pods', 'patch'), signal,
      (options) => this.#core.patchNamespacedPod({ namespace, name, body }, options), merge)
  }

  /** Returns null if the Lease does not exist. */
  async readLease (name: string, signal: AbortSignal): Promise<V1Lease | null> {
    const { namespace } = this
    try {
      return await this.#call(`read the Lease ${name} in the namespace ${namespace}`, right('coordination.k8s.io', 'leases', 'get'), signal,
        (options) => this.#coordination.readNamespacedLease({ namespace, name }, options))
    } catch (error) {
      if ((error as KubernetesError).status === 404) return null
      throw error
    }
  }

  /** Returns false if the Lease already exists. */
  async createLease (body: V1Lease, signal: AbortSignal): Promise<boolean> {
    const { namespace } = this
    try {
      await this.#call(`create the Lease ${body.metadata!.name} in the namespace ${namespace}`, right('coordination.k8s.io', 'leases', 'create'), signal,
        (options) => this.#coordination.createNamespacedLease({ namespace, body }, options))
      return true
    } catch (error) {
      if ((error as KubernetesError).status === 409) return false
      throw error
    }
  }

  /** Fails with status 409 if the Lease changed since it was read. */
  async replaceLease (body: V1Lease, signal: AbortSignal): Promise<void> {
    const { namespace } = this
    const name = body.metadata!.name!
    await this.#call(`update the Lease ${name} in the namespace ${namespace}`, right('coordination.k8s.io', 'leases', 'update'), signal,
      (options) => this.#coordination.replaceNamespacedLease({ namespace, name, body }, options))
  }

  /**
   * Watches the pods for changes after a resource version. The server ends the watch after the given time.
   *
   * @throws KubernetesError with status 410 when the resource version has expired
   */
  async watchPods (
    labelSelector: string, resourceVersion: string, seconds: number, signal: AbortSignal,
    onEvent: (event: WatchEvent) => void
  ): Promise<void> {
    const { namespace } = this
    const path = `/api/v1/namespaces/${namespace}/pods`
    const query = { labelSelector, resourceVersion, timeoutSeconds: seconds, allowWatchBookmarks: true }
    const watch = new Watch(this.#config)
    const what = `watch pods in the namespace ${namespace}`
    let failure: unknown = null
    await withDeadline(seconds * 1000 + watchGraceMs, signal, (ended) => new Promise<void>((resolve) => {
      ended.addEventListener('abort', () => resolve(), { once: true })
      watch.watch(path, query, (type: string, object: V1Pod & { code?: number, message?: string }) => {
        if (ended.aborted) return
        // The server sends errors as events. The library ignores exceptions from this callback.
        if (type === 'ERROR') failure ??= Object.assign(new Error(object.message), { code: object.code })
        else onEvent({ type: type as WatchEvent['type'], pod: object })
      }, (error: unknown) => {
        // If `ended` is aborted, ignore the error: it only reports that the code below aborted the watch.
        if (!ended.aborted) failure ??= error ?? null
        resolve()
      }).then((controller) => {
        if (ended.aborted) controller.abort()
        else ended.addEventListener('abort', () => controller.abort(), { once: true })
      }, (error: unknown) => {
        if (!ended.aborted) failure ??= error
        resolve()
      })
    }))
    signal.throwIfAborted()
    if (failure !== null) throw toKubernetesError(failure, what, right('', 'pods', 'watch'), this.server)
  }

  async #call<Result> (
    what: string, needs: Right, signal: AbortSignal, call: (options: CallOptions) => Promise<Result>,
    contentType?: string
  ): Promise<Result> {
    const attempt = (): Promise<Result> => (
      withDeadline(callTimeoutMs, signal, (limited) => call(this.#options(limited, contentType))))
    try {
      try {
        return await attempt()
      } catch (error) {
        // The token may have been rotated after it was read.
        if (statusOf(error) !== 401) throw error
        return await attempt()
      }
    } catch (error) {
      signal.throwIfAborted()
      throw toKubernetesError(error, what, needs, this.server)
    }
  }

  #options (signal: AbortSignal, contentType: string | undefined): CallOptions {
    return {
      middlewareMergeStrategy: 'append',
      middleware: [{
        pre: (context: RequestContext) => {
          context.setSignal(signal)
          if (contentType !== undefined) context.setHeaderParam('Content-Type', contentType)
          return new Observable(Promise.resolve(context))
        },
        post: (context: ResponseContext) => new Observable(Promise.resolve(context)),
      }],
    }
  }
}

type CallOptions = NonNullable<Parameters<CoreV1Api['readNamespacedPod']>[1]>

function right (group: Right['group'], resource: Right['resource'], verb: Right['verb']): Right {
  return { group, resource, verb }
}
