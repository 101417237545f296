/*
 * Requests to the API server, as plain JSON. The typed calls of the library drop the fields that it
 * does not know, and an extra pod needs all fields of its template (docs/decisions/0196).
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { Agent, request, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'
import type { KubeConfig } from '@kubernetes/client-node'
import { ExplainedError } from '../../../../../lib/explained-error.ts'

const versions = {
  ConfigMap: 'v1',
  Secret: 'v1',
  Pod: 'v1',
  Event: 'v1',
  PersistentVolumeClaim: 'v1',
  Deployment: 'apps/v1',
  StatefulSet: 'apps/v1',
  DaemonSet: 'apps/v1',
  Lease: 'coordination.k8s.io/v1',
}

export type Kind = keyof typeof versions

/** The method and the content type of each verb. */
const verbs = {
  get: ['GET', 'application/json'],
  create: ['POST', 'application/json'],
  update: ['PUT', 'application/json'],
  patch: ['PATCH', 'application/merge-patch+json'],
  apply: ['PATCH', 'application/apply-patch+yaml'],
  delete: ['DELETE', 'application/json'],
} as const

export interface Call {
  verb: keyof typeof verbs
  kind: Kind
  /** Without a name, `get` returns a list. */
  name?: string
  query?: Record<string, string>
  body?: object
  timeoutMs?: number
}

/** The API server has refused a request. */
export class KubernetesError extends Error {
  readonly status: number

  constructor (status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** An admission webhook can take 30 seconds. */
const timeoutMsDefault = 35_000

/** The objects of one namespace. */
export class Api {
  readonly namespace: string
  readonly #config: KubeConfig
  readonly #agent = new Agent({ keepAlive: true })

  private constructor (config: KubeConfig, namespace: string) {
    this.#config = config
    this.namespace = namespace
  }

  /** Uses `KUBECONFIG`, `~/.kube/config` or the ServiceAccount of the pod, in this order. */
  static async open (namespace: string | undefined): Promise<Api> {
    const { KubeConfig } = await import('@kubernetes/client-node').catch((error: Error) => {
      throw new ExplainedError(`cannot load the client for Kubernetes: ${error.message}\n` +
        'Install it: npm install @kubernetes/client-node@1.4')
    })
    const config = new KubeConfig()
    try {
      config.loadFromDefault()
    } catch (error) {
      throw new ExplainedError(`cannot read the kubeconfig: ${(error as Error).message}`)
    }
    if (config.getCurrentCluster()?.server.startsWith('https:') !== true) {
      throw new ExplainedError('found no Kubernetes cluster with HTTPS. Run the controller in a ' +
        'pod, or set KUBECONFIG.')
    }
    const context = config.getContextObject(config.getCurrentContext())
    return new Api(config, namespace ?? context?.namespace ?? 'default')
  }

  /** @throws KubernetesError, or the error of the connection */
  async call<Result> (call: Call): Promise<Result> {
    return JSON.parse(await text(await this.stream(call)))
  }

  /** Like `call`, but returns the response as soon as it starts. */
  async stream (call: Call): Promise<IncomingMessage> {
    const { verb, kind, body, timeoutMs = timeoutMsDefault } = call
    const [method, contentType] = verbs[verb]
    const content = Buffer.from(contentOf(call))
    const options: RequestOptions = {
      method,
      headers: { 'content-type': contentType, 'content-length': content.length },
      signal: AbortSignal.timeout(timeoutMs),
    }
    await this.#config.applyToHTTPSOptions(options)
    // The agent of the library would make a handshake for each request.
    if (this.#config.getCurrentCluster()!.proxyUrl === undefined) options.agent = this.#agent

    // The response also reports an error that comes after the headers.
    const sent = request(this.#urlOf(call), options).on('error', () => {}).end(content)
    const [response] = await once(sent, 'response') as [IncomingMessage]
    const status = response.statusCode!
    if (status < 300) return response
    const message = messageIn(await text(response))
    // The message of an admission policy can quote the data.
    const mayQuoteSecret = kind === 'Secret' && body !== undefined
    const reason = mayQuoteSecret ? undefined : message
    throw new KubernetesError(status, reason ?? `status ${status} (${response.statusMessage})`)
  }

  #urlOf ({ verb, kind, name = '', query }: Call): string {
    const server = this.#config.getCurrentCluster()!.server.replace(/\/$/, '')
    const root = versions[kind] === 'v1' ? 'api/v1' : `apis/${versions[kind]}`
    const list = `${server}/${root}/namespaces/${this.namespace}/${kind.toLowerCase()}s`
    const path = verb === 'create' || name === '' ? list : `${list}/${name}`
    return `${path}?${new URLSearchParams(query)}`
  }
}

function contentOf ({ verb, kind, body }: Call): string {
  if (body === undefined) return ''
  const isObject = verb !== 'patch' && verb !== 'delete'
  return JSON.stringify(isObject ? { apiVersion: versions[kind], kind, ...body } : body)
}

/** A proxy can respond with a page instead of a `Status`. */
function messageIn (body: string): string | undefined {
  try {
    return JSON.parse(body).message
  } catch {
    return undefined
  }
}
