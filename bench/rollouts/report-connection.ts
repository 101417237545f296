import { connect, type Socket } from 'node:net'
import { ResponseReader } from '../load-generator/response-reader.ts'

/** Sends reports one at a time. The HTTP client of Node.js would need as much CPU time as the node. */
export class ReportConnection {
  /** Resolves when all reports so far have a result. */
  idle: Promise<unknown> = Promise.resolve()
  readonly #port: number
  #socket: Socket | undefined
  #onResult: (seconds: number | null) => void = () => {}
  #isClosed = false

  constructor (port: number) {
    this.#port = port
  }

  /** Returns the seconds until the next report, or null if the node has not accepted this one. */
  send (request: () => Buffer): Promise<number | null> {
    const result = this.idle.then(() => new Promise<number | null>((resolve) => {
      if (this.#isClosed) return resolve(null)
      this.#onResult = resolve
      this.#socket ??= this.#open()
      this.#socket.write(request())
    }))
    this.idle = result
    return result
  }

  close (): void {
    this.#isClosed = true
    this.#socket?.destroy()
  }

  #open (): Socket {
    let body = ''
    const reader = new ResponseReader({
      onBody: (part) => { body += part.toString() },
      onEnd: (status) => {
        this.#onResult(status === 200 ? JSON.parse(body).reportSeconds : null)
        body = ''
      },
    })
    return connect({ port: this.#port, host: '127.0.0.1', noDelay: true })
      .on('data', (bytes: Buffer) => reader.push(bytes))
      // The event `close` follows.
      .on('error', () => {})
      .on('close', () => {
        this.#socket = undefined
        this.#onResult(null)
      })
  }
}
