import { isDeepStrictEqual } from 'node:util'
import type { FastifyReply } from 'fastify'
import type { Change, StoredChange } from '../../storage/rows/change.ts'
import { Problem } from '../../model/problem.ts'
import { nextTurn } from '../../lib/pacing/slices.ts'
import { FairLimit } from '../fairness/fair-limit.ts'
import { ChunkCache } from './chunks.ts'
import { SocketOutlet } from './socket-outlet.ts'
import { FeedStream, type EndReason, type StreamOptions } from './stream.ts'
import { StreamGroups } from './stream-groups.ts'
import { Tail } from './tail.ts'
import { Waiters } from './waiters.ts'

export interface FeedOptions {
  lastRevision: number
  tailBytesMax: number
  blockedReadersMax: number
  streamsMax: number
  streamHeartbeatSeconds: number
  streamStallSeconds: number
  streamBufferBytesMax: number
  /** True if access control can hide changes from readers. */
  isGuarded: boolean
  /** True while a write to any tenant can end a trial. */
  hasWithdrawals: boolean
  renderProblem: StreamOptions['renderProblem']
}

type OwnOptions = 'owner' | 'tail' | 'group' | 'members' | 'bufferBytesMax' | 'stallSeconds' | 'renderProblem' | 'onEnd'

/** Writing to this many streams takes about as long as a slice of other work. */
const streamsPerTurn = 256

const shuttingDown = 'the node is shutting down'

/** Delivers new changes to the open streams and long polls. */
export class Feed {
  readonly tail: Tail
  readonly waiters: Waiters
  /** Number of closed streams by reason. */
  readonly ended: Record<EndReason, number> = { client: 0, stalled: 0, shutdown: 0, problem: 0, unhealthy: 0 }
  /** Number of open streams with which readers catch up. */
  finiteStreams = 0
  /** Number of open streams that are WebSockets. */
  webSockets = 0
  readonly #options: FeedOptions
  readonly #streams = new Set<FeedStream>()
  readonly #groups = new StreamGroups<FeedStream>()
  readonly #streamPlaces: FairLimit
  readonly #heartbeatTimer: NodeJS.Timeout
  /** Published changes whose delivery has not started yet. */
  #undelivered: Change[] = []
  #isPumping = false
  /** The reason why the node accepts no more streams, or null. */
  #refusal: string | null = null
  /** The addresses of the members, or undefined until one has an address. */
  #members: readonly string[] | undefined
  readonly #currentMembers = (): readonly string[] | undefined => this.#members
  #closed = false

