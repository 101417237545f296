import { once } from 'node:events'
import net, { type Socket } from 'node:net'
import tls, { type SecureContextOptions } from 'node:tls'
import type { Address } from './address.ts'
import type { Node } from './nodes.ts'

export type Certificates = Pick<SecureContextOptions, 'ca' | 'cert' | 'key'>

export interface ConnectOptions {
  proxy: Address | null
  certificates: Certificates
  signal: AbortSignal | undefined
  /** An application protocol (ALPN) that marks replicas. In a rush, the node serves its other callers first. */
  mark: string | null
  /** True if the client has no other configured URL. */
  isOnlyNode: boolean
}

const connectMs = 10_000
/** In a rush, a handshake can wait long. With only one URL, another attempt would only add work. */
const onlyHandshakeMs = 90_000
const headBytesMax = 65_536

/**
 * Opens a connection that is ready for requests. If the client has learnt the address, the connection leads to the
 * cluster that has reported it.
 */
export async function connect (node: Node, options: ConnectOptions): Promise<Socket> {
  const { proxy, certificates, signal, mark, isOnlyNode } = options
  // The reason of a signal can be any value, but the request expects an error of Node.js.
  if (signal?.aborted === true) throw new Error('The request was aborted')
  const { hostname, zone, port, host } = proxy ?? node
  let socket = net.connect({ host: hostname + zone, port, noDelay: true }).unref()
  const abort = (): void => { socket.destroy(new Error('The request was aborted')) }
  const timeoutMs = Math.min(connectMs, node.connectMsMax ?? Infinity)
  const giveUp = (): void => { socket.destroy(new Error(`${host} has not sent any data for too long`)) }
  let timer = setTimeout(giveUp, timeoutMs).unref()
  signal?.addEventListener('abort', abort)
  try {
    await once(socket, 'connect')
    if (proxy !== null && needsTunnel(node)) await openTunnel(socket, node, proxy)
    if (node.isSecure) {
      if (mark !== null && isOnlyNode) {
        clearTimeout(timer)
        timer = setTimeout(giveUp, onlyHandshakeMs).unref()
      }
      const servername = net.isIP(node.hostname) === 0 ? node.hostname : ''
      const protocols = mark === null ? {} : { ALPNProtocols: ['http/1.1', mark] }
      socket = tls.connect({ socket, host: node.hostname, servername, ...certificates, ...protocols }).unref()
      await once(socket, 'secureConnect')
    }
    if (node.clusterId !== null) await checkCluster(socket, node)
    // An error can occur before the request has added its listener.
    return socket.on('error', () => {})
  } catch (error) {
    socket.destroy()
    throw error
  } finally {
    clearTimeout(timer)
    signal?.removeEventListener('abort', abort)
  }
}

/**
 * Returns false if a proxy forwards single requests. Many proxies allow tunnels only to port 443. But a proxy chooses
 * its own connections for such requests, so they cannot go to a learnt address.
 */
export function needsTunnel ({ isSecure, clusterId }: Node): boolean {
  return isSecure || clusterId !== null
}

async function openTunnel (socket: Socket, { hostname, port }: Node, { host, authorization }: Address): Promise<void> {
  const target = `${net.isIPv6(hostname) ? `[${hostname}]` : hostname}:${port}`
  const credentials = authorization === undefined ? [] : [`Proxy-Authorization: ${authorization}`]
  const head = await exchangeHeads(socket, [`CONNECT ${target} HTTP/1.1`, `Host: ${target}`, ...credentials])
  const status = /^HTTP\/1\.\d (\d{3})/.exec(head)?.[1] ?? 'unknown'
  if (status.startsWith('2')) return
  const solution = status === '407'
    ? 'Add the right user name and password to the option "proxy".'
    : `Check that it can reach ${target}, and that it allows CONNECT to this port.`
  throw new Error(`the proxy ${host} responded with status ${status}. ${solution}`)
}

/** Every error response has the cluster id. The path does not exist, so the request needs no credentials. */
async function checkCluster (socket: Socket, { host, clusterId }: Node): Promise<void> {
  const head = await exchangeHeads(socket, ['HEAD /cluster-id HTTP/1.1', `Host: ${host}`])
  if (/^changewell-cluster-id: *(\S+)/im.exec(head)?.[1] !== clusterId) {
    throw new Error(`the address does not belong to cluster ${clusterId}, which has reported it`)
  }
  if (/^connection: *close/im.test(head)) throw new Error('the node closes its connections')
}

/** Sends a request without a body, and returns the status line and the headers of the response. */
function exchangeHeads (socket: Socket, lines: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    let head = ''
    const onClose = (): void => reject(new Error('the connection was closed'))
    const onReadable = (): void => {
      head += socket.read()?.toString('latin1') ?? ''
      if (head.includes('\r\n\r\n')) {
        socket.off('readable', onReadable).off('close', onClose)
        resolve(head)
      } else if (head.length > headBytesMax) reject(new Error('the response is not HTTP'))
    }
    socket.on('readable', onReadable).on('close', onClose).on('error', reject)
    socket.write(`${lines.join('\r\n')}\r\n\r\n`)
  })
}
