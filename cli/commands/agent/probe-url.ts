/* Follows the HTTP and TCP probes of Kubernetes, which are in its package pkg/probe. */
import { once } from 'node:events'
import { get as getHttp, type IncomingMessage } from 'node:http'
import { get as getHttps } from 'node:https'
import { connect } from 'node:net'
import { version } from '../../../app/version.ts'

const redirectsMax = 10
const redirectStatuses = [301, 302, 303, 307, 308]
const bodyBytesMax = 10 * 1024
const maxHeaderSize = 1024 * 1024
const headers = { 'user-agent': `changewell-probe/${version}`, accept: '*/*' }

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
    const { code = 'unknown error' } = error as NodeJS.ErrnoException
    return reasons[code] ?? (code.startsWith('HPE_') ? 'invalid HTTP response' : `request failed (${code})`)
  }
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
    const { statusCode: status = 0, headers: { location } } = await get(url, signal)
    const isRedirect = redirectStatuses.includes(status) && location !== undefined
    const next = isRedirect ? new URL(location, url) : undefined
    // A redirect to another host, such as a login page, passes.
    if (next?.hostname !== first.hostname) return status >= 200 && status < 400 ? null : `status ${status}`
    url = next
  }
  return 'too many redirects'
}

async function get (url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  // A new agent uses no proxy and keeps no connection. A certificate rarely has the local address.
  const options = { headers, maxHeaderSize, signal, agent: false, rejectUnauthorized: false }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    (url.protocol === 'https:' ? getHttps : getHttp)(url, options, resolve).on('error', reject)
  })
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes >= bodyBytesMax) break
  }
  return response
}
