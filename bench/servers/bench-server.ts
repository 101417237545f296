import { once } from 'node:events'
import { request as requestPlain, type Agent, type IncomingMessage } from 'node:http'
import { request as requestTls } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Target } from '../load-generator/connect.ts'

/**
 * A server to measure. Its functions build requests for the API of this server. A function such as `put` builds
 * equivalent requests for all servers. Values are JSON texts. Keys consist of `[a-z0-9-]` and are the same for all
 * servers.
 */
export interface BenchServer extends Target {
  name: string
  /** Process id of the server that gets the requests. Its CPU time is measured. */
  pid: number
  /** Process ids of all cluster nodes, starting with `pid`. */
  pids: number[]
  put: (key: string, value: string) => Buffer
  get: (key: string) => Buffer
  stop: () => Promise<void>
}

/** Thrown for a response with an error status. */
export class ResponseError extends Error {
  readonly status: number

  constructor (request: string, status: number, content: string) {
    super(`${request} failed with status ${status}: ${content}`)
    this.status = status
  }
}

/**
 * Sends one request and returns the body of the response. Without an agent, the request has its own connection.
 *
 * @throws ResponseError when the response has an error status
 */
export async function sendRequest (
  { port, ca, client, agent, signal }: Target & { agent?: Agent, signal?: AbortSignal },
  method: string, path: string, body?: object
): Promise<string> {
  const headers = body === undefined ? {} : { 'content-type': 'application/json' }
  const options = { host: '127.0.0.1', port, path, method, headers, agent: agent ?? false, signal }
  const outgoing = ca === undefined ? requestPlain(options) : requestTls({ ...options, ca, ...client })
  outgoing.end(body === undefined ? undefined : JSON.stringify(body))
  const [response] = await once(outgoing, 'response') as [IncomingMessage]
  const content = await text(response)
  const status = response.statusCode!
  if (status < 200 || status > 299) throw new ResponseError(`${method} ${path}`, status, content)
  return content
}
