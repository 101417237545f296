/* Follows the HTTP and TCP probes of Kubernetes, which are in its package pkg/probe. */
import { once } from 'node:events'
import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { connect } from 'node:net'
import { version } from '../../../app/version.ts'

export const redirectsMax = 10
const redirectStatuses = [301, 302, 303, 307, 308]
const bodyBytesMax = 10 * 1024
const maxHeaderSize = 1024 * 1024

const reasons: Record<string, string> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  ENOTFOUND: 'unknown host',
  EPROTO: 'TLS handshake failed',
}

/** Returns null if the probe passes, or a reason that contains neither the URL nor the response. */
export async function probeUrl (url: URL, signal: AbortSignal): Promise<string | null> {
  try {
    return await (url.protocol === 'tcp:' ? probePort(url, signal) : probeHttp(url, signal))
  } catch (error) {
    return reasonOf(error)
  }
}

/** Describes the error of a request without its URL. */
export function reasonOf (error: unknown): string {
  const code = String((error as NodeJS.ErrnoException).code ?? 'unknown error')
  return reasons[code] ?? (code.startsWith('HPE_') ? 'invalid HTTP response' : `request failed (${code})`)
}

async function probePort ({ hostname, port }: URL, signal: AbortSignal): Promise<null> {
  const socket = connect({ host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) })
  try {
    await once(socket, 'connect', { signal })
    return null
  } finally {
    socket.destroy()
  }
}

async function probeHttp (first: URL, signal: AbortSignal): Promise<string | null> {
  let url = first
  for (let redirects = 0; redirects < redirectsMax; redirects++) {
    const response = await get(url, signal)
    await skipBody(response)
    const { statusCode: status = 0 } = response
    const next = redirectOf(response, url)
    // A redirect to another host, such as a login page, passes.
    if (next?.hostname !== first.hostname) return status >= 200 && status < 400 ? null : `status ${status}`
    url = next
  }
  return 'too many redirects'
}

export function redirectOf ({ statusCode = 0, headers: { location } }: IncomingMessage, url: URL): URL | undefined {
  return redirectStatuses.includes(statusCode) && location !== undefined ? new URL(location, url) : undefined
}

/** The caller must read or destroy the response. */
export function get (url: URL, signal: AbortSignal, accept = '*/*'): Promise<IncomingMessage> {
  const headers = { 'user-agent': `changewell-probe/${version}`, accept }
  // A new agent uses no proxy and keeps no connection. A certificate rarely has the local address.
  const options = { headers, maxHeaderSize, signal, agent: false, rejectUnauthorized: false }
  return new Promise((resolve, reject) => {
    (url.protocol === 'https:' ? getHttps : getHttp)(url, options, resolve).on('error', reject)
  })
}

async function skipBody (response: IncomingMessage): Promise<void> {
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes >= bodyBytesMax) break
  }
}
