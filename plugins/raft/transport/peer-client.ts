import { once } from 'node:events'
import { request, type IncomingMessage, type RequestOptions } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import { splitAddress } from '../../../discovery/address.ts'
import { callerHeaders, type Caller, type Connect } from './index.ts'

/** How this node connects to peers, and how it identifies itself to them. */
export interface PeerClient {
  connect: Connect
  self: () => Caller
}

/** An HTTP request to a peer failed or was refused. */
export class PeerCallError extends Error {
  /** Error code in the response. Null if the response has no code or did not arrive. */
  readonly code: string | null
  constructor (message: string, code: string | null = null, options?: ErrorOptions) {
    super(message, options)
    this.name = 'PeerCallError'
    this.code = code
  }
}

const responseTimeoutMs = 10_000

/** Maximum pause between the chunks of a response body. */
const idleTimeoutMs = 30_000

/** Error codes that only the client port returns. */
const clientPortCodes: ReadonlySet<string> = new Set(['ROUTE_NOT_FOUND', 'UNAUTHENTICATED'])

/** Sends a GET request. The caller reads the body of the response. */
export async function openPeer (
  client: PeerClient, address: string, path: string, signal?: AbortSignal
): Promise<IncomingMessage> {
  const options = { ...requestOptions(client, address), path }
  const outgoing = request(signal === undefined ? options : { ...options, signal }).on('error', ignoreError)
  const timer = setTimeout(() => outgoing.destroy(timeoutError(responseTimeoutMs)), responseTimeoutMs)
  outgoing.end()
  try {
    const [response] = await once(outgoing, 'response') as [IncomingMessage]
    return response.setTimeout(idleTimeoutMs, () => response.destroy(new Error(`no data for ${idleTimeoutMs} ms`)))
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Sends a POST request with a JSON body. Resolves to the JSON of the response.
 *
 * @throws PeerCallError
 */
export async function postPeer (
  client: PeerClient, address: string, path: string, body: unknown, timeoutMs = responseTimeoutMs
): Promise<unknown> {
  const text = JSON.stringify(body)
  const options = requestOptions(client, address)
  const outgoing = request({
    ...options,
    path,
    method: 'POST',
    headers: { ...options.headers, 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) },
  }).on('error', ignoreError)
  let timedOut: Error | null = null
  const timer = setTimeout(() => outgoing.destroy(timedOut = timeoutError(timeoutMs)), timeoutMs)
  outgoing.end(text)
  let responseText: string
  let status: number
  try {
    const [response] = await once(outgoing, 'response') as [IncomingMessage]
    status = response.statusCode ?? 0
    responseText = await textOf(response)
  } catch (error) {
    // If the timeout ends a response that has started, Node.js reports only that the response was aborted.
    const cause = timedOut ?? error as Error
    throw new PeerCallError(cause.message, null, { cause })
  } finally {
    clearTimeout(timer)
  }
  if (status === 200) return JSON.parse(responseText) as unknown
  const { code, detail } = problemOf(responseText)
  if (code !== undefined && clientPortCodes.has(code)) {
    throw new PeerCallError('this is the port for clients; use the peer port (CHANGEWELL_PEER_PORT of that node, 9001 by default)')
  }
  throw new PeerCallError(detail ?? `unexpected status ${status}`, code ?? null)
}

/** Prevents an uncaught exception. The code that awaits or reads the response receives the error as well. */
function ignoreError (): void {}

function timeoutError (timeoutMs: number): Error {
  return Object.assign(new Error(`no response within ${timeoutMs} ms`), { code: 'ETIMEDOUT' })
}

/** Each request has its own connection. */
function requestOptions (
  { connect, self }: PeerClient, address: string
): RequestOptions & { headers: Record<string, string> } {
  const { host, port } = splitAddress(address)
  return {
    host, port, headers: callerHeaders(self()), createConnection: () => connect(host, port, null),
  }
}

function problemOf (text: string): { code?: string, detail?: string } {
  try {
    return JSON.parse(text) as { code?: string, detail?: string }
  } catch {
    return {}
  }
}
