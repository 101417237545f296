import { Problem } from '../../model/problem.ts'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import type { Page } from '../../storage/read/history.ts'
import { buildChunk, chunkBytes, type Chunk, type Reader, type ChunkCache } from './chunks.ts'
import { endAtAccessChange } from './page.ts'
import { JointSlices } from './joint-slices.ts'
import type { Outlet } from './outlet.ts'
import { encodeChanges, encodeProgress, type Advice, type Framing } from './tail.ts'

/** The lines that give a picked process its trial. They must precede each progress message that completes a state. */
export interface StreamTrial {
  /** Returns true if the trial can differ from the last one of the stream. */
  isDue: () => boolean
  /** Returns null if there is nothing to send. */
  next: () => Promise<Buffer | null>
  /** Called with each progress message that completes a state. */
  onComplete: () => void
}

export interface StreamOptions extends Reader {
  trial?: StreamTrial | undefined
  owner: string
  /** No change after this revision concerns the stream. */
  group: { readonly lastRevision: number }
  outlet: Outlet
  since: number
  /** True ends the response after the first progress message with `atEnd`. */
  isFinite: boolean
  /** True if the reader moves to another node on request. */
  canMove: boolean
  /** Ends the stream after the changes that the node has. */
  refusal?: Problem | undefined
  /** Returns the addresses of the members. The list is the same object until they change. */
  members: () => readonly string[] | undefined
  bufferBytesMax: number
  stallSeconds: number
  /** Counts bytes that only this stream keeps for a slow client. Returns the function that releases them. */
  hold: (bytes: number) => () => void
  onEnd: (stream: FeedStream, reason: EndReason) => void
  /** Renders the error that ends a stream. */
  renderProblem: (problem: Problem, framing: Framing) => Buffer
}

export type EndReason = 'client' | 'stalled' | 'shutdown' | 'problem' | 'unhealthy'

/** Maximum size of the chunks from disk. They can be larger, because each read from disk also has a fixed cost. */
const diskChunkBytesMax = 256 * 1024

/** Maximum number of changes in one read from disk. Also limits how many rows of the tag index a read scans. */
const diskChangesMax = 2000

/** Time for a client to read the end of a closed stream. */
const endGraceMs = 1000

const retryMs = 1000

/** One read can end the wait of thousands of streams. */
const slices = new JointSlices()

/** The end of one token can end thousands of streams. */
const endings = new TurnQueue(128)

/**
 * One open stream. It sends the changes after its cursor, from memory if possible and otherwise from disk. While the
 * client is slow, the stream pauses with a bounded buffer and does not delay other streams. The stream resumes at its
 * cursor, so the client gets every change exactly once.
 */
export class FeedStream {
  readonly #options: StreamOptions
  /** The last revision that was sent or filtered out. */
  #cursor: number
  /** True while the send buffer is full. */
  #isBlocked = false
  #isReading = false
  /** True if the client knows that it has received all changes up to the newest revision. */
  #isEndReported = false
  /** True after the last write. A finite stream keeps its place until the client has received its data. */
  #isWritten = false
  #ended = false
  /** The request to move, until a progress message with `atEnd` has carried it. */
  #move: string | undefined
  #sentMembers: readonly string[] | undefined
  /** Releases the bytes of a very large page. */
  #release: (() => void) | null = null

  constructor (options: StreamOptions) {
    this.#options = options
    this.#cursor = options.since
    options.outlet.listen({
      onDrain: () => {
        this.#isBlocked = false
        this.#releasePage()
        this.pump()
      },
      onClose: () => this.end('client'),
      onStall: () => this.end('stalled'),
      stallSeconds: options.stallSeconds,
    })
  }

  get owner (): string {
    return this.#options.owner
  }

  get canMove (): boolean {
    return this.#options.canMove
  }

  /** See `View.mustReopen`. */
  get mustReopen (): boolean {
    return !this.#options.isFinite && this.#options.view?.mustReopen?.() === true
  }

  get hasEnded (): boolean {
    return this.#ended
  }

  /** @param load the number of streams of this node, or `all`. The reader passes it to the next node. */
  askToMove (load: string): void {
    this.#move = load
    this.pump()
  }

