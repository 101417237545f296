import type { FastifyBaseLogger } from 'fastify'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import { encodeCommand } from '../../../model/command.ts'
import type { Command } from '../../../model/types.ts'
import { encodeChange, entryTypes, type NodeId } from '../core/index.ts'
import type { WriteAheadLog } from '../log/index.ts'
import type { OwnAddresses } from '../node-options.ts'
import { postPeer, type PeerClient } from '../peer-api/client.ts'
import { identify } from '../peer-api/identity.ts'
import { ClusterClaim } from './cluster-claim.ts'
import { joinCluster, JoinRecord, type JoinResponse } from './join.ts'
import type { Discovery } from '../../discovery/discovery.ts'

export interface ClusterBootstrapOptions {
  dataDir: string
  peerClient: PeerClient
  log: WriteAheadLog
  logger: FastifyBaseLogger
  discovery: Discovery
  role: 'voter' | 'replica'
  nodeName: string
  clusterVersionMax: number
  nodeId: () => NodeId
  addresses: () => OwnAddresses
  /** Gives this node a new id. */
  renewNodeId: () => Promise<void>
  onWaiting: (reason: string) => void
  signal: AbortSignal
}

/** Timeout for a join request. Must be longer than the reachability check that the members run for this node. */
const joinTimeoutMs = 20_000

/**
 * Makes a new node part of a cluster. The discovery provider decides whether the node forms a new cluster or joins an
 * existing one.
 */
export class ClusterBootstrap {
  readonly #options: ClusterBootstrapOptions
  readonly #joinRecord: JoinRecord
  readonly #claim: ClusterClaim
  #loggedReason = ''
  /** Id of the existing cluster, or null if the discovery provider has not returned one. */
  #clusterId: string | null = null

  constructor (options: ClusterBootstrapOptions) {
    this.#options = options
    this.#joinRecord = new JoinRecord(options.dataDir)
    this.#claim = new ClusterClaim({
      dataDir: options.dataDir,
      claim: (proposed, signal) => options.discovery.claim(proposed, signal),
      onWaiting: (reason) => this.#waiting(`waiting for ${options.discovery.name} discovery: ${reason}`),
    })
  }

  /** Returns the stored response to the join request. Null if the node has not joined a cluster. */
  readJoinRecord (): Promise<JoinResponse | null> {
    return this.#joinRecord.read()
  }

  /**
   * Forms a cluster before the node listens, if the discovery provider can make this decision without other nodes.
   * Otherwise, returns false. The node must then start to listen and call `formOrJoin`.
   */
  async formIfDecided (): Promise<boolean> {
    const { discovery, onWaiting } = this.#options
    if (discovery.decidesAlone) return await this.#formIfClaimed()
    onWaiting(`waiting for ${discovery.name} discovery`)
    return false
  }

  /** Resolves to the join response, or to null if this node formed a new cluster. */
  async formOrJoin (): Promise<JoinResponse | null> {
    const {
      peerClient, discovery, role, nodeName, clusterVersionMax, nodeId, addresses, renewNodeId, logger, signal,
    } = this.#options
    if (!discovery.decidesAlone && await this.#formIfClaimed()) return null
    const response = await joinCluster({
      candidates: (attemptSignal) => discovery.candidates(attemptSignal),
      identify: (peerAddress) => identify(peerClient, peerAddress),
      send: async (peerAddress, request) => (
        await postPeer(peerClient, peerAddress, '/join', request, joinTimeoutMs) as JoinResponse),
      clusterId: this.#clusterId,
      request: () => ({ id: nodeId(), role, name: nodeName, ...addresses(), isEmpty: true, clusterVersionMax }),
      onLostData: async () => {
        const previousId = nodeId()
        await renewNodeId()
        const hint = `if the previous node no longer exists, run: changewell member remove ${previousId}`
        logger.warn({ previousId, id: nodeId(), hint }, 'node lost its data, joining with a new id')
      },
      onWaiting: (reason) => this.#waiting(`waiting to join the cluster: ${reason}`),
      signal,
    })
    await this.#joinRecord.write(response)
    await this.#claim.done()
    logger.info({ clusterId: response.clusterId, members: response.members }, 'joined cluster')
    return response
  }

  /** Deletes the files that only a node without a cluster needs. */
  async done (): Promise<void> {
    await this.#claim.done()
  }

  async #formIfClaimed (): Promise<boolean> {
    const { nodeId, log, clusterVersionMax, onWaiting, signal } = this.#options
    const claim = await this.#claim.claim(nodeId(), signal)
    if (claim.forms) {
      await formCluster(log, nodeId(), { clusterId: claim.clusterId, version: clusterVersionMax })
      await this.#claim.done()
    } else {
      this.#clusterId = claim.clusterId
      onWaiting(claim.reason)
    }
    return claim.forms
  }

  /** Logs each reason once. */
  #waiting (reason: string): void {
    this.#options.onWaiting(reason)
    if (reason !== this.#loggedReason) this.#options.logger.warn({ reason }, 'waiting for the cluster')
    this.#loggedReason = reason
  }
}

/**
 * Forms a cluster that contains only this node. The first log entries contain the configuration, the id and the version
 * of the cluster, and the member record of this node. One durable append writes these entries. Joining nodes receive
 * these entries with the log.
 *
 * @param cluster null if the database already has a cluster id
 */
export async function formCluster (
  log: WriteAheadLog, nodeId: NodeId, cluster: { clusterId: string, version: number } | null
): Promise<void> {
  const term = log.hardState.term + 1
  const timestamp = Date.now()
  const commands: Command[] = []
  if (cluster !== null) {
    const { clusterId, version } = cluster
    commands.push({ kind: 'bootstrap', timestamp, clusterId })
    if (version > firstClusterVersion) commands.push({ kind: 'cluster-version', timestamp, version })
  }
  commands.push({ kind: 'node', timestamp, id: nodeId, role: 'voter', peerAddress: '', apiAddress: '' })
  const configuration = encodeChange({ transition: 'auto', changes: [{ type: 'voter', node: nodeId }] })
  const entries = [
    { type: entryTypes.configuration, data: configuration },
    ...commands.map((command) => ({ type: entryTypes.command, data: encodeCommand(command) })),
  ].map((entry, at) => ({ ...entry, index: log.lastIndex + 1 + at, term }))
  await log.append({ hardState: { term, vote: nodeId, commit: log.lastIndex + entries.length }, entries })
}
