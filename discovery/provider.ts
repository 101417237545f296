/**
 * Connects a node to the environment in which it runs. A provider finds peers to join, finds the current address of a
 * member, and decides which node creates the cluster.
 *
 * The replicated node list, not the provider, determines the members of the cluster.
 *
 * **A failed lookup is an error.** An empty list or null means that nothing exists. If a lookup fails or its result is
 * incomplete, the provider must throw a DiscoveryError. Otherwise a node could create a second cluster. The node
 * repeats a failed call with increasing delays. A running cluster does not need its provider.
 *
 * Each method must reject soon after its signal is aborted. The node aborts calls after 30 seconds and repeats them.
 */
export interface Provider {
  /** Name for messages: `raw`, `kubernetes`. */
  readonly name: string

  /**
   * True if `claim` sends no requests. A new node then calls `claim` before it opens its ports. If false, the node
   * opens its ports first, and `/readyz` shows errors of `claim`.
   */
  readonly decidesAlone: boolean

  /**
   * Decides which node creates the cluster of this environment. The first proposed cluster wins permanently, even after
   * all its nodes are deleted. Concurrent calls and failures must not change this decision. The same call must always
   * return the same result, because a node can crash between its claim and its first Raft log entry.
   *
   * @throws DiscoveryError when no decision is possible; the node then does not create a cluster
   */
  claim (proposed: Proposed, signal: AbortSignal): Promise<Claim>

  /**
   * Returns nodes that may be members of the cluster, the most likely members first. The result can include this node.
   * A node that wants to join calls this method before each round of attempts.
   *
   * @throws DiscoveryError when the lookup fails
   */
  candidates (signal: AbortSignal): Promise<Candidate[]>

  /**
   * Returns the current peer address of a node, as host:port. Returns null if the node is unknown. A provider that does
   * not know node ids always returns null. The node then asks each candidate for its id.
   *
   * @throws DiscoveryError when the lookup fails
   */
  resolve (id: string, signal: AbortSignal): Promise<string | null>

  /**
   * Returns true if a node is gone permanently: no running process has this node id, and no starting process can have
   * this id. Omit this method if the provider cannot detect lost nodes.
   *
   * @throws DiscoveryError when the lookup fails
   */
  isGone? (id: string, signal: AbortSignal): Promise<boolean>

  /**
   * Returns the ids of the nodes to which the load balancer of the platform sends requests. Omit this method if the
   * provider does not know them.
   *
   * @throws DiscoveryError when the lookup fails
   */
  readyIds? (signal: AbortSignal): Promise<string[]>

  /**
   * Calls `changed` whenever the results of `candidates` or `resolve` may have changed. Returns a function that stops
   * these calls. A provider without notifications never calls `changed`. The node also searches for lost peers
   * periodically.
   */
  watch (changed: () => void): () => void

  /**
   * Publishes the id and addresses of this node. The node calls this method after each change, and repeats it until it
   * succeeds.
   *
   * @throws DiscoveryError when publishing fails; the node continues to run, even after a permanent error
   */
  publish (self: Self, signal: AbortSignal): Promise<void>

  /**
   * Determines the addresses at which peers and clients can reach this node. A loopback address is only valid if all
   * nodes run on this machine.
   *
   * @throws DiscoveryError with the setting to change
   */
  advertise (listening: Listening, signal: AbortSignal): Promise<Advertised>

  /** Releases all resources. Can be called more than once. The node calls no other method afterwards. */
  close (): Promise<void>
}

/** The cluster that a node proposes to create. */
export interface Proposed {
  /** 16 random hex digits. The node proposes the same id until `claim` returns a result. */
  clusterId: string
  /** Id of the proposing node: 16 hex digits. */
  nodeId: string
}

export type Claim =
  /** This node creates the proposed cluster. */
  { forms: true } |
  /** This node joins. `reason` is a clause such as "this node joins the cluster at 10.0.0.1:9001". */
  { forms: false, clusterId: string | null, reason: string }

/** The peer address of a node. */
export interface Candidate {
  /** host:port, with an IPv6 host in brackets. Prefer an IP address to a name. */
  peerAddress: string
  /** Node id. Null if the provider does not know it. */
  id: string | null
  /** Source of the address, for messages: `CHANGEWELL_JOIN`, `the pod changewell-0`. */
  source: string
}

/** The data that a node publishes about itself. */
export interface Self {
  nodeId: string
  /** Null until the node belongs to a cluster. */
  clusterId: string | null
  /** host:port */
  peerAddress: string
  /** host:port */
  apiAddress: string
}

/** The listen addresses of this node. */
export interface Listening {
  peer: Listener
  api: Listener
  /**
   * Last known addresses of other members, as host:port. The route to these addresses determines the address of this
   * node.
   */
  members: readonly string[]
}

export interface Listener {
  /** An address of this machine, or 0.0.0.0 or :: for all addresses. */
  host: string
  /** The port in use, never 0. */
  port: number
}

export interface Advertised {
  /** host:port for other nodes. */
  peerAddress: string
  /** host:port for clients. */
  apiAddress: string
  /** Reason for the choice, as a phrase for log messages: `eth0 has the default route`. */
  reason: string
}

/** The part of a logger that providers use. Compatible with pino and Fastify. */
export interface DiscoveryLogger {
  debug (fields: object, message: string): void
  info (fields: object, message: string): void
  warn (fields: object, message: string): void
  error (fields: object, message: string): void
}

export interface ProviderContext<Settings = Readonly<Record<string, unknown>>> {
  /** Settings of the provider. An external provider gets the object in CHANGEWELL_DISCOVERY_OPTIONS. */
  settings: Settings
  logger: DiscoveryLogger
}

/**
 * The default export of a provider module. It should return quickly, because the node opens its ports afterwards.
 *
 * @throws DiscoveryError with the code DISCOVERY_SETTINGS for a permanent error; the node then stops
 */
export type OpenProvider<Settings = Readonly<Record<string, unknown>>> = (
  context: ProviderContext<Settings>
) => Promise<Provider>

/** UNAVAILABLE: temporary failure. REFUSED: missing permission. SETTINGS: invalid setting. */
export type DiscoveryErrorCode = 'DISCOVERY_UNAVAILABLE' | 'DISCOVERY_REFUSED' | 'DISCOVERY_SETTINGS'

/** A provider call failed. The message states the fix. */
export class DiscoveryError extends Error {
  readonly code: DiscoveryErrorCode

  constructor (code: DiscoveryErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'DiscoveryError'
    this.code = code
  }
}

/**
 * Checks the code instead of the class, because a provider can use its own error class or another copy of this package.
 */
export function isDiscoveryError (error: unknown): error is DiscoveryError {
  const { code = '' } = error instanceof Error ? error as Partial<DiscoveryError> : {}
  return ['DISCOVERY_UNAVAILABLE', 'DISCOVERY_REFUSED', 'DISCOVERY_SETTINGS'].includes(code)
}
