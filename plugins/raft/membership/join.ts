import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { retry } from '../../../lib/retry.ts'
import type { Candidate } from '../../../discovery/provider.ts'
import { writeDurably } from '../../../lib/disk/directory.ts'
import { DataDirectoryError } from '../data-directory.ts'
import { PeerCallError } from '../transport/peer-client.ts'
import type { Identify } from '../transport/identity.ts'

export interface JoinRequest {
  id: string
  /** Null if the request only reports a new address or name of a member. */
  role: 'voter' | 'replica' | null
  peerAddress: string
  apiAddress: string
  name?: string
  /**
   * True if the node has no data. If the cluster has already sent log entries to this node, the node has lost its data.
   */
  isEmpty: boolean
  /** If this is set, a cluster with another id rejects the request. */
  clusterId?: string
  /** The highest cluster version that the node supports. Absent means version 1. */
  clusterVersionMax?: number
}

export interface JoinResponse {
  clusterId: string
  members: { id: string, peerAddress: string }[]
  /** Set if authentication is on, so that the new node requires it before it has all data. */
  isSecured?: true
}

export interface JoinOptions {
  /** Returns the nodes that can receive the join request. Called for each round. */
  candidates: (signal: AbortSignal) => Promise<readonly Candidate[]>
  identify: Identify
  send: (peerAddress: string, request: JoinRequest) => Promise<JoinResponse>
  /** Null to join any cluster. */
  clusterId: string | null
  /** Creates a request for each attempt, because the node id can change. */
  request: () => JoinRequest
  /** Called when the cluster reports that this node has lost its data. The callback must give this node a new id. */
  onLostData: () => Promise<void>
  onWaiting: (reason: string) => void
  signal: AbortSignal
}

const backoffMaxMs = 5000

class NotAcceptedError extends Error {}

/** Asks the candidates in turn until a cluster accepts this node. Retries until the signal aborts. */
export async function joinCluster (options: JoinOptions): Promise<JoinResponse> {
  const { candidates, onWaiting, signal } = options
  const onFailure = (error: Error): void => {
    if (!(error instanceof NotAcceptedError)) throw error
    onWaiting(error.message)
  }
  let known: readonly Candidate[] = []
  return await retry(async () => {
    const reasons: string[] = []
    try {
      known = await candidates(signal)
      if (known.length === 0) reasons.push('no other node was found')
    } catch (error) {
      // Ask the candidates of the previous round again.
      reasons.push((error as Error).message)
    }
    const response = await askAll(known, options, reasons)
    if (response === null) throw new NotAcceptedError(reasons.join('; '))
    return response
  }, { maxMs: backoffMaxMs, signal, onFailure })
}

/** Runs one round. If no node accepts the request, adds the causes to `reasons` and returns null. */
async function askAll (
  candidates: readonly Candidate[],
  { identify, send, clusterId, request, onLostData, signal }: JoinOptions,
  reasons: string[]
): Promise<JoinResponse | null> {
  const members: { peerAddress: string, clusterId: string }[] = []
  await Promise.all(candidates.map(async ({ peerAddress, source }) => {
    const name = `${peerAddress} (${source})`
    try {
      const found = await identify(peerAddress)
      if (found.id === request().id) reasons.push(`${name} is this node`)
      else if (found.clusterId === null) reasons.push(`${name} has not joined a cluster yet`)
      else if (clusterId !== null && found.clusterId !== clusterId) reasons.push(`${name} belongs to another cluster, ${found.clusterId}`)
      else members.push({ peerAddress, clusterId: found.clusterId })
    } catch (error) {
      reasons.push(`${name} is unreachable: ${(error as Error).message}`)
    }
  }))
  const clusters = new Map(members.map((member) => [member.clusterId, member.peerAddress]))
  if (clusters.size > 1) {
    // Joining cannot be undone, so the operator must choose.
    const found = [...clusters].map(([id, address]) => `${id} at ${address}`).join(', ')
    reasons.push(`the nodes belong to different clusters (${found}); list only nodes of one cluster in CHANGEWELL_JOIN or CHANGEWELL_PEERS`)
    return null
  }
  for (const member of members) {
    signal.throwIfAborted()
    try {
      const response = await send(member.peerAddress, { ...request(), clusterId: member.clusterId })
      if (isJoinResponse(response)) return response
      reasons.push(`${member.peerAddress} is not a Changewell node`)
    } catch (error) {
      if (error instanceof PeerCallError && error.code === 'NODE_LOST_DATA') await onLostData()
      reasons.push(`${member.peerAddress}: ${(error as Error).message}`)
    }
  }
  return null
}

function isJoinResponse (response: unknown): response is JoinResponse {
  const { clusterId, members } = (response ?? {}) as Partial<Record<keyof JoinResponse, unknown>>
  return typeof clusterId === 'string' && Array.isArray(members) &&
    members.every((member: unknown) => {
      const { id, peerAddress } = (member ?? {}) as Partial<Record<'id' | 'peerAddress', unknown>>
      return typeof id === 'string' && typeof peerAddress === 'string'
    })
}

/** Stores the response to the join request, until the database of the new node contains the same information. */
export async function writeJoinRecord (dataDir: string, response: JoinResponse): Promise<void> {
  await writeDurably(join(dataDir, 'joined'), JSON.stringify(response))
}

/**
 * Returns null if the node has not joined a cluster.
 *
 * @throws DataDirectoryError JOINED_DAMAGED
 */
export async function readJoinRecord (dataDir: string): Promise<JoinResponse | null> {
  const path = join(dataDir, 'joined')
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null
    if (error.code === 'EISDIR') return ''
    throw error
  })
  if (text === null) return null
  try {
    const response = JSON.parse(text) as JoinResponse
    if (typeof response.clusterId === 'string' && Array.isArray(response.members)) return response
  } catch {
    // Reported below.
  }
  throw new DataDirectoryError('JOINED_DAMAGED', `${path} does not contain valid cluster information. Restore the file ` +
    'from a backup, or delete it. A node with data still knows its cluster, and a node without data joins again ' +
    '(CHANGEWELL_JOIN).')
}
