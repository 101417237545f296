/*
 * Requests to the API server, as plain JSON. The typed calls of the library drop the fields that it
 * does not know, and an extra pod needs all fields of its template (docs/decisions/0196).
 */
import type { IncomingMessage } from 'node:http'
import { request, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Server } from './server.ts'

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
  readonly #server: Server

  constructor (server: Server, namespace = server.namespace ?? 'default') {
    this.#server = server
    this.namespace = namespace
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
    }
    await this.#server.authorize(options)
    const response = await send(this.#urlOf(call), options, content, timeoutMs)
    const status = response.statusCode!
    if (status < 300) return response
    const message = messageIn(await text(response))
    // The message of an admission policy can quote the data.
    const mayQuoteSecret = kind === 'Secret' && body !== undefined
    const reason = mayQuoteSecret ? undefined : message
    throw new KubernetesError(status, reason ?? `status ${status} (${response.statusMessage})`)
  }

  #urlOf ({ verb, kind, name = '', query }: Call): string {
    const root = versions[kind] === 'v1' ? 'api/v1' : `apis/${versions[kind]}`
    const list = `${this.#server.url}/${root}/namespaces/${this.namespace}/${kind.toLowerCase()}s`
    const path = verb === 'create' || name === '' ? list : `${list}/${name}`
    return `${path}?${new URLSearchParams(query)}`
  }
}

/** The timeout includes the body of the response, which then fails. */
function send (
  url: string, options: RequestOptions, content: Buffer, timeoutMs: number
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    let response: IncomingMessage | undefined
    const sent = request(url, options, (received) => resolve(response = received))
    const timer = setTimeout(() => {
      const error = new Error(`the API server has not responded for ${timeoutMs / 1000} seconds`)
      const open = response ?? sent
      open.destroy(error)
    }, timeoutMs)
    sent.on('error', reject).on('close', () => clearTimeout(timer)).end(content)
  })
}

function contentOf ({ verb, kind, body }: Call): string {
  if (body === undefined) return ''
  const isObject = verb !== 'patch' && verb !== 'delete'
  const json = JSON.stringify(isObject ? { apiVersion: versions[kind], kind, ...body } : body)
  // The server reads the body of `apply` as YAML, which refuses or changes these characters.
  return json.replace(/[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g, (character) => (
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`))
}

/** A proxy can respond with a page instead of a `Status`. */
function messageIn (body: string): string | undefined {
  try {
    return JSON.parse(body).message
  } catch {
    return undefined
  }
}
