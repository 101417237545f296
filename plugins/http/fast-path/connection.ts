import { performance } from 'node:perf_hooks'
import { maxHeaderSize, STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { hasParser, interceptInput, shareReadBuffer, type Parse } from '../../connections/node-internals.ts'
import { match, templateOf, type Match, type Template } from './template.ts'

declare module 'http' {
  interface IncomingMessage {
    /** Set if the fast path has started this request. Fastify runs the route only if the response is null. */
    started?: Pick<FastHandler, 'logFields'> & { requestId: string, response: Promise<FastResponse | null> }
  }
}

export interface FastRequest {
  id: string
  /** Still percent-encoded. Has no query string. */
  path: string
  body: Buffer
}

/** A successful response with a JSON body. */
export interface FastResponse {
  status: number
  text: string
  etag?: string
  cacheControl: string
  /** Revision of the database. */
  revision: number
  headers?: Record<string, string> | undefined
}

export interface FastHandler {
  /** Returns null if Fastify must handle the request. If the promise rejects, Fastify sends the error. */
  handle: (request: FastRequest) => FastResponse | Promise<FastResponse | null> | null
  /** Counts the responses that Fastify does not send. `start` is a `performance.now()` time. */
  meter: { add: (status: number, start: number) => void }
  /** Identifies the caller in log messages. */
  logFields: object
}

export interface ConnectionOptions {
  nextRequestId: () => string
  bodyBytesMax: number
  /** Header lines for all responses. */
  headers: string
}

export const jsonType = 'application/json; charset=utf-8'

/** Number of templates for each connection. */
const templatesMax = 4

/** Maximum size of the request line and the headers. Node.js handles requests with a larger head. */
const headBytesMax = Math.min(4096, maxHeaderSize)

/** A head whose end is unambiguous: lines of printable ASCII characters, each followed by CR LF. */
const plainHead = /^[A-Z]+ [!-~]+ HTTP\/1\.1\r\n(?:[!-~][ -~]*\r\n)+\r\n/

/**
 * Receives the data of an HTTP/1.1 connection before the parser of Node.js does. This class parses no headers. A
 * request is fast only if it arrives in one chunk, and its head matches an earlier head that Fastify has accepted.
 *
 * A body must never be mistaken for a request (RFC 9112, section 11.2). The connection therefore counts the bytes of
 * all other requests. If the end of a request is unknown, Node.js gets all later data.
 */
export class Connection {
  readonly #socket: Socket
  readonly #options: ConnectionOptions
  readonly #parse: Parse
  #templates: Array<{ template: Template, handler: FastHandler }> = []
  #isDisabled = false
  /** The head of the last request that Node.js received. */
  #head = ''
  /** Missing bytes of the request that Node.js is receiving. */
  #missingBytes = 0
  /** True until Node.js has written its response to the socket. */
  #isResponding = false
  /** The fast request that waits for its response. */
  #waiting: NonNullable<IncomingMessage['started']> & { chunk: Buffer } | null = null

  constructor (socket: Socket, options: ConnectionOptions) {
    this.#socket = socket
    this.#options = options
    this.#parse = interceptInput(socket, (chunk) => this.#receive(chunk))
  }

  /** Call this method when Node.js has parsed the head of a request. */
  onParsed (request: IncomingMessage, response: ServerResponse): void {
    if (this.#waiting !== null) request.started = this.#waiting
    this.#waiting = null
    const { 'content-length': length = 0, 'transfer-encoding': encoding, upgrade } = request.headers
    // If the request starts in the middle of a chunk, `#head` belongs to an earlier request.
    const isPipelined = this.#isResponding || this.#missingBytes !== 0
    // Without a head, the parser got the data without this class.
    if (isPipelined || this.#head === '' || encoding !== undefined || upgrade !== undefined) this.#isDisabled = true
    if (this.#isDisabled) return
    this.#missingBytes += this.#head.length + Number(length)
    this.#isResponding = true
    // With TLS, `finish` follows in a later turn of the event loop, often after the next request.
    response.once('prefinish', () => { this.#isResponding = false })
  }

  /** Makes the current request a template. */
  allow (handler: FastHandler): void {
    const template = this.#isDisabled || !this.#isResponding ? null : templateOf(this.#head)
    if (template === null) return
    if (this.#templates.length === 0) shareReadBuffer(this.#socket)
    const others = this.#templates.filter((other) => !isDeepStrictEqual(other.template, template))
    this.#templates = [{ template, handler }, ...others].slice(0, templatesMax)
  }

  /** Passes the waiting request and all later data to Node.js. */
  disable (): void {
    this.#isDisabled = true
    if (this.#waiting !== null) this.#forward(this.#waiting.chunk)
  }

  #receive (chunk: Buffer): void {
    const isStart = this.#missingBytes === 0
    // Node.js keeps the responses to pipelined requests in order.
    if (isStart && (this.#waiting !== null || this.#isResponding)) this.disable()
    if (this.#isDisabled || !isStart || !this.#tryFast(chunk)) this.#forward(chunk)
  }

  #forward (chunk: Buffer): void {
    if (!hasParser(this.#socket)) return
    if (!this.#isDisabled && this.#missingBytes === 0) {
      this.#head = plainHead.exec(chunk.toString('latin1', 0, headBytesMax))?.[0] ?? ''
      this.#isDisabled = this.#head === ''
    }
    this.#parse(chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes < 0) this.#isDisabled = true
  }

  #tryFast (chunk: Buffer): boolean {
    // Node.js stops reading if the client does not read the responses.
    if (this.#templates.length === 0 || !this.#socket.writable || this.#socket.writableNeedDrain) return false
    const text = chunk.toString('latin1', 0, headBytesMax)
    for (const { template, handler } of this.#templates) {
      const found = match(template, text, chunk)
      if (found === null || found.body.length > this.#options.bodyBytesMax) continue
      return this.#handle(handler, found, chunk)
    }
    return false
  }

  #handle ({ handle, meter, logFields }: FastHandler, { id, path, body }: Match, chunk: Buffer): boolean {
    const start = performance.now()
    const requestId = this.#options.nextRequestId()
    const request = { id: id ?? requestId, path, body }
    const response = handle(request)
    if (response === null) return false
    const send = (ready: FastResponse): void => {
      this.#waiting = null
      this.#send(request.id, ready)
      meter.add(ready.status, start)
    }
    if (response instanceof Promise) {
      const waiting = this.#waiting = { requestId, response, logFields, chunk }
      const finish = (ready: FastResponse | null): void => {
        if (this.#waiting !== waiting) return
        if (ready === null) this.#forward(chunk)
        else send(ready)
      }
      response.then(finish, () => finish(null))
    } else send(response)
    return true
  }

  #send (requestId: string, { status, text, etag, cacheControl, revision, headers }: FastResponse): void {
    if (!this.#socket.writable) return
    let more = this.#options.headers
    for (const name in headers) more = `${name}: ${headers[name]}\r\n${more}`
    this.#socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nx-request-id: ${requestId}\r\n` +
      `cache-control: ${cacheControl}\r\n${etag === undefined ? '' : `etag: ${etag}\r\n`}content-type: ${jsonType}\r\nchangewell-revision: ${revision}\r\n` +
      `content-length: ${Buffer.byteLength(text)}\r\nDate: ${httpDate()}\r\n${more}\r\n${text}`)
  }
}

let lastDate = { second: 0, text: '' }

/** Returns the current time for the `Date` header. Formats the time only once per second. */
function httpDate (): string {
  const second = Math.floor(Date.now() / 1000)
  if (second !== lastDate.second) lastDate = { second, text: new Date(second * 1000).toUTCString() }
  return lastDate.text
}
