import type { Socket } from 'node:net'
import { encodeClock, frameKinds, FrameReader, FrameWriter } from './frames.ts'

export interface ConnectionOptions {
  frameBytesMax: number
  idleMs: number
  /** True on the node that opened the connection. The other node only answers pings. */
  sendsPings: boolean
  onFrame: (kind: number, payload: Buffer) => void
  onReceived: (bytes: number) => void
  /** Called when invalid data arrives. The connection is closed afterwards. */
  onInvalidData: (error: Error) => void
  /** Called once. */
  onClosed: (reason: string) => void
}

/** The connection is closed after this many ping intervals without data. */
const silentIntervalsMax = 3

/**
 * A ping needs a full Ethernet packet. Otherwise, a leader whose network loses large packets would keep its quorum with
 * heartbeats, although no large write reaches it.
 */
const pingPadding = Buffer.alloc(1500)

/** A connection between two nodes after the handshake. Closes itself on errors, invalid data and timeouts. */
export class Connection {
  readonly writer: FrameWriter
  readonly #socket: Socket
  #closeReason: string | null = null

  /** `head` contains the bytes that arrived together with the end of the handshake. */
  constructor (socket: Socket, head: Buffer, options: ConnectionOptions) {
    const { frameBytesMax, onFrame, onReceived, onInvalidData, onClosed } = options
    this.#socket = socket
    this.writer = new FrameWriter(socket)
    socket.setTimeout(0)
    socket.setNoDelay(true)
    const reader = new FrameReader(frameBytesMax, (kind, payload) => {
      if (kind === frameKinds.ping) this.writer.writeFrame(frameKinds.pong, [encodeClock()])
      else if (!socket.destroyed) onFrame(kind, payload)
    })
    const idleCheck = this.#startIdleCheck(options)
    const receive = (chunk: Buffer): void => {
      idleCheck.reset()
      onReceived(chunk.length)
      try {
        reader.push(chunk)
      } catch (error) {
        onInvalidData(error as Error)
        this.close(`invalid data: ${(error as Error).message}`)
      }
    }
    socket.on('data', receive)
    socket.on('end', () => this.close('closed by the peer'))
    socket.on('error', (error) => this.close(`connection error: ${error.message}`))
    socket.once('close', () => {
      idleCheck.stop()
      onClosed(this.#closeReason ?? 'connection closed')
    })
    if (head.length > 0) receive(head)
    // Send the first ping at once. The pong contains the clock of the peer, which this node needs before it can lead.
    if (options.sendsPings) this.writer.writeFrame(frameKinds.ping, [pingPadding])
  }

  close (reason: string): void {
    this.#closeReason ??= reason
    this.#socket.destroy()
  }

  /**
   * Detects an idle connection by counting intervals, not by measuring time. Otherwise, a node that was suspended for a
   * while would close all its connections when it resumes.
   */
  #startIdleCheck ({ idleMs, sendsPings }: ConnectionOptions): { reset: () => void, stop: () => void } {
    let hasReceived = true
    let silentIntervals = 0
    const timer = setInterval(() => {
      silentIntervals = hasReceived ? 0 : silentIntervals + 1
      hasReceived = false
      if (silentIntervals >= silentIntervalsMax) this.close(`no data received for ${idleMs} ms`)
      else if (sendsPings) this.writer.writeFrame(frameKinds.ping, [pingPadding])
    }, idleMs / silentIntervalsMax).unref()
    return { reset: () => { hasReceived = true }, stop: () => { clearInterval(timer) } }
  }
}
