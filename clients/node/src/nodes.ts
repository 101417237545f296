import { parseAddress, withoutCredentials, type Address } from './address.ts'

export interface Node extends Address {
  /** The cluster that has reported this address. Null for a configured URL, which can lead to any cluster. */
  readonly clusterId: string | null
  /** Shortens the time for opening a connection. */
  readonly connectMsMax?: number
}

const learntMax = 32

/** These names lead to the host of the caller. */
const ownHost = /^(?:(?:.+\.)?localhost\.?|127\.[\d.]+|0\.0\.0\.0|::1?|::ffff:7f..:.+)$/

/**
 * The nodes of the cluster. All requests use the same node until it fails. Clients start with a random node, so that
 * they spread over the cluster.
 */
export class Nodes {
  readonly configured: readonly Node[]
  /** The order in which nodes are tried. */
  #order: readonly Node[]
  #position = 0
  /** The cluster of the copy. */
  #clusterId: string | null = null

  /** @throws TypeError if there is no URL, or if a URL is invalid */
  constructor (url: string | readonly string[]) {
    const nodes = [url].flat().map(configuredNode)
    if (nodes.length === 0) throw new TypeError('url must contain at least one URL')
    this.configured = shuffled(nodes)
    this.#order = this.configured
  }

  get current (): Node {
    return this.#order[this.#position]!
  }

  /** Continues with the next node, unless another request has already done so. */
  skip (failed: Node): void {
    if (isSame(failed, this.current)) this.#position = (this.#position + 1) % this.#order.length
  }

  /** Returns another configured node at random, or the only one. */
  otherThan (node: Node): Node {
    return shuffled(this.configured).find((each) => !isSame(each, node)) ?? this.configured[0]!
  }

  /** Continues with a configured node. */
  use (node: Node): void {
    this.#position = this.#order.indexOf(node)
  }

  /** Sets the cluster of the copy, and forgets the addresses that another cluster has reported. */
  setCluster (clusterId: string): void {
    if (clusterId !== this.#clusterId) this.#setLearnt([])
    this.#clusterId = clusterId
  }

  /**
   * Replaces the nodes that the cluster has reported, for the case that no configured node responds.
   *
   * @param member the other members have the same protocol and credentials
   * @param clusterId the cluster id in the same response
   * @param addresses `host:port` of each member
   */
  learn ({ isSecure, authorization, hostname }: Node, clusterId: string, addresses: readonly string[]): void {
    if (clusterId !== this.#clusterId) return
    this.#setLearnt(shuffled(addresses).flatMap((text) => {
      const address = parseAddress(`${isSecure ? 'https' : 'http'}://${text}`)
      if (address === null || this.configured.some(({ base }) => base === address.base)) return []
      // The loopback address of a remote node would lead to another program on this host.
      return ownHost.test(address.hostname) && !ownHost.test(hostname) ? [] : [{ ...address, authorization, clusterId }]
    }).slice(0, learntMax))
  }

  #setLearnt (learnt: readonly Node[]): void {
    const { current } = this
    // Behind a load balancer, these addresses are often unreachable, so the configured URLs are tried more often.
    // They come twice at the start, because the end of a connection does not show that its URL has failed.
    this.#order = [...this.configured, ...learnt.flatMap((each) => [...this.configured, each])]
    this.#position = Math.max(0, this.#order.findIndex((each) => isSame(each, current)))
  }
}

function shuffled<Item> (items: readonly Item[]): Item[] {
  return items.map((item) => ({ item, order: Math.random() })).sort((a, b) => a.order - b.order).map(({ item }) => item)
}

function configuredNode (url: string): Node {
  const address = parseAddress(url)
  if (address !== null) return { ...address, clusterId: null }
  throw new TypeError(`Invalid URL: ${withoutCredentials(url)}. Example: https://cw-1.example:9000`)
}

function isSame (one: Node, other: Node): boolean {
  return one.base === other.base && one.zone === other.zone
}
