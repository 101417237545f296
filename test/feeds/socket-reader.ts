import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import type { Test } from 'tap'
import { WebSocket, type ClientOptions } from 'ws'
import { waitFor } from '../support/wait-for.ts'
import { Refused, type ProblemBody } from './stream-reader.ts'

/** Reads a stream over a WebSocket. */
export class SocketReader {
  readonly socket: WebSocket
  readonly lines: any[] = []
  /** Resolves to the code of the close frame, or to 1006 without one. */
  readonly closed: Promise<number>

  private constructor (socket: WebSocket) {
    this.socket = socket
    this.closed = new Promise((resolve) => socket.once('close', resolve))
    socket.on('message', (message, isBinary) => {
      if (isBinary || !String(message).endsWith('\n')) throw new Error('a message must be text with whole lines')
      for (const line of String(message).trimEnd().split('\n')) this.lines.push(JSON.parse(line))
    })
  }

  /** Rejects if the node responds with a problem. */
  static async open (t: Test, url: string, options: ClientOptions = {}): Promise<SocketReader> {
    const reader = new SocketReader(new WebSocket(url.replace(/^http/, 'ws'), options))
    t.teardown(() => reader.socket.terminate())
    const refused = once(reader.socket, 'unexpected-response').then(async ([, response]) => {
      throw new Refused(await json(response as IncomingMessage) as ProblemBody)
    })
    reader.socket.on('error', () => {})
    await Promise.race([once(reader.socket, 'open'), refused])
    return reader
  }

  get revisions (): number[] {
    return this.lines.flatMap(({ revision }) => revision ?? [])
  }

  /** Returns the content of the lines with this member, such as `progress`. */
  all (member: string): any[] {
    return this.lines.filter((line) => member in line).map((line) => line[member])
  }

  /** Sends a report, and returns its answer if it has one. */
  async report (body: object | string): Promise<any> {
    const before = this.all('report').length
    this.socket.send(typeof body === 'string' ? body : JSON.stringify(body))
    // The node handles frames in order.
    this.socket.ping()
    await once(this.socket, 'pong')
    return this.all('report')[before]
  }

  async reached (revision: number): Promise<void> {
    await waitFor(() => this.all('progress').some(({ lastRevision }) => lastRevision >= revision), `revision ${revision}`)
  }
}
