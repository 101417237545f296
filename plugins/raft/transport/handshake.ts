import type { IncomingMessage } from 'node:http'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import type { NodeId } from '../core/index.ts'

/**
 * The handshake is an HTTP upgrade, `GET /raft`, with the identity of the connecting node in headers. The response is
 * 101, or an error status with a `PeerRejection` as JSON.
 */

/** A range of protocol versions, including `oldest` and `newest`. */
export interface Versions {
  oldest: number
  newest: number
}

/**
 * The protocol versions of this release. Two nodes use the newest version that both support. A release that adds a
 * version must also support the previous one, so that a cluster can be upgraded node by node.
 *
 * These versions describe frames and messages. The cluster version describes the commands in them.
 */
export const protocolVersions: Versions = { oldest: 2, newest: 2 }

export const protocolName = 'changewell-raft'

export const handshakePath = '/raft'

/** The HTTP status for each rejection code. */
const statuses = {
  /** The request is not a valid handshake, there is no common protocol version, or the connecting node is too old. */
  protocol: '400 Bad Request',
  /** The connecting node is not a member of the cluster. */
  'unknown-node': '403 Forbidden',
  /** The certificate does not match the id or the host of the connecting node. */
  'wrong-certificate': '403 Forbidden',
  'wrong-cluster': '409 Conflict',
  removed: '410 Gone',
  /** Another running process has the same node id. */
  'duplicate-instance': '409 Conflict',
  /** The request was meant for another node. */
  'wrong-node': '421 Misdirected Request',
  /** The contacted node is not in a cluster yet, or cannot accept the connection now. */
  'not-ready': '503 Service Unavailable',
} as const

/** Why a node rejected a peer. Both nodes log the reason, so the text must be clear in both logs. */
export interface PeerRejection {
  code: keyof typeof statuses
  reason: string
}

/** The identity that the connecting node sends. */
export interface Hello {
  versions: Versions
  /** The highest cluster version that the connecting node supports. */
  clusterVersionMax: number
  clusterId: string
  from: NodeId
  /** Identifies the process. Each start of a node creates a new value. */
  instance: string
  /** The node that should receive the request. */
  to: NodeId
  /** The peer address of the connecting node; null if it is not known yet. */
  address: string | null
}

export function helloHeaders (
  { versions, clusterVersionMax, clusterId, from, instance, to, address }: Hello
): Record<string, string> {
  return {
    connection: 'Upgrade',
    upgrade: protocolName,
    'changewell-protocol': `${versions.oldest}-${versions.newest}`,
    'changewell-cluster': clusterId,
    'changewell-cluster-version-max': String(clusterVersionMax),
    'changewell-instance': instance,
    'changewell-to': to,
    ...callerHeaders({ from, address }),
  }
}

/** The identity that a node sends with every HTTP request to a peer. */
export type Caller = Pick<Hello, 'from' | 'address'>

export function callerHeaders ({ from, address }: Caller): Record<string, string> {
  return { 'changewell-node': from, ...(address === null ? {} : { 'changewell-address': address }) }
}

/** Returns null if the headers contain no valid node id. */
export function readCaller (headers: IncomingMessage['headers']): Caller | null {
  const [from, address] = [headerOf(headers, 'changewell-node'), headerOf(headers, 'changewell-address')]
  return isNodeId(from) ? { from, address: address || null } : null
}

function headerOf (headers: IncomingMessage['headers'], name: string): string {
  const value = headers[name]
  return typeof value === 'string' ? value : ''
}

/** Returns null if the request is not a valid handshake. */
export function readHello ({ method, url, headers }: Pick<IncomingMessage, 'method' | 'url' | 'headers'>): Hello | null {
  const caller = readCaller(headers)
  const [to, instance] = [headerOf(headers, 'changewell-to'), headerOf(headers, 'changewell-instance')]
  const versions = readVersions(headerOf(headers, 'changewell-protocol'))
  const isHandshake = method === 'GET' && url === handshakePath && headerOf(headers, 'upgrade').toLowerCase() === protocolName
  if (!isHandshake || caller === null || !isNodeId(to) || instance === '' || versions === null) return null
  const clusterVersionMax = readVersions(headerOf(headers, 'changewell-cluster-version-max'))?.newest ?? firstClusterVersion
  return { versions, clusterVersionMax, clusterId: headerOf(headers, 'changewell-cluster'), to, instance, ...caller }
}

/** Parses a range such as `1-3`, or a single version such as `2`. Returns null for any other text. */
function readVersions (text: string): Versions | null {
  const match = /^(\d{1,6})(?:-(\d{1,6}))?$/.exec(text)
  if (match === null) return null
  const oldest = Number(match[1])
  const newest = Number(match[2] ?? oldest)
  return oldest <= newest ? { oldest, newest } : null
}

/** Returns the newest version in both ranges; null if there is none. */
export function commonVersion (a: Versions, b: Versions): number | null {
  const newest = Math.min(a.newest, b.newest)
  return newest >= Math.max(a.oldest, b.oldest) ? newest : null
}

function formatVersions ({ oldest, newest }: Versions): string {
  return oldest === newest ? `version ${newest}` : `versions ${oldest} to ${newest}`
}

/** Returns why this node must reject a peer. Returns null if the peer is allowed to connect. */
export type CheckPeer = (id: NodeId, clusterVersionMax: number) => PeerRejection | null

/** Returns why the contacted node rejects this handshake, or null if the node accepts it. */
export function checkHello (
  { versions, clusterVersionMax, clusterId, from, to }: Hello,
  own: { versions: Versions, clusterId: string | null, nodeId: NodeId, checkPeer: CheckPeer }
): PeerRejection | null {
  if (commonVersion(versions, own.versions) === null) {
    const reason = `no common protocol version: node ${from} supports ${formatVersions(versions)}, ` +
      `node ${own.nodeId} supports ${formatVersions(own.versions)}`
    return { code: 'protocol', reason }
  }
  if (to !== own.nodeId) return { code: 'wrong-node', reason: `node ${own.nodeId} runs at the address of node ${to}` }
  if (own.clusterId === null) return { code: 'not-ready', reason: `node ${own.nodeId} has not joined a cluster yet` }
  if (clusterId !== own.clusterId) {
    const reason = `different clusters: node ${from} belongs to ${clusterId}, node ${own.nodeId} belongs to ${own.clusterId}`
    return { code: 'wrong-cluster', reason }
  }
  if (from === own.nodeId) return { code: 'wrong-node', reason: `node ${own.nodeId} received a connection from its own node id` }
  return own.checkPeer(from, clusterVersionMax)
}

/** The response that accepts a handshake. */
export function acceptResponse (nodeId: NodeId, version: number): string {
  return `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocolName}\r\n` +
    `Changewell-Node: ${nodeId}\r\nChangewell-Protocol: ${version}\r\n\r\n`
}

/** The response that rejects a handshake. */
export function rejectResponse (rejection: PeerRejection): string {
  const body = JSON.stringify(rejection)
  return `HTTP/1.1 ${statuses[rejection.code]}\r\nContent-Type: application/json\r\nConnection: close\r\n` +
    `Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`
}

/** Returns null if the response body is not a rejection. */
export function readRejection (body: string): PeerRejection | null {
  try {
    const { code, reason } = JSON.parse(body) as Partial<PeerRejection>
    if (code === undefined || !Object.hasOwn(statuses, code) || typeof reason !== 'string') return null
    return { code, reason }
  } catch {
    return null
  }
}

function isNodeId (text: string): boolean {
  return /^[0-9a-f]{16}$/.test(text)
}
