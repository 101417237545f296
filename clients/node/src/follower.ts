import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { addAbortSignal } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { Backoff, pauseLimitMs } from './backoff.ts'
import type { Copy } from './copy.ts'
import { ChangewellError, closedConnection, isRejection } from './error.ts'
import { FeedSocket, type Scope } from './feed-socket.ts'
import { readFeed, type Progress } from './feed.ts'
import { bodyOf, type Http, type RequestOptions } from './http.ts'
import type { Node } from './nodes.ts'
import type { GetTenant, RingChoice } from './rings.ts'
import type { Trial } from './trial.ts'
import type { Tenant, Update } from './update.ts'
import { upgradeHeaders } from './upgrade.ts'
import { withLimit } from './wait.ts'
import { warn } from './warn.ts'

export interface FollowerOptions {
  http: Http
  /** Additional headers of the streams. */
  headers: Record<string, string>
  copy: Copy
  /** Name or id of the tenant. */
  tenant: string
  /** With a ring, the follower reads `tenant` only after the ring was deleted. */
  rings: RingChoice | null
  copyName: string
  inherit: boolean
  /** The only collections of the copy. Undefined stands for all. */
  collections: readonly string[] | undefined
  /** If true, the first copy must come from a node that has a leader. */
  needsLeader: boolean
  signal: AbortSignal
  /** Called before each connection, which continues at the revision of the copy. */
  onConnect: () => void
  /** Called before the request for a WebSocket that follows a catch-up. `onArrival` follows within seconds. */
  onUpgrade: () => void
  /** Called after each catch-up and each move. The signal does not close a WebSocket, so the receiver must do that. */
  onArrival: (socket: FeedSocket | null) => void
  /**
   * Called when a node has confirmed the revision. The update contains all changes since the last call. An unchanged
   * trial is the same object as in the last call.
   */
  onProgress: (revision: number, update: Update, trial: Trial | null) => Promise<void>
  /** Called with a first copy from a node without a leader, and with the error of that node. */
  onStaleCopy: (revision: number, update: Update, problem: ChangewellError) => Promise<void>
  onProblem: (problem: ChangewellError) => void
  /** Called when the replica stays on a learnt address, because a configured URL has failed again. */
  onLearntNode: (node: Node) => void
  /** Called before each pause. Before the first one, each configured URL has failed. */
  onPause: () => void
  /** Called when the tenant of the copy no longer exists. */
  onGone: () => void
}

/** The response of `GET /cluster`. */
interface Cluster {
  clusterId: string
  members: Array<{ apiAddress: string }>
}

type Stream = IncomingMessage | FeedSocket

/** The revision after which a stream continues the copy of a tenant. */
interface Position {
  clusterId: string
  tenantId: string
  revision: number
}

/** Errors after which the copy must be replaced. */
const reloadCodes = ['HISTORY_GONE', 'REVISION_LOST', 'RIGHTS_CHANGED', 'INHERITANCE_CHANGED']

/** A rejection usually remains until an administrator acts. */
const deniedRetryMsMax = 300_000
const retryMsMax = 30_000
/** A firewall can drop all packets to a learnt address, so it gets only the limit of a pause, or this time. */
const learntConnectMsMin = 2000

/** The stream waits for the request for the members. */
const learnMsMax = 5000

/** A proxy may never answer the request for a WebSocket. Changes and reports wait for this time. */
const upgradeMsMax = 5000

/** Changes wait in the old stream for this time. */
const moveMsMax = 1000

/** On a learnt address, the replica tries to return to a configured URL. The interval doubles. */
const returnMs = { min: 5000, max: 600_000 }

/** Follows the feed of a tenant. Reconnects after all errors, until the signal aborts. */
export class Follower {
  readonly #options: FollowerOptions
  readonly #backoff: Backoff
  /** Code of the error after which the copy must be replaced, or null. */
  #reloadCode: string | null = null
  /** The number of failed attempts before the first connection. Infinity afterwards. */
  #startFailures = 0
  /** True if a node has confirmed the copy since the last error. */
  #isConfirmed = false
  /** The time of the first error since then, as in `performance.now()`. */
  #failedAt: number | null = null
  #trial: Trial | null = null
  /** The node of the present attempt or stream. */
  #node: Node
  /** True while the replica has had no data, and would take it from a node without a leader. */
  #wantsStaleCopy = false
  /** True if the copy is from a node without a leader. Only a node with a leader can then confirm it. */
  #awaitsLeader = false
  /** The last node that has reported `NO_LEADER` since the last pause. */
  #leaderless: { node: Node, problem: ChangewellError } | null = null