  constructor (options: FeedOptions) {
    this.#options = options
    this.tail = new Tail(options.lastRevision, options.tailBytesMax)
    this.waiters = new Waiters(options.blockedReadersMax)
    this.#streamPlaces = new FairLimit(options.streamsMax)
    this.#heartbeatTimer = setInterval(() => {
      void this.#inTurns(this.listStreams(), (stream) => stream.sendHeartbeat())
    }, options.streamHeartbeatSeconds * 1000)
    this.#heartbeatTimer.unref()
  }

  get streams (): number {
    return this.#streams.size
  }

  /** Returns the open streams, the oldest first. */
  listStreams (): FeedStream[] {
    return [...this.#streams]
  }

  /**
   * Publishes the changes of one batch. Delivery starts after the current turn of the event loop. Therefore, even
   * thousands of readers do not delay the responses to writers, and one delivery can contain several batches.
   */
  publish (changes: StoredChange[]): void {
    const before = this.tail.lastRevision
    this.tail.push(changes)
    if (this.#streams.size === 0 && this.waiters.size === 0) return
    if (this.#options.hasWithdrawals) this.#groups.publishToAll(before, this.tail.lastRevision)
    else this.#groups.publish(changes, before, this.tail.lastRevision)
    // Permissions apply to tenant names, so a change to a tenant can end the access of a reader. Disconnect such a
    // reader before the changes are delivered.
    if (this.#options.isGuarded && changes.some(({ scope }) => scope.type.startsWith('tenant-'))) this.recheckAccess()
    this.#undelivered = this.#undelivered.concat(changes)
    if (this.#undelivered.length > changes.length) return
    setImmediate(() => {
      const undelivered = this.#undelivered
      this.#undelivered = []
      if (!this.#isPumping) void this.#pumpStreams()
      this.waiters.publish(undelivered)
    })
  }

  /** Changes that arrive during a round go out together, so more writes do not cause more system calls. */
  async #pumpStreams (): Promise<void> {
    this.#isPumping = true
    while (this.#groups.isDue) {
      let shared = new ChunkCache(this.tail)
      await this.#inTurns(this.#groups.takeDue(), (stream) => {
        if (shared.isOutdated) {
          shared.close()
          shared = new ChunkCache(this.tail)
        }
        stream.pump(shared)
      })
      shared.close()
    }
    this.#isPumping = false
  }

  async #inTurns (streams: FeedStream[], visit: (stream: FeedStream) => void): Promise<void> {
    let count = 0
    for (const stream of streams) {
      if (++count % streamsPerTurn === 0) await nextTurn()
      visit(stream)
    }
  }

  /**
   * Resumes all readers after a snapshot has replaced the database. The snapshot contains changes that this node never
   * published, so readers get these changes from disk. Readers get HISTORY_GONE if these changes were trimmed.
   */
  restart (lastRevision: number): void {
    this.#groups.publishToAll(this.tail.lastRevision, lastRevision)
    this.tail.restart(lastRevision)
    this.#undelivered = []
    if (this.#options.isGuarded) this.recheckAccess()
    for (const stream of this.#groups.takeDue()) stream.pump()
    this.waiters.wakeAll()
  }

  /**
   * Waits until this node has the revision, the client disconnects, or the timeout ends. Returns false only after the
   * timeout.
   *
   * @throws Problem TOO_MANY_READERS, DRAINING
   */
  async reach (revision: number, timeoutSeconds: number, reply: FastifyReply): Promise<boolean> {
    const deadline = performance.now() + timeoutSeconds * 1000
    while (this.tail.lastRevision < revision && !reply.raw.destroyed) {
      const left = deadline - performance.now()
      if (left <= 0) return false
      if (this.#closed) throw new Problem('DRAINING', { reason: shuttingDown })
      await this.waiters.wait(() => true, this.tail.lastRevision, left / 1000, reply)
    }
    return true
  }

  /** Checks the permissions of all readers again. Call this method when permissions or tenant names have changed. */
  recheckAccess (): void {
    for (const stream of this.#streams) stream.recheckAccess()
    this.waiters.wakeAll()
  }

  /** @throws Problem TOO_MANY_READERS, DRAINING */
  assertStreamAllowed (owner: string): void {
    const limit = this.#options.streamsMax
    if (!this.#streamPlaces.hasRoom(owner)) throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_STREAMS_MAX', limit })
    // Behind a load balancer, the next attempt can reach another node.
    if (this.#refusal !== null) throw new Problem('DRAINING', { reason: this.#refusal, retryAfterSeconds: 1 })
  }

  /** Call this method in the same turn of the event loop as `assertStreamAllowed`. */
  openStream (
    owner: string,
    options: Omit<StreamOptions, OwnOptions>,
    onEnd?: (reason: EndReason) => void
  ): void {
    const { isFinite } = options
    const isWebSocket = options.outlet instanceof SocketOutlet
    const group = this.#groups.groupOf(options.source.path, this.tail.lastRevision)
    const stream = new FeedStream({
      owner,
      group,
      tail: this.tail,
      members: this.#currentMembers,
      bufferBytesMax: this.#options.streamBufferBytesMax,
      stallSeconds: this.#options.streamStallSeconds,
      renderProblem: this.#options.renderProblem,
      onEnd: (ended, reason) => {
        this.#streams.delete(ended)
        this.#groups.remove(group, ended)
        if (isFinite) this.finiteStreams--
        if (isWebSocket) this.webSockets--
        this.#streamPlaces.remove(owner)
        this.ended[reason]++
        onEnd?.(reason)
      },
      // With the spread first, V8 would create a hidden class for each stream.
      ...options,
    })
    this.#streams.add(stream)
    group.streams.add(stream)
    if (isFinite) this.finiteStreams++
    if (isWebSocket) this.webSockets++
    this.#streamPlaces.add(owner)
    // The response emits no event if the client has already disconnected.
    if (options.outlet.response.destroyed) stream.end('client')
    else stream.pump()
  }

  /** Sends new addresses at once, because this node may be the last one that a reader knows, and can fail. */
  setMembers (addresses: readonly string[]): void {
    if (isDeepStrictEqual(addresses, this.#members ?? [])) return
    this.#members = addresses
    void this.#inTurns(this.listStreams(), (stream) => { if (stream.canMove) stream.pump() })
  }

  /** Ends all streams, and refuses new ones. */
  endStreams (reason: string): void {
    this.#refusal = reason
    for (const stream of this.#streams) stream.shutDown()
  }

  /** Call this method when the node starts to stop. */
  refuseStreams (): void {
    this.#refusal = shuttingDown
  }

  /** Ends all streams and long polls. */
  close (): void {
    this.#closed = true
    clearInterval(this.#heartbeatTimer)
    this.waiters.close()
    this.endStreams(shuttingDown)
  }
}
