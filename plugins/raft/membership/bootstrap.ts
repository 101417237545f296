import { randomBytes } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { nullIfMissing, writeDurably } from '../../../lib/disk/directory.ts'
import { retry } from '../../../lib/retry.ts'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import { encodeCommand } from '../../../model/command.ts'
import type { Command } from '../../../model/types.ts'
import { encodeChange, entryTypes, type NodeId } from '../core/index.ts'
import type { WriteAheadLog } from '../log/index.ts'
import type { OwnAddresses, RaftNodeOptions } from '../node-options.ts'
import { postPeer, type PeerClient } from '../transport/peer-client.ts'
import { identify } from '../transport/identity.ts'
import { joinCluster, writeJoinRecord, type JoinResponse } from './join.ts'
import { PeerList } from './peer-list.ts'

export interface ClusterBootstrapOptions extends Omit<RaftNodeOptions, 'nodeId' | 'renewNodeId'> {
  peerClient: PeerClient
  nodeId: () => NodeId
  /** Identifies this process. */
  instance: string
  addresses: () => OwnAddresses
  /** Gives this node a new id. */
  renewNodeId: () => Promise<void>
  onWaiting: (reason: string) => void
  signal: AbortSignal
}

/** Timeout for a join request. Must be longer than the reachability check that the members run for this node. */
const joinTimeoutMs = 20_000

const claimBackoffMaxMs = 5000

/** The nodes of a list need up to three rounds to form a cluster, so their rounds are shorter. */
const peerListBackoffMaxMs = 1000

/**
 * Makes a new node part of a cluster. The nodes in CHANGEWELL_PEERS, or else the discovery provider, decide whether the
 * node forms a new cluster or joins an existing one.
 */
export class ClusterBootstrap {
  readonly #options: ClusterBootstrapOptions
  readonly #claimPath: string
  readonly #peerList: PeerList | null
  #loggedReason = ''
  /** Id of the existing cluster, or null if the discovery provider has not returned one. */
  #clusterId: string | null = null

  constructor (options: ClusterBootstrapOptions) {
    this.#options = options
    this.#claimPath = join(options.dataDir, 'forming')
    const { peerList: entries, instance, peerClient } = options
    this.#peerList = entries.length === 0
      ? null
      : new PeerList({ entries, instance, identify: (peerAddress) => identify(peerClient, peerAddress) })
  }

  /** See `PeerList.founder`. */
  get founder (): string | null {
    return this.#peerList?.founder ?? null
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
        const hint = `if the previous id stays in the member list, run: changewell member remove ${previousId}`
        logger.warn({ previousId, id: nodeId(), hint }, 'node lost its data, joining with a new id')
      },
      onWaiting: (reason) => this.#waiting(`waiting to join the cluster: ${reason}`),
      signal,
    })
    await writeJoinRecord(this.#options.dataDir, response)
    await this.done()
    logger.info({ clusterId: response.clusterId, members: response.members }, 'joined cluster')
    return response
  }

  /** Deletes the files that only a node without a cluster needs. */
  async done (): Promise<void> {
    await rm(this.#claimPath, { force: true })
  }

  /**
   * Asks whether this node may form a new cluster, and retries until there is a decision. The proposed
   * cluster id is written to disk before the request, and deleted once the log has its first entries. If the node
   * restarts before the deletion, it proposes the same cluster id again.
   */
  async #formIfClaimed (): Promise<boolean> {
    const { discovery, nodeId, log, clusterVersionMax, onWaiting, signal } = this.#options
    const stored = await readFile(this.#claimPath, 'utf8').catch(nullIfMissing)
    const clusterId = stored !== null && /^[0-9a-f]{16}$/.test(stored) ? stored : randomBytes(8).toString('hex')
    await writeDurably(this.#claimPath, clusterId)
    const list = this.#peerList
    const awaited = list === null ? `${discovery.name} discovery` : 'the other nodes'
    const onFailure = ({ message }: Error): void => this.#waiting(`waiting for ${awaited}: ${message}`)
    const claim = await retry(() => list?.claim(signal) ?? discovery.claim({ clusterId, nodeId: nodeId() }, signal), {
      maxMs: list === null ? claimBackoffMaxMs : peerListBackoffMaxMs, signal, onFailure,
    })
    if (claim.forms) {
      await formCluster(log, nodeId(), { clusterId, version: clusterVersionMax })
      await this.done()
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