  constructor (options: FollowerOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.http.pauses)
    this.#node = options.http.nodes.current
  }

  async run (): Promise<void> {
    const { http, copy, needsLeader, signal, onConnect, onProblem } = this.#options
    this.#wantsStaleCopy = copy.tenant === null && !needsLeader
    while (!signal.aborted) {
      const { current } = http.nodes
      const connectMsMax = Math.max(learntConnectMsMin, this.#pauseLimitMs())
      this.#node = current.clusterId === null ? current : { ...current, connectMsMax }
      const token = await http.token().catch(() => undefined)
      try {
        onConnect()
        await this.#connect(this.#node)
      } catch (error) {
        if (signal.aborted) return
        const problem = ChangewellError.from(error)
        if (reloadCodes.includes(problem.code)) this.#reloadCode = problem.code
        const wasConfirmed = this.#isConfirmed
        this.#isConfirmed = false
        this.#failedAt ??= performance.now()
        // A stream ends when its token expires. With a renewed token, this is no failure.
        if (wasConfirmed && problem.status === 401 && await http.token().catch(() => token) !== token) continue
        if (signal.aborted) return
        http.nodes.skip(this.#node)
        onProblem(problem)
        if (problem.code === 'NO_LEADER') this.#leaderless = { node: this.#node, problem }
        // The program may wait for the first connection, so the other URLs and a reload follow without a pause.
        const quickAttempts = http.nodes.configured.length + (this.#reloadCode === null ? 0 : 1)
        if (++this.#startFailures < quickAttempts) continue
        await this.#loadStaleCopy()
        await this.#pause(problem, token)
      }
    }
  }

  /** Lets a program start although no URL leads to a node with a leader. */
  async #loadStaleCopy (): Promise<void> {
    if (!this.#wantsStaleCopy || this.#leaderless === null) return
    const { node, problem } = this.#leaderless
    this.#leaderless = null
    try {
      const tenant = await this.#find(node, '?consistency=local')
      const feed = await this.#openCatchUp(node, tenant, 0)
      for await (const { revision, update, atEnd } of readFeed(feed, { ...tenant, clusterId: clusterOf(feed) })) {
        if (!atEnd) continue
        this.#wantsStaleCopy = false
        this.#awaitsLeader = true
        await this.#options.onStaleCopy(revision, update, problem)
        break
      }
      this.#options.http.nodes.setCluster(clusterOf(feed))
      await this.#learnNodes(node)
    } catch {
      // The node can be too far behind to know the tenant, so its error says nothing about the cluster.
    }
  }

  async #connect (node: Node): Promise<void> {
    const { copy, rings, onGone } = this.#options
    const { tenant } = copy
    const known = this.#awaitsLeader ? null : tenant
    // A ring that was created again replaces the parent. Like the feeds, this check must work without a leader.
    const ringId = known === null ? null : await rings?.find(this.#tenantsOf(node, '?consistency=local'), false)
    if (known !== null && known.id === (ringId ?? known.id)) {
      try {
        return await this.#follow(node, known, this.#reloadCode === null ? copy.revision : 0)
      } catch (error) {
        const { code } = ChangewellError.from(error)
        if (code !== 'TENANT_NOT_FOUND' && code !== 'OTHER_CLUSTER') throw error
      }
    }
    // A tenant that was deleted and created again has a new id.
    try {
      await this.#follow(node, await this.#find(node, ''), 0)
    } catch (error) {
      const { code, details } = ChangewellError.from(error)
      if (code === 'TENANT_NOT_FOUND' && tenant !== null && isSame(details.clusterId, tenant.clusterId)) onGone()
      throw error
    }
  }

  async #find (node: Node, query: string): Promise<Tenant> {
    const { copy, tenant, rings, copyName } = this.#options
    const get = this.#tenantsOf(node, query)
    const ringId = await rings?.find(get, copy.tenant === null)
    const id = ringId ?? (await get(tenant)).id
    if (rings?.own != null && ringId === null) warn(`The ring ${rings.own} is gone, so this host reads ${tenant}.`)
    // Only feeds and errors contain the id of the cluster.
    return { clusterId: '', id, name: copyName }
  }

  #tenantsOf (node: Node, query: string): GetTenant {
    return async (name) => JSON.parse(await bodyOf(await this.#get(node, `/tenants/${encodeURIComponent(name)}${query}`)))
  }

  #get (node: Node, path: string, options: RequestOptions = {}): Promise<IncomingMessage> {
    const { http, signal } = this.#options
    return http.send(node, path, { signal, ...options, isForCopy: true })
  }

  /** @param since the revision of the copy, or 0 to replace the copy */
  async #follow (node: Node, tenant: Tenant, since: number): Promise<void> {
    const { http, onArrival } = this.#options
    const { start, hasSockets } = await this.#catchUp(node, tenant, since)
    let stream = await this.#arrive(node, start, hasSockets)
    for (;;) {
      stream = await this.#readUntilMove(stream, start)
      http.renewConnections()
      onArrival(socketOf(stream))
    }
  }

  /** Opens the stream on the connection of the catch-up. */
  async #arrive (node: Node, start: Position, hasSockets: boolean): Promise<Stream> {
    const { onUpgrade, onArrival } = this.#options
    const headers = { 'changewell-move': 'able' }
    if (hasSockets) {
      onUpgrade()
      // A proxy that drops the upgrade causes a plain stream. Other proxies refuse the request.
      const stream = await this.#tryStream(node, start, { headers: { ...headers, ...upgradeHeaders() } }, upgradeMsMax)
      onArrival(socketOf(stream))
      if (stream !== null) return stream
    } else {
      onArrival(null)
      await Promise.race([this.#learnNodes(node), sleep(learnMsMax, undefined, { ref: false })])
    }
    return await this.#open(node, pathOf(start), start.clusterId, { headers })
  }

  /** Closes the stream after a move, and returns the new one. */
  async #readUntilMove (stream: Stream, start: Position): Promise<Stream> {
    const { http, onLearntNode } = this.#options
    let intervalMs = returnMs.min
    let returnAt = this.#node.clusterId === null ? Infinity : performance.now() + intervalMs
    for await (const progress of readFeed(stream, null, this.#options.collections)) {
      await this.#report(progress)
      const { members, revision, atEnd } = progress
      if (members !== undefined) http.nodes.learn(this.#node, start.clusterId, members)
      const isReturnDue = atEnd && performance.now() >= returnAt
      const move = isReturnDue ? 'all' : progress.move
      const moved = move === undefined ? null : await this.#move(stream, { ...start, revision }, move)
      if (moved !== null) return moved
      if (!isReturnDue) continue
      onLearntNode(this.#node)
      intervalMs = Math.min(2 * intervalMs, returnMs.max)
      returnAt = performance.now() + intervalMs
    }
    throw closedConnection()
  }

  /** Opens a stream on another node, which becomes the current one. Returns null if the replica must stay. */
  async #move (present: Stream, start: Position, move: string): Promise<Stream | null> {
    const { http } = this.#options
    const node = http.nodes.otherThan(this.#node)
    const headers = { 'changewell-move': move, ...present instanceof FeedSocket && upgradeHeaders() }
    // Behind a load balancer, only a new connection can reach another node.
    const stream = await this.#tryStream(node, start, { headers, hasOwnConnection: true }, moveMsMax)
    if (stream !== null) http.nodes.use(this.#node = node)
    return stream
  }

  /** Returns null if the stream fails, or does not open in time. */
  async #tryStream (node: Node, start: Position, options: RequestOptions, timeoutMs: number): Promise<Stream | null> {
    const { signal } = this.#options
    const scope: Scope = { tenantId: start.tenantId, token: undefined }
    const onSend = (token: string | undefined): void => { scope.token = token }
    const open = async (limit: AbortSignal): Promise<Stream> => {
      const response = await this.#open(node, pathOf(start), start.clusterId, { ...options, onSend, signal: limit })
      if (response.statusCode !== 101) return addAbortSignal(signal, response)
      const socket = await FeedSocket.open(response.socket, scope, node.host, limit)
      if (isSame(socket.clusterId, start.clusterId)) return socket
      socket.destroy()
      throw otherCluster(node, start.clusterId)
    }
    // A function that returns credentials does not get the signal.
    return await withLimit(signal, timeoutMs, (limit) => Promise.race([open(limit), once(limit, 'abort').then(() => null)]))
      .catch(() => null)
  }

  /**
   * Reads the feed of the tenant to its end, and returns the start of the stream. This is a separate method,
   * because the variables of `#follow` stay in memory as long as its connection is open.
   */
  async #catchUp (node: Node, tenant: Tenant, since: number): Promise<{ start: Position, hasSockets: boolean }> {
    const feed = await this.#openCatchUp(node, tenant, since)
    const clusterId = clusterOf(feed)
    const steps = readFeed(feed, since === 0 ? { ...tenant, clusterId } : null, this.#options.collections)
    for await (const progress of steps) {
      const { revision, atEnd } = progress
      if (!atEnd) continue
      // The next request can use the connection of a complete response.
      if (feed.headers['preference-applied'] === 'until-end') await steps.next().catch(() => {})
      this.#assertNotOlder(revision, clusterId)
      this.#reloadCode = null
      this.#options.http.nodes.setCluster(clusterId)
      await this.#report(progress)
      const hasSockets = feed.headers['changewell-websocket'] === 'true'
      return { start: { clusterId, tenantId: tenant.id, revision }, hasSockets }
    }
    throw closedConnection()
  }

  /** This feed is complete even if old history was deleted. Only its end is a consistent state. */
  #openCatchUp (node: Node, { id, clusterId }: Tenant, since: number): Promise<IncomingMessage> {
    return this.#open(node, `/tenants/${id}/changes?since=${since}`, clusterId, { headers: { prefer: 'until-end' } })
  }

  /** Opens a stream. Fails if the node belongs to another cluster. An empty id matches all clusters. */
  async #open (node: Node, path: string, clusterId: string, options: RequestOptions): Promise<IncomingMessage> {
    const headers = { ...this.#options.headers, ...options.headers, accept: 'application/x-ndjson' }
    try {
      const response = await this.#get(node, path, { ...options, headers, inherit: this.#options.inherit })
      if (isSame(clusterOf(response), clusterId)) return response
      response.destroy()
    } catch (error) {
      if (isSame(ChangewellError.from(error).details.clusterId, clusterId)) throw error
    }
    throw otherCluster(node, clusterId)
  }

  /** A node that is behind must not replace a newer copy. Only a restore can make the newest revision lower. */
  #assertNotOlder (revision: number, clusterId: string): void {
    const { copy } = this.#options
    const isOtherDatabase = this.#reloadCode === 'REVISION_LOST' || !isSame(copy.tenant?.clusterId, clusterId)
    if (revision >= copy.revision || isOtherDatabase) return
    const message = `The node is at revision ${revision}, but the copy is at revision ${copy.revision}`
    throw new ChangewellError({ code: 'REVISION_AHEAD', message })
  }

  async #report ({ revision, update, atEnd, trial }: Progress): Promise<void> {
    // Each stream repeats the trial.
    if (atEnd && trial?.equals(this.#trial) !== true) this.#trial = trial
    await this.#options.onProgress(revision, update, this.#trial)
    this.#backoff.succeeded()
    this.#startFailures = Infinity
    this.#isConfirmed = true
    this.#wantsStaleCopy = this.#awaitsLeader = false
    this.#failedAt = null
  }

  /** Nodes up to 0.4.0 do not send the members in their streams. */
  async #learnNodes (node: Node): Promise<void> {
    try {
      const { clusterId, members } = JSON.parse(await bodyOf(await this.#get(node, '/cluster'))) as Cluster
      this.#options.http.nodes.learn(node, clusterId, members.map(({ apiAddress }) => apiAddress))
    } catch {
      // The addresses are only needed if all configured nodes fail.
    }
  }

  /** Waits before the next attempt. The pause is shorter if another request succeeds, or if the token has changed. */
  async #pause (problem: ChangewellError, token: string | undefined): Promise<void> {
    const { http, copy, signal, onPause } = this.#options
    onPause()
    const isDenied = isRejection(problem)
    http.isReconnecting = copy.tenant !== null
    const timer = setInterval(async () => {
      if (isDenied && await http.token().catch(() => token) !== token) for (const shorten of http.pauses) shorten()
    }, http.tokenCheckMs).unref()
    const randomMsMax = isDenied ? deniedRetryMsMax : retryMsMax
    await this.#backoff.pause(problem.retryAfterMs, { randomMsMax, limitMs: this.#pauseLimitMs(), signal })
    clearInterval(timer)
  }

  #pauseLimitMs (): number {
    return pauseLimitMs(this.#failedAt === null ? 0 : performance.now() - this.#failedAt)
  }
}

function pathOf ({ tenantId, revision }: Position): string {
  return `/changes?tenant=${tenantId}&since=${revision}`
}

function socketOf (stream: Stream | null): FeedSocket | null {
  return stream instanceof FeedSocket ? stream : null
}

function otherCluster ({ host }: Node, clusterId: string): ChangewellError {
  return new ChangewellError({ code: 'OTHER_CLUSTER', message: `${host} is not part of cluster ${clusterId}` })
}

function clusterOf ({ headers }: IncomingMessage): string {
  return String(headers['changewell-cluster-id'] ?? '')
}

/** Compares cluster ids. An unknown id is empty or undefined. */
function isSame (one: unknown = '', other: unknown = ''): boolean {
  return one === other || one === '' || other === ''
}
