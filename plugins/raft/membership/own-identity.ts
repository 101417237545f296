import { randomBytes } from 'node:crypto'
import type { NodeId } from '../core/index.ts'
import type { OwnAddresses, RaftNodeOptions } from '../node-options.ts'
import type { Caller } from '../transport/index.ts'
import type { AddressBook } from './address-book.ts'

type OwnIdentityOptions = Pick<RaftNodeOptions, 'nodeId' | 'database' | 'discovery'>

/** The ids and addresses by which other nodes know this node. */
export class OwnIdentity {
  /** Distinguishes this process from another process with the same node id. */
  readonly instance = randomBytes(8).toString('hex')
  /** Changes if the node learns, while it joins, that it has lost its data. */
  nodeId: NodeId
  /** Null until discovery has determined the addresses. */
  addresses: OwnAddresses | null = null
  readonly #options: OwnIdentityOptions
  readonly #addressBook: AddressBook

  constructor (options: OwnIdentityOptions, addressBook: AddressBook) {
    this.nodeId = options.nodeId
    this.#options = options
    this.#addressBook = addressBook
  }

  /** Null until the node has formed or joined a cluster. */
  get clusterId (): string | null {
    return this.#options.database.clusterId ?? this.#addressBook.joinResponse?.clusterId ?? null
  }

  /** How this node identifies itself to peers. */
  get caller (): Caller {
    return { from: this.nodeId, address: this.addresses?.peerAddress ?? null }
  }

  /** Publishes this node in discovery. Unchanged values are not published again. */
  publish (): void {
    const { nodeId, clusterId, addresses } = this
    this.#options.discovery.publish({ nodeId, clusterId, ...addresses! })
  }
}
