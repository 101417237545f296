import { firstClusterVersion } from '../../../model/cluster-version.ts'
import { Problem } from '../../../model/problem.ts'
import type { Outcome, CommandDraft } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import { isVoter, type NodeId } from '../core/index.ts'
import type { Identify } from '../transport/identity.ts'
import { methods } from '../requests/forwarding.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { Transport } from '../transport/index.ts'
import type { AddressBook } from './address-book.ts'
import type { JoinRequest, JoinResponse } from './join.ts'
import { ReachabilityCheck } from './reachability-check.ts'

export interface AdmissionOptions {
  database: Database
  addresses: AddressBook
  transport: Pick<Transport, 'request' | 'peers'>
  nodeId: () => NodeId
  identify: Identify
  /** Null while this node does not participate in a cluster. */
  runtime: () => Runtime | null
  propose: (draft: CommandDraft) => Promise<Outcome>
  noLeaderReason: () => string
}

interface ForwardedResponse {
  response?: JoinResponse
  problem?: { code: 'NO_LEADER', params: { reason: string } }
}

const forwardTimeoutMs = 10_000

/**
 * Handles join requests. Any member accepts join requests and forwards them to the leader. The leader decides, because
 * only the leader knows which log entries a node has received.
 */
export class Admission {
  readonly reachability: ReachabilityCheck
  readonly #options: AdmissionOptions

  constructor (options: AdmissionOptions) {
    this.#options = options
    this.reachability = new ReachabilityCheck(options)
  }

  /**
   * Adds a node to the member list, or updates the addresses and the name of a member.
   *
   * @throws Problem NO_LEADER, WRONG_CLUSTER, NODE_LOST_DATA, NODE_REMOVED, NODE_TOO_OLD, ADDRESS_UNREACHABLE, or a
   * problem of the write
   */
  async admit (request: JoinRequest): Promise<JoinResponse> {
    const { database, addresses, propose, noLeaderReason } = this.#options
    const runtime = this.#options.runtime()
    if (runtime === null) throw new Problem('NO_LEADER', { reason: noLeaderReason() })
    if (!runtime.isLeader) return await this.#forward(runtime.leader, request)
    const { id, role, peerAddress, apiAddress, name, isEmpty, clusterId } = request
    if (clusterId !== undefined && clusterId !== database.clusterId) {
      throw new Problem('WRONG_CLUSTER', { wanted: clusterId, clusterId: database.clusterId ?? '' })
    }
    const known = database.nodes.get(id)
    const hadEntries = (runtime.status.members.get(id)?.match ?? 0) > 0
    const isMember = known !== undefined && known.state !== 'removed'
    if (isEmpty && isMember && (hadEntries || isVoter(runtime.configuration, id))) {
      throw new Problem('NODE_LOST_DATA', { id })
    }
    if (known?.state === 'removed' || known?.state === 'leaving') throw new Problem('NODE_REMOVED', { id })
    const { clusterVersion } = database
    const supported = request.clusterVersionMax ?? firstClusterVersion
    if (supported < clusterVersion) throw new Problem('NODE_TOO_OLD', { id, supported, clusterVersion })
    await this.reachability.assertReachable(id, peerAddress)
    const outcome = await propose({ kind: 'node', id, role, peerAddress, apiAddress, ...(name === undefined ? {} : { name }) })
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
    addresses.learn(id, peerAddress)
    const response = { clusterId: database.clusterId!, members: addresses.members }
    return database.access.isEnabled ? { ...response, isSecured: true } : response
  }

  /** On the leader, handles a join request that another member forwarded. */
  async answer (body: Buffer): Promise<Buffer> {
    try {
      return Buffer.from(JSON.stringify({ response: await this.admit(JSON.parse(body.toString()) as JoinRequest) }))
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      return Buffer.from(JSON.stringify({ problem: { code: error.code, params: error.params } }))
    }
  }

  async #forward (leader: NodeId | null, request: JoinRequest): Promise<JoinResponse> {
    const { transport, noLeaderReason } = this.#options
    if (leader === null) throw new Problem('NO_LEADER', { reason: noLeaderReason() })
    const bytes = await transport.request(leader, methods.join, Buffer.from(JSON.stringify(request)), forwardTimeoutMs)
    const { response, problem } = JSON.parse(bytes.toString()) as ForwardedResponse
    if (response === undefined) throw new Problem(problem!.code, problem!.params)
    return response
  }
}
