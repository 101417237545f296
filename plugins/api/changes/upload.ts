import type { ServerResponse } from 'node:http'
import type { Readable } from 'node:stream'
import { Problem } from '../../../model/problem.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import type { Outcome } from '../../../model/types.ts'
import type { RenderedProblem } from '../../http/problems/render.ts'
import { objectBytes } from '../../fairness/bodies.ts'
import type { RejectedOutcome, SuccessfulOutcome } from '../../writes/index.ts'
import { LineSplitter } from '../../../lib/line-splitter.ts'

export interface UploadOptions<Write> {
  body: Readable
  response: ServerResponse
  lineBytesMax: number
  /** If more than this many bytes of the response are unread, the upload waits for the client. */
  bufferBytesMax: number
  /** Reports the memory that the upload needs. Returns a problem if the caller has no room for it. */
  hold: (bytes: number) => Problem | null
  /** Returns a problem if the line is invalid. Returns a promise only for a large line. */
  parse: (line: Buffer) => Write | Problem | Promise<Write | Problem>
  /** Returns the number of changes and tags of a write. */
  rowsOf: (write: Write) => number
  /**
   * Applies the writes in order. Resolves to the outcome of each write, or to a problem if the outcome is unknown.
   * Rejects with a problem if nothing was written.
   */
  apply: (writes: Write[]) => Promise<Array<Outcome | Problem>>
  renderReply: (write: Write, outcome: SuccessfulOutcome) => string
  rejectionOf: (write: Write, outcome: RejectedOutcome) => Problem
  renderProblem: (problem: Problem) => RenderedProblem
  /** Called after each group of lines. `counts` contains the number of lines with each result. */
  onLines: (counts: Record<LineResult, number>) => void
  /** The problem is null if the request is complete or the client disconnected. */
  onEnd: (problem: Problem | null) => void
}

export type LineResult = 'committed' | 'rejected' | 'unknown'

interface Line<Write> {
  write: Write | Problem
  /** Includes `rowBytes` for each row. */
  bytes: number
}

/** Limits for the lines that are applied together. A single line can be larger. */
const groupLinesMax = 1000
const groupBytesMax = 1024 * 1024

/** A group is applied without a pause, and a few bytes can describe a row. Each row therefore counts as this size. */
const rowBytes = 256

const [lineFeed, carriageReturn] = [0x0a, 0x0d]

/** If the response ends before the request, the client has this much time to read the end of the response. */
const endGraceMs = 1000

/**
 * Applies the lines of a request in order and responds with one line for each. One group of lines is applied at a time.
 * The lines that arrive in the meantime form the next group, so the groups grow with the latency of a write. The upload
 * stops reading while too many lines are waiting, or while the client does not read the response.
 */
export class Upload<Write> {
  readonly #options: UploadOptions<Write>
  readonly #slices = new Slices()
  #waiting: Line<Write>[] = []
  #waitingBytes = 0
  /** Memory for the incomplete last line, and for the group that is being applied. */
  #partialBytes = 0
  #groupBytes = 0
  /** Continues to read the request. */
  #onRoom = (): void => {}
  #isApplying = false
  /** Number of waiting lines that must be applied one at a time, because applying them as a group failed. */
  #refused = 0
  /** True while the upload waits for the client to read the response. */
  #isBlocked = false
  /** Undefined during the request, null after a complete request, or the problem that ended the request early. */
  #end: Problem | null | undefined
  /** True if no more lines are applied. */
  #isStopped = false
  #isClosed = false

  constructor (options: UploadOptions<Write>) {
    const { body, response } = options
    this.#options = options
    // A lost connection also closes the response.
    body.on('error', () => {})
    this.#readAll().catch(() => { if (!this.#isClosed) response.destroy() })
    response.on('error', () => {})
    response.on('close', () => {
      this.#discard()
      this.#close(null)
    })
    response.on('drain', () => {
      this.#isBlocked = false
      void this.#applyAll()
    })
  }

  /** Finishes the lines that are being applied, then ends the response with a problem. */
  stop (problem: Problem): void {
    this.#end = problem
    this.#discard()
    void this.#applyAll()
  }

