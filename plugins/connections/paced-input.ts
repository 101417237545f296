import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import { nextTurn } from '../../lib/pacing/slices.ts'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { hasParser, interceptInput, isReceivingBody, onInterceptable, type Parse } from './node-internals.ts'

/** Number of HTTP lines that a connection can pass to the parser without a pause. A request has at least two. */
const linesMax = 128

/** A pause lasts while more responses wait for an earlier response. Node.js sends all finished ones in one turn. */
const queuedMax = 128

/** Most requests arrive alone in a chunk of at most this size. It counts as one line, which saves a search. */
const smallBytesMax = 512

/** Number of chunks with the head of a request that all connections of a server can pass to the parser in one turn. */
const chunksPerTurn = 256

const carriageReturn = 0x0d

/**
 * Limits the work that the data of HTTP/1.1 connections starts in one turn of the event loop. Node.js reads up to
 * 2 MiB from each of them, which can be 100,000 pipelined requests or 300,000 chunks of a body.
 *
 * Call this function after all other code that replaces the `data` listener of new connections.
 *
 * @returns the function to await before the server closes, because a waiting connection looks idle to Node.js
 */
export function paceInput (server: Server): () => Promise<void> {
  const inputs = new WeakMap<Socket, PacedInput>()
  const turns = new TurnQueue(chunksPerTurn)
  onInterceptable(server, (socket) => inputs.set(socket, new PacedInput(socket, turns)))
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    if (response.socket === null) inputs.get(request.socket)?.onQueued(response)
  })
  return async () => {
    turns.removeLimit()
    await nextTurn()
  }
}

class PacedInput {
  readonly #socket: Socket
  readonly #parse: Parse
  readonly #turns: TurnQueue
  #turn: 'none' | 'awaited' | 'granted' = 'none'
  /** Number of lines since the last pause. */
  #lines = 0
  #queued = 0
  #isPaused = false

  constructor (socket: Socket, turns: TurnQueue) {
    this.#turns = turns
    this.#socket = socket
    this.#parse = interceptInput(socket, (chunk) => this.#receive(chunk))
  }

  /** Call this method for a response that waits for an earlier response. */
  onQueued (response: ServerResponse): void {
    this.#queued++
    response.once('socket', () => {
      if (--this.#queued === queuedMax && this.#isPaused) this.#resumeLater()
    })
  }

  #receive (chunk: Buffer): void {
    const socket = this.#socket
    if (!hasParser(socket)) return
    if (this.#lines >= linesMax) return this.#pause(chunk)
    if (!isReceivingBody(socket) && !this.#takeTurn()) return void socket.pause().unshift(chunk)
    if (chunk.length <= smallBytesMax && this.#queued === 0) {
      this.#lines++
      return this.#parse(chunk)
    }
    let end = -1
    let found = 0
    while (found < linesMax && (end = chunk.indexOf(carriageReturn, end + 1)) !== -1) found++
    this.#lines += found
    if (end === -1 || end + 1 === chunk.length) return this.#parse(chunk)
    this.#parse(chunk.subarray(0, end + 1))
    socket.unshift(chunk.subarray(end + 1))
  }

  /** Returns false if the connection must wait. It then resumes in a later turn. */
  #takeTurn (): boolean {
    if (this.#turn === 'awaited') return false
    this.#turn = this.#turn === 'granted' || this.#turns.tryEnter() ? 'none' : 'awaited'
    if (this.#turn === 'none') return true
    this.#turns.run(() => {
      this.#turn = 'granted'
      this.#socket.resume()
    })
    return false
  }

  /** Also runs during a pause, because Node.js resumes the socket when a route reads a body. */
  #pause (chunk: Buffer): void {
    this.#socket.pause().unshift(chunk)
    if (!this.#isPaused && this.#queued <= queuedMax) this.#resumeLater()
    this.#isPaused = true
  }

  #resumeLater (): void {
    setImmediate(() => {
      this.#isPaused = false
      this.#lines = 0
      this.#socket.resume()
    })
  }
}
