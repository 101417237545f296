import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { closedConnection } from './error.ts'
import { closeCodes, FrameError, frameOf, opcodes, payloadsOf } from './frames.ts'
import { linesOf, silenceMsOf } from './http.ts'

/** The answer of a node to a report. Most reports get none. */
export interface Answer {
  reportSeconds: number
  stopped?: true
  problem?: { code?: string }
}

/** The tenant and the token of the request for a WebSocket. They also apply to its reports. */
export interface Scope {
  tenantId: string
  token: string | undefined
}

/** A node closes the connection after a larger message. */
const messageBytesMax = 32 * 1024
const answerStart = Buffer.from('{"report":')
const lineFeed = 0x0a
/** A Close frame waits this long for room in the buffer of the connection. */
const closeFrameMsMax = 250

/**
 * The WebSocket of a replica. It yields the lines of the feed like a response, and sends reports. It reads ahead of the
 * feed, so that answers arrive while the program validates a change. See docs/internals/websocket.md.
 */
export class FeedSocket implements AsyncIterable<Buffer> {
  clusterId = ''
  onAnswer = (_answer: Answer): void => {}
  readonly #connection: Socket
  readonly #scope: Scope
  readonly #feed = new PassThrough().on('drain', () => this.#resume())
  /** The goodbyes without an answer, in the order of sending. */
  readonly #goodbyes: Array<{ resolve: (isAccepted: boolean) => void, signal: AbortSignal }> = []
  #resume = (): void => {}
  /** The timeout of the connection cannot detect a dead node, because each report restarts it. */
  #silence: NodeJS.Timeout | undefined
  #failure: unknown = null
  #isClosed = false

  private constructor (connection: Socket, scope: Scope) {
    // The Close frame can fail after the last read.
    this.#connection = connection.on('error', () => {})
    this.#scope = scope
  }

  /**
   * Waits for the first line.
   *
   * @param connection its response with status 101 has been read
   * @param signal closes the connection
   */
  static async open (connection: Socket, scope: Scope, host: string, signal: AbortSignal): Promise<FeedSocket> {
    const socket = new FeedSocket(connection, scope)
    signal.addEventListener('abort', () => socket.destroy())
    const lines = linesOf(socket.#payloads())
    try {
      signal.throwIfAborted()
      const { value: first } = await lines.next()
      if (first === undefined) throw closedConnection()
      const end = first.indexOf(lineFeed) + 1
      const { opened } = JSON.parse(first.toString('utf8', 0, end))
      if (typeof opened?.clusterId !== 'string') throw new SyntaxError('The WebSocket does not lead to a node')
      socket.clusterId = opened.clusterId
      const giveUp = (): void => socket.#close(closeCodes.normal, new Error(`${host} has not sent any data for too long`))
      socket.#silence = setTimeout(giveUp, silenceMsOf(opened.heartbeatSeconds)).unref()
      socket.#receive(first.subarray(end))
    } catch (error) {
      socket.destroy()
      throw error
    }
    void socket.#readAhead(lines)
    return socket
  }

  /** The end of the loop closes the connection. */
  async * [Symbol.asyncIterator] (): AsyncGenerator<Buffer, void> {
    try {
      yield * this.#feed
    } finally {
      this.destroy()
    }
    if (this.#failure !== null) throw this.#failure
  }

  /**
   * Sends a report. Only a goodbye waits for its answer.
   *
   * @returns false if the report needs a request instead
   */
  async report (report: { stopped?: true }, { tenantId, token }: Scope, signal: AbortSignal): Promise<boolean> {
    // With a new token, the consumer stays listed when the token of its stream is revoked.
    if (tenantId !== this.#scope.tenantId || token !== this.#scope.token) return false
    const message = Buffer.from(JSON.stringify(report))
    if (message.length > messageBytesMax || !this.#connection.writable || signal.aborted) return false
    this.#connection.write(frameOf(opcodes.text, message))
    if (report.stopped !== true) return true
    return await new Promise((resolve) => {
      this.#goodbyes.push({ resolve, signal })
      this.#resume()
    })
  }

  destroy (): void {
    this.#close(closeCodes.normal)
  }

  /** Sends a Close frame and ends the connection. Waits for no answer, because the node can be dead. */
  #close (code: number, cause?: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#silence)
    this.#resume()
    const disconnect = (): void => { this.#connection.destroy(cause) }
    if (!this.#connection.writable) return disconnect()
    this.#connection.end(frameOf(opcodes.close, Buffer.of(code >> 8, code & 0xff)), disconnect)
    setTimeout(disconnect, closeFrameMsMax).unref()
  }

  async * #payloads (): AsyncGenerator<Buffer, void> {
    const connection = this.#connection
    const payloads = payloadsOf(connection.iterator({ destroyOnReturn: false }), {
      onPing: (payload) => { if (connection.writable) connection.write(frameOf(opcodes.pong, payload)) },
      onClose: (code) => this.#close(code),
    })
    try {
      for await (const payload of payloads) {
        if (this.#isClosed) return
        this.#silence?.refresh()
        yield payload
      }
    } catch (error) {
      if (error instanceof FrameError) this.#close(error.closeCode)
      throw error
    }
  }

  async #readAhead (source: AsyncIterable<Buffer>): Promise<void> {
    try {
      for await (const lines of source) {
        this.#receive(lines)
        if (this.#mustPause()) await new Promise<void>((resolve) => { this.#resume = resolve })
      }
    } catch (error) {
      this.#failure = error
    }
    this.destroy()
    this.#feed.end()
    for (const { resolve } of this.#goodbyes) resolve(false)
  }

  /** The answer to a goodbye can be behind any number of changes. The time limit of the goodbye bounds the buffer. */
  #mustPause (): boolean {
    const awaitsAnswer = this.#goodbyes.some(({ signal }) => !signal.aborted)
    return this.#feed.writableNeedDrain && !awaitsAnswer && !this.#isClosed
  }

  /** Separates the answers from the lines of the feed. */
  #receive (lines: Buffer): void {
    let start = 0
    for (let at = 0, end = 0; (at = lines.indexOf(answerStart, end)) !== -1;) {
      const lineStart = lines.lastIndexOf(lineFeed, at) + 1
      end = lines.indexOf(lineFeed, at) + 1
      // A value can contain the same text.
      if (lines.toString('latin1', lineStart, at).trim() !== '') continue
      if (lineStart > start) this.#feed.write(lines.subarray(start, lineStart))
      start = end
      const answer: Answer = JSON.parse(lines.toString('utf8', at, end)).report
      if (answer.stopped === true) this.#goodbyes.shift()?.resolve(answer.problem === undefined)
      this.onAnswer(answer)
    }
    if (start < lines.length) this.#feed.write(lines.subarray(start))
  }
}