  #discard (): void {
    this.#isStopped = true
    this.#waiting = []
    this.#onRoom()
  }

  /**
   * After an early end, this method discards the rest of the request. Many clients do not read the response until they
   * have sent the whole request.
   */
  async #readAll (): Promise<void> {
    const { body, lineBytesMax } = this.#options
    const splitter = new LineSplitter(lineBytesMax)
    for await (const chunk of body.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      this.#partialBytes += chunk.length + objectBytes
      this.#reportMemory()
      await this.#accept(this.#isAccepting ? splitter.split(chunk) : [])
      // The splitter drops a line that is too long.
      if (chunk.includes(lineFeed)) this.#partialBytes = chunk.length - chunk.lastIndexOf(lineFeed) - 1
      else this.#partialBytes = Math.min(this.#partialBytes, 2 * lineBytesMax)
    }
    await this.#accept([splitter.end()])
    this.#end ??= null
    void this.#applyAll()
  }

  async #accept (lines: Iterable<Buffer | null>): Promise<void> {
    const { lineBytesMax, parse, rowsOf, renderProblem } = this.#options
    for (const line of lines) {
      while (this.#isFull && this.#isAccepting) await this.#waitForRoom()
      if (this.#slices.isOver) await this.#slices.next()
      if (!this.#isAccepting) return
      if (line !== null && isBlank(line)) continue
      let write = line === null ? new Problem('BODY_TOO_LARGE', { limitBytes: lineBytesMax }) : parse(line)
      if (write instanceof Promise) write = await write
      if (!this.#isAccepting) return
      if (write instanceof Problem && isTemporary(renderProblem(write))) {
        this.#end = write
        break
      }
      const bytes = (line?.length ?? 0) + (write instanceof Problem ? 0 : rowsOf(write) * rowBytes)
      this.#waiting.push({ write, bytes })
      this.#waitingBytes += bytes
    }
    void this.#applyAll()
  }

  /** Accepts no further lines if the caller has no room for them. */
  #reportMemory (): void {
    const problem = this.#options.hold(this.#partialBytes + this.#waitingBytes + this.#groupBytes)
    if (problem !== null && this.#isAccepting) this.#end = problem
  }

  #waitForRoom (): Promise<void> {
    return new Promise((resolve) => {
      this.#onRoom = resolve
      void this.#applyAll()
    })
  }

  get #isAccepting (): boolean {
    return this.#end === undefined && !this.#isStopped
  }

  get #isFull (): boolean {
    return this.#waiting.length >= groupLinesMax || this.#waitingBytes >= groupBytesMax
  }

  async #applyAll (): Promise<void> {
    if (this.#isApplying) return
    this.#isApplying = true
    while (this.#waiting.length > 0 && !this.#isBlocked) await this.#applyGroup(this.#takeGroup())
    this.#isApplying = false
    this.#groupBytes = 0
    this.#reportMemory()
    if (this.#waiting.length === 0 && this.#end !== undefined) this.#close(this.#end)
  }

  #takeGroup (): Line<Write>[] {
    let [count, bytes] = [0, 0]
    const countMax = this.#refused > 0 ? 1 : groupLinesMax
    do bytes += this.#waiting[count++]!.bytes
    while (count < Math.min(this.#waiting.length, countMax) && bytes < groupBytesMax)
    this.#waitingBytes -= bytes
    this.#groupBytes = bytes
    if (this.#refused > 0) this.#refused--
    const group = this.#waiting.splice(0, count)
    this.#onRoom()
    return group
  }

  async #applyGroup (lines: Line<Write>[]): Promise<void> {
    const writes = lines.map(({ write }) => write).filter((write): write is Write => !(write instanceof Problem))
    const result = writes.length === 0 ? [] : await this.#options.apply(writes).catch((problem: Problem) => problem)
    if (!(result instanceof Problem)) return this.#respond(lines, result)
    if (lines.length > 1) {
      // A single line can cause the problem, for example if a validation hook rejects the line. Apply each line
      // separately.
      if (this.#isStopped) return
      this.#waiting.unshift(...lines)
      for (const { bytes } of lines) this.#waitingBytes += bytes
      this.#refused = lines.length
    } else if (isTemporary(this.#options.renderProblem(result))) this.stop(result)
    else await this.#respond(lines, [result])
  }

  /** @param outcomes the outcome of each valid line */
  async #respond (lines: Line<Write>[], outcomes: Array<Outcome | Problem>): Promise<void> {
    const { response, bufferBytesMax, renderReply, rejectionOf, renderProblem, onLines } = this.#options
    const counts = { committed: 0, rejected: 0, unknown: 0 }
    let unknown: Problem | null = null
    let text = ''
    let place = 0
    for (const { write } of lines) {
      const outcome = write instanceof Problem ? write : outcomes[place++]!
      if (!(outcome instanceof Problem) && outcome.ok) {
        counts.committed++
        text += `${renderReply(write as Write, outcome)}\n`
        continue
      }
      if (this.#slices.isOver) await this.#slices.next()
      const problem = outcome instanceof Problem ? outcome : rejectionOf(write as Write, outcome)
      const rendered = renderProblem(problem)
      text += `${rendered.body}\n`
      // Temporary problems end the upload before they reach this point.
      if (isTemporary(rendered)) unknown = problem
      counts[isTemporary(rendered) ? 'unknown' : 'rejected']++
    }
    onLines(counts)
    if (this.#isClosed) return
    if (!response.write(text) && response.writableLength > bufferBytesMax) this.#isBlocked = true
    // A later line must not overtake a line that may still be applied.
    if (unknown !== null) this.stop(unknown)
  }

  #close (problem: Problem | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const { body, response, renderProblem, onEnd } = this.#options
    response.end(problem === null ? '' : `{"problem":${renderProblem(problem).body}}\n`)
    if (!body.readableEnded) setTimeout(() => body.destroy(), endGraceMs).unref()
    onEnd(problem)
  }
}

/** A client can repeat the same line after a temporary problem. */
function isTemporary ({ status }: RenderedProblem): boolean {
  return status >= 500 || status === 429
}

function isBlank (line: Buffer): boolean {
  return line.length === 0 || (line.length === 1 && line[0] === carriageReturn)
}
