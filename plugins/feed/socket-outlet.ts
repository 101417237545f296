import type { ServerResponse } from 'node:http'
import type { WebSocket } from 'ws'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { onStalled, onStalledSender } from '../http/stalled-clients/index.ts'
import type { Outlet, OutletListener } from './outlet.ts'

/** Handles a message of the reader, and returns the line that answers it, if any. It must not throw. */
export type MessageHandler = (message: Buffer) => string | null

/** After a write, thousands of replicas report at once. */
const turns = new TurnQueue(256)

/** A reader loses its connection if this many of its frames wait for a turn, or this many answers are unsent. */
const backlogMax = 64

/** A copy of a larger chunk for each slow reader would take too much memory. */
const framedBytesMax = 8 * 1024

/** RFC 6455, section 7.4.1. */
const closeCodes = { normal: 1000, goingAway: 1001 }

/** Sends a stream as the text messages of a WebSocket, and answers the messages of the reader. */
export class SocketOutlet implements Outlet {
  readonly response: ServerResponse
  readonly #socket: WebSocket
  /** The work for the frames that have arrived. Only the first task is in `turns`, so that readers alternate. */
  readonly #tasks: Array<() => void> = []
  #unsentAnswers = 0
  /** The library still passes on the frames that it has read before the end. One of them can be a goodbye. */
  #framesAfterEnd = 0

  /** @param response the response to the request for the upgrade. It stays open, but sends nothing. */
  constructor (response: ServerResponse, socket: WebSocket, handle: MessageHandler) {
    this.response = response
    this.#socket = socket
    socket.on('message', (message: Buffer) => this.#receive(() => {
      const line = handle(message)
      if (line !== null) socket.send(line, this.#countAnswer())
    }))
    socket.on('ping', (data) => this.#receive(() => socket.pong(data, false, this.#countAnswer())))
    socket.on('pong', () => this.#receive(ignore))
    // After a violation of the protocol, the library closes the connection with the matching code.
    socket.on('error', ignore)
  }

  listen ({ onDrain, onClose, onStall, stallSeconds }: OutletListener): void {
    const connection = this.response.socket!
    connection.on('drain', onDrain)
    onStalled(this.response, stallSeconds, onStall)
    onStalledSender(connection, stallSeconds, onStall)
    // A report that counted after the end of its stream would show that a killed process is alive.
    this.#socket.on('close', () => this.#inTurn(onClose))
  }

  write (bytes: Buffer): boolean {
    const { socket: connection } = this.response
    if (connection === null || this.#socket.readyState !== this.#socket.OPEN) return true
    if (bytes.length <= framedBytesMax) connection.write(frameOf(bytes))
    else this.#socket.send(bytes, { binary: false })
    return !connection.writableNeedDrain
  }

  end (isShutdown: boolean): void {
    this.#socket.close(isShutdown ? closeCodes.goingAway : closeCodes.normal)
  }

  #receive (task: () => void): void {
    if (this.#socket.readyState !== this.#socket.OPEN && ++this.#framesAfterEnd > backlogMax) return
    if (this.#tasks.length < backlogMax && this.#unsentAnswers < backlogMax) this.#inTurn(task)
    else this.#socket.terminate()
  }

  #inTurn (task: () => void): void {
    if (this.#tasks.length === 0 && turns.tryEnter()) return task()
    if (this.#tasks.push(task) > 1) return
    this.#socket.pause()
    turns.run(() => this.#runTask())
  }

  #runTask (): void {
    this.#tasks.shift()!()
    if (this.#tasks.length === 0) this.#socket.resume()
    else turns.run(() => this.#runTask())
  }

  /** Returns the callback for the write. */
  #countAnswer (): () => void {
    this.#unsentAnswers++
    return () => { this.#unsentAnswers-- }
  }
}

let lastFramed: { bytes: Buffer, frame: Buffer } | null = null

/**
 * Returns a text frame (RFC 6455, section 5.2), which many streams send one after another. The library would build it
 * for each of them, and write it in two parts. Without compression, it has no queue that this frame could overtake.
 */
function frameOf (bytes: Buffer): Buffer {
  if (lastFramed?.bytes !== bytes) {
    const { length } = bytes
    const head = length < 126 ? [0x81, length] : [0x81, 126, length >> 8, length & 0xff]
    lastFramed = { bytes, frame: Buffer.concat([Buffer.from(head), bytes]) }
  }
  return lastFramed.frame
}

function ignore (): void {}
