import type { FastifyBaseLogger } from 'fastify'
import { backoffMs } from '../../../lib/retry.ts'
import type { NodeId } from '../core/index.ts'
import type { Identify } from '../transport/identity.ts'
import type { PeerStatus, Transport } from '../transport/index.ts'
import type { AddressBook } from './address-book.ts'
import type { Discovery } from '../../discovery/discovery.ts'

export interface PeerLocatorOptions {
  discovery: Pick<Discovery, 'resolve' | 'candidates' | 'watch'>
  transport: Pick<Transport, 'peers'>
  identify: Identify
  addresses: Pick<AddressBook, 'learn'>
  /** Called after the address of a peer changed. */
  onAddressChange: () => void
  logger: FastifyBaseLogger
}

/** Delay before the search for a disconnected peer. Most peers reconnect earlier. */
const searchDelayMs = 2000
const backoffMaxMs = 30_000

/**
 * Finds the new addresses of disconnected peers. First asks the discovery provider for the address of each peer. If the
 * provider does not know all addresses, gets its list of nodes and asks each of these nodes for its id. A cluster
 * therefore recovers even if all its addresses changed.
 */
export class PeerLocator {
  readonly #options: PeerLocatorOptions
  readonly #closing = new AbortController()
  readonly #unwatch: () => void
  #timer: NodeJS.Timeout | null = null
  #searches = 0
  #searching: Promise<void> | null = null

  constructor (options: PeerLocatorOptions) {
    this.#options = options
    this.#unwatch = options.discovery.watch(() => this.#start())
    this.#schedule()
  }

  close (): void {
    this.#closing.abort()
    this.#unwatch()
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  #schedule (): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    const delayMs = backoffMs(this.#searches, searchDelayMs, backoffMaxMs)
    this.#timer = this.#closing.signal.aborted ? null : setTimeout(() => this.#start(), delayMs).unref()
  }

  #start (): void {
    this.#searching ??= this.#search().finally(() => {
      this.#searching = null
      this.#schedule()
    })
  }

  async #search (): Promise<void> {
    const { transport, addresses, onAddressChange, logger } = this.#options
    const disconnected = transport.peers().filter(({ connected }) => !connected)
    this.#searches = disconnected.length === 0 ? 0 : this.#searches + 1
    if (disconnected.length === 0) return
    try {
      const found = await this.#find(disconnected)
      this.#closing.signal.throwIfAborted()
      for (const { id, address: previousAddress } of disconnected) {
        const address = found.get(id)
        if (address === undefined || address === previousAddress) continue
        logger.info({ peer: id, previousAddress, address }, 'peer address changed')
        addresses.learn(id, address)
        onAddressChange()
      }
    } catch (error) {
      if (!this.#closing.signal.aborted) logger.debug({ err: error }, 'failed to look up disconnected peers')
    }
  }

  async #find (peers: readonly PeerStatus[]): Promise<Map<NodeId, string>> {
    const { discovery, identify } = this.#options
    const { signal } = this.#closing
    const found = new Map<NodeId, string>()
    for (const { id } of peers) {
      const address = await discovery.resolve(id, signal)
      if (address !== null) found.set(id, address)
    }
    if (found.size === peers.length) return found
    await Promise.all((await discovery.candidates(signal)).map(async ({ peerAddress }) => {
      const identity = await identify(peerAddress).catch(() => null)
      if (identity !== null && !found.has(identity.id)) found.set(identity.id, peerAddress)
    }))
    return found
  }
}
