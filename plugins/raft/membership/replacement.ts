import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import type { CommandDraft, Outcome } from '../../../model/types.ts'
import type { NodeRecord } from '../../../storage/database/database.ts'
import type { NodeId } from '../core/index.ts'

export interface ReplacementOptions {
  nodes: () => ReadonlyMap<NodeId, NodeRecord>
  /** Resolves to true if any member reaches the node. Rejects if this is not known. */
  isAlive: (node: NodeRecord) => Promise<boolean>
  /** True if this node is the leader, and is connected to a majority of the voters. */
  leadsMajority: () => boolean
  propose: (draft: CommandDraft) => Promise<Outcome>
  log: Pick<FastifyBaseLogger, 'debug' | 'warn'>
}

const retryMs = 500

/**
 * On the leader, removes the earlier ids of a node that has lost its data and has joined again.
 *
 * The decision falls once, right before the new node gets its role. A node that has its role never
 * replaces another one, so a later partition removes no member. See docs/decisions/0194.
 */
export class Replacement {
  readonly #options: ReplacementOptions
  /** New nodes whose place also belongs to a live member. Such a place identifies no node. */
  readonly #twins = new Set<NodeId>()
  #isChecking = false

  constructor (options: ReplacementOptions) {
    this.#options = options
  }

  /** Returns true if a new node can get its role. Otherwise, starts the check of its predecessors. */
  isSettled (node: NodeRecord): boolean {
    const predecessors = predecessorsOf(node, this.#options.nodes().values())
    if (predecessors.length === 0 || this.#twins.has(node.id)) return true
    if (!this.#isChecking && this.#options.leadsMajority()) void this.#check(node, predecessors)
    return false
  }

  async #check (node: NodeRecord, predecessors: NodeRecord[]): Promise<void> {
    this.#isChecking = true
    try {
      await this.#replace(node, predecessors)
    } catch (error) {
      this.#options.log.debug({ err: error, id: node.id }, 'failed to replace member, retrying')
      await sleep(retryMs, undefined, { ref: false })
    }
    this.#isChecking = false
  }

  async #replace (node: NodeRecord, predecessors: NodeRecord[]): Promise<void> {
    const { isAlive, leadsMajority, propose, log } = this.#options
    const alive = await Promise.all(predecessors.map(isAlive))
    if (alive.includes(true)) {
      this.#twins.add(node.id)
      return
    }
    for (const { id } of predecessors) {
      // A leader that is cut off reaches no node, and would send its request to its successor.
      if (!leadsMajority()) return
      const outcome = await propose({ kind: 'node-remove', id })
      if (!outcome.ok) throw new Error(outcome.code)
      log.warn({ id, name: node.name, newId: node.id }, 'removed member, a new node has its place')
    }
  }
}

/** Returns the other members with the name and the role of a node, and with one of its addresses. */
export function predecessorsOf (node: NodeRecord, all: Iterable<NodeRecord>): NodeRecord[] {
  if (node.name === undefined) return []
  return [...all].filter((other) => {
    const isMember = other.state !== 'leaving' && other.state !== 'removed'
    const isAlike = other.id !== node.id && other.name === node.name && other.role === node.role
    return isMember && isAlike && sharesAddress(node, other)
  })
}

function sharesAddress (node: NodeRecord, other: NodeRecord): boolean {
  return node.peerAddress === other.peerAddress || clientPlaceOf(node) === clientPlaceOf(other)
}

/** Each machine has its own loopback addresses, so they count together with the host for peers. */
function clientPlaceOf ({ apiAddress, peerAddress }: NodeRecord): string {
  const isLoopback = /^(127\.[\d.]+|\[::1\]|localhost):/.test(apiAddress)
  return isLoopback ? `${apiAddress} on ${peerAddress.replace(/:\d+$/, '')}` : apiAddress
}
