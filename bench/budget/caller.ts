import { EventEmitter, once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { requestBytes } from '../load-generator/request.ts'
import { ResponseReader } from '../load-generator/response-reader.ts'

/** Sends one request at a time over one connection. Each request is one chunk, as the fast path requires. */
export class Caller {
  readonly headers: Record<string, string>
  readonly #socket: Socket
  readonly #responses = new EventEmitter()
  #body = ''

  constructor (port: number, token: string) {
    this.headers = { authorization: `Bearer ${token}` }
    const reader = new ResponseReader({
      onBody: (part) => { this.#body += part.toString() },
      onEnd: (status) => this.#responses.emit('status', status),
    })
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#socket.on('data', (chunk: Buffer) => reader.push(chunk))
    // The connection fails if the node ends, which `CountedNode` reports.
    this.#socket.on('error', () => {})
  }

  /** @throws Error when the response has an error status */
  async send<Body> (method: string, path: string, body?: string): Promise<Body> {
    this.#body = ''
    this.#socket.write(requestBytes(method, path, { headers: this.headers, ...body !== undefined && { body } }))
    const [status] = await once(this.#responses, 'status') as [number]
    if (status > 299) throw new Error(`${method} ${path} failed with status ${status}: ${this.#body}`)
    return JSON.parse(this.#body) as Body
  }

  close (): void {
    this.#socket.destroy()
  }
}