  /** Moves the cursor over changes that cannot concern the stream, unless it has yet to send earlier ones. */
  skip (from: number, to: number): void {
    if (!this.#isReading && this.#cursor >= from && this.#cursor < to) this.#cursor = to
  }

  /** The reader resumes at its last revision, on another node or after a restart. */
  shutDown (): void {
    // The delivery of the last write may not have reached this stream yet.
    this.pump()
    this.end('shutdown')
  }

  /** Like `shutDown`, but reports why the reader must use another node. */
  giveUp (problem: Problem): void {
    this.pump()
    this.end('unhealthy', problem)
  }

  /** Sends new changes until the buffer is full. Call this function when there may be new changes. */
  pump (shared?: ChunkCache): void {
    const { tail, source, trial, group, refusal } = this.#options
    this.skip(group.lastRevision, tail.lastRevision)
    if (this.#isReady() && trial?.isDue() === true) return void this.#sendTrial(trial)
    while (this.#isReady() && this.#cursor < tail.lastRevision) {
      const since = this.#cursor
      if (!tail.covers(since)) return void this.#readPage()
      const known = shared?.get(since, this.#options) ?? null
      if (known !== null) this.#send(known)
      else if (!source.isDerived) {
        const chunk = buildChunk(since, this.#options)
        if (chunk.bytes !== null) shared?.add(since, this.#options, chunk)
        this.#send(chunk)
      } else if (source.matches(tail.frame(since + 1).change)) return void this.#readPage(shared)
      else this.#cursor++
    }
    // The client must get all earlier changes before it gets an error.
    if (!this.#isReady()) return
    const problem = this.#aheadProblem() ?? source.deletedProblem()
    if (problem !== null) this.end('problem', problem)
    else if (!this.#isEndReported || this.#hasAdvice()) this.#sendProgress()
    if (this.#isReady() && trial?.isDue() === true) void this.#sendTrial(trial)
    if (refusal !== undefined && this.#isReady()) this.end('unhealthy', refusal)
  }

  /**
   * Sends the cursor, even while the stream reads old changes from disk. A client whose filter rarely matches then
   * resumes at this position and not at the last matching change.
   */
  sendHeartbeat (): void {
    const { group, tail, refusal } = this.#options
    // The stream may wait for a disk that hangs. Without heartbeats, its reader gives up.
    if (refusal !== undefined) return
    this.skip(group.lastRevision, tail.lastRevision)
    if (!this.#isWritten && !this.#isBlocked) this.#sendProgress()
  }

  /** Ends the stream if the caller has lost access. */
  recheckAccess (): void {
    const problem = this.#ended ? null : this.#options.view?.revokedProblem() ?? null
    if (problem !== null) this.end('problem', problem)
  }

  end (reason: EndReason, problem?: Problem): void {
    if (this.#ended) return
    this.#ended = true
    this.#releasePage()
    this.#isWritten = true
    endings.run(() => this.#close(reason, problem))
    this.#options.onEnd(this, reason)
  }

  #close (reason: EndReason, problem?: Problem): void {
    const { outlet, framing, renderProblem } = this.#options
    const { response } = outlet
    if (problem !== undefined) outlet.write(renderProblem(problem, framing))
    if (reason === 'stalled' || this.#isBlocked) response.destroy()
    else outlet.end(reason === 'shutdown' || reason === 'unhealthy')
    if (response.closed) return
    const grace = setTimeout(() => response.destroy(), endGraceMs).unref()
    response.once('close', () => clearTimeout(grace))
  }

  #send ({ bytes, lastRevision, isEndReported, problem }: Chunk): void {
    this.#cursor = lastRevision
    if (bytes !== null) this.#write(bytes, isEndReported)
    if (problem !== null) this.end('problem', problem)
  }

  #releasePage (): void {
    this.#release?.()
    this.#release = null
  }

  #sendProgress (): void {
    const { framing, tail, trial } = this.#options
    const atEnd = this.#cursor === tail.lastRevision && trial?.isDue() !== true
    const advice = atEnd && this.#hasAdvice() ? this.#takeAdvice() : undefined
    this.#write(encodeProgress(framing, this.#cursor, atEnd, advice), atEnd)
  }

  #hasAdvice (): boolean {
    return this.#move !== undefined || (this.canMove && this.#options.members() !== this.#sentMembers)
  }

  #takeAdvice (): Advice {
    const members = this.#options.members()
    const advice = { move: this.#move, members: members === this.#sentMembers ? undefined : members }
    this.#move = undefined
    this.#sentMembers = members
    return advice
  }

  #isReady (): boolean {
    return !this.#isWritten && !this.#isReading && !this.#isBlocked
  }

  /**
   * Returns REVISION_AHEAD if the client has received changes that the database does not contain. This happens when a
   * snapshot replaces the database with an older state.
   */
  #aheadProblem (): Problem | null {
    const { lastRevision } = this.#options.tail
    return this.#cursor > lastRevision ? new Problem('REVISION_AHEAD', { since: this.#cursor, revision: lastRevision }) : null
  }

  /** Returns the free part of the send buffer, within limits. */
  #diskChunkBytes (): number {
    const { outlet: { response }, bufferBytesMax } = this.#options
    return Math.min(Math.max(bufferBytesMax - response.writableLength, chunkBytes), diskChunkBytesMax)
  }

  async #readPage (shared?: ChunkCache): Promise<void> {
    const { tail, framing } = this.#options
    const { restarts } = tail
    this.#isReading = true
    try {
      const found = await this.#options.source.read(this.#cursor, diskChangesMax, this.#diskChunkBytes())
      while (slices.isOver) await slices.next()
      const page = endAtAccessChange(found, this.#options.view)
      const { changes, lastRevision, atEnd = false } = page
      this.#isReading = false
      if (this.#isWritten) return
      if (atEnd && this.#options.trial?.isDue() === true) return this.pump()
      // During constant writes, each read ends behind the newest revision. The reader could never apply its changes.
      const bytes = changes.length > 0 || (atEnd && !this.#isEndReported) ? encodePage(page, framing) : null
      const chunk = { changes, bytes, lastRevision, isEndReported: atEnd, problem: null }
      const size = bytes?.length ?? 0
      if (size <= chunkBytes) shared?.add(this.#cursor, this.#options, chunk)
      this.#send(chunk)
      // The limit for streams bounds the memory for pages of the usual size.
      const isHeld = this.#isBlocked || this.#isWritten
      if (isHeld && size > 2 * diskChunkBytesMax) this.#release ??= this.#options.hold(size)
      this.pump()
    } catch (error) {
      this.#handleFailedRead(error, restarts)
    }
  }

  async #sendTrial (trial: StreamTrial): Promise<void> {
    const { restarts } = this.#options.tail
    this.#isReading = true
    try {
      const bytes = await trial.next()
      this.#isReading = false
      if (bytes !== null && !this.#isWritten) {
        this.#write(bytes, false)
        if (this.#isBlocked && bytes.length > 2 * diskChunkBytesMax) this.#release ??= this.#options.hold(bytes.length)
      }
      this.pump()
    } catch (error) {
      this.#handleFailedRead(error, restarts)
    }
  }

  /** @param restarts the value of the tail before the read */
  #handleFailedRead (error: unknown, restarts: number): void {
    this.#isReading = false
    const problem = asProblem(error)
    // The read got no turn in time. The client is better off waiting than connecting again.
    if (problem.code === 'SHARE_EXCEEDED') return void setTimeout(() => this.pump(), retryMs).unref()
    // The database is not readable while the node installs a snapshot. After the installation, `Feed.restart` resumes
    // the stream. If `Feed.restart` was already called during this read, resume the stream here.
    if (problem.code !== 'NOT_READY') this.end('problem', problem)
    else if (this.#options.tail.restarts !== restarts) this.pump()
  }

  #write (bytes: Buffer, reportsEnd: boolean): void {
    const { outlet, bufferBytesMax, isFinite } = this.#options
    this.#isEndReported = reportsEnd
    if (reportsEnd) this.#options.trial?.onComplete()
    const isFull = !outlet.write(bytes)
    if (isFinite && reportsEnd) {
      this.#isWritten = true
      outlet.end(false)
    } else if (isFull && outlet.response.writableLength > bufferBytesMax) this.#isBlocked = true
  }
}

const encodedPages = { sse: new WeakMap<Page, Buffer>(), ndjson: new WeakMap<Page, Buffer>() }

/** Streams that share a page also share its bytes. */
function encodePage (page: Page, framing: Framing): Buffer {
  let bytes = encodedPages[framing].get(page)
  if (bytes === undefined) {
    bytes = encodeChanges(page.changes, framing)
    if (page.atEnd === true) bytes = Buffer.concat([bytes, encodeProgress(framing, page.lastRevision, true)])
    encodedPages[framing].set(page, bytes)
  }
  return bytes
}

function asProblem (error: unknown): Problem {
  if (error instanceof Problem) return error
  return new Problem('STORAGE_FAILED', { reason: error instanceof Error ? error.message : String(error) }, { cause: error })
}
