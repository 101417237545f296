import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import { backoffMs } from '../../../lib/retry.ts'
import { Problem } from '../../../model/problem.ts'
import type { Database } from '../../../storage/database/database.ts'
import type { NodeId } from '../core/index.ts'
import type { OwnAddresses } from '../node-options.ts'
import type { Identify } from '../transport/identity.ts'
import type { JoinRequest } from './join.ts'
import type { Discovery } from '../../discovery/discovery.ts'

export interface AnnouncementOptions {
  nodeId: NodeId
  nodeName: string
  database: Database
  addresses: OwnAddresses
  /** Asks the leader to check the peer address of this node and to update the member list. */
  admit: (request: JoinRequest) => Promise<unknown>
  /** Returns true if this node no longer participates in the cluster. */
  isOver: () => boolean
  log: FastifyBaseLogger
  signal: AbortSignal
}

const retryMinMs = 200
const retryMaxMs = 5000

/** Sends the current addresses and the name of this node to the leader until the member list contains them. */
export async function announceAddresses (options: AnnouncementOptions): Promise<void> {
  const { nodeId, nodeName: name, database, admit, isOver, log, signal } = options
  const { peerAddress, apiAddress } = options.addresses
  let loggedError = ''
  for (let failures = 0; !signal.aborted && !isOver();) {
    const listed = database.nodes.get(nodeId)
    if (listed?.state === 'removed' || listed?.state === 'leaving') return
    if (listed?.peerAddress === peerAddress && listed.apiAddress === apiAddress && listed.name === name) return
    if (listed !== undefined) {
      try {
        await admit({ id: nodeId, role: null, peerAddress, apiAddress, name, isEmpty: false })
      } catch (error) {
        const isUnreachable = error instanceof Problem && error.code === 'ADDRESS_UNREACHABLE'
        const text = isUnreachable ? JSON.stringify(error.params) : ''
        if (isUnreachable && text !== loggedError) {
          log.error({ ...error.params, peerAddress }, 'peers cannot reach the advertised address, check CHANGEWELL_ADVERTISE')
        } else {
          log.debug({ err: error }, 'failed to update the address of this node, retrying')
        }
        loggedError = text
        if (isUnreachable) failures++
      }
    }
    await sleep(backoffMs(failures, retryMinMs, retryMaxMs), undefined, { ref: false, signal }).catch(() => {})
  }
}

export interface OtherClustersOptions {
  /** The cluster of this node. */
  clusterId: string
  discovery: Pick<Discovery, 'candidates'>
  identify: Identify
  logger: FastifyBaseLogger
  signal: AbortSignal
}

/** Warns if the discovery provider finds nodes of another cluster. A member never moves to another cluster. */
export async function warnAboutOtherClusters (
  { clusterId, discovery, identify, logger, signal }: OtherClustersOptions
): Promise<void> {
  const candidates = await discovery.candidates(signal).catch(() => [])
  const found = await Promise.all(candidates.map(async ({ peerAddress, source }) => {
    const identity = await identify(peerAddress).catch(() => null)
    return { address: `${peerAddress} (${source})`, clusterId: identity?.clusterId ?? clusterId }
  }))
  const others = found.filter((each) => each.clusterId !== clusterId)
  if (others.length === 0 || signal.aborted) return
  const hint = 'to join another cluster, start with an empty data directory'
  logger.warn({ clusterId, others, hint }, 'ignoring discovered nodes of another cluster')
}
