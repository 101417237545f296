import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { WebSocket, WebSocketServer } from 'ws'
import type { ConsumerReport } from '../../model/consumer.ts'
import { listenersOfParser } from '../../plugins/connections/node-internals.ts'

type SentReport = ConsumerReport & { stopped?: true, failed?: true }

export function asksForUpgrade ({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === 'websocket'
}

/** Takes the connection of a request from the HTTP server, and responds with 101. Returns null if it has closed. */
export function acceptUpgrade (
  request: IncomingMessage, headers: string[] = [], rewrite = (line: string) => line
): WebSocket | null {
  const { socket } = request
  const parserListeners = listenersOfParser(socket)
  const server = new WebSocketServer({ noServer: true }).on('headers', (lines) => {
    lines.push(...lines.splice(0).map(rewrite), ...headers)
  })
  let accepted: WebSocket | null = null
  server.handleUpgrade(request, socket, Buffer.alloc(0), (client) => { accepted = client.on('error', () => {}) })
  for (const listener of parserListeners) socket.off('data', listener)
  socket.resume()
  return accepted
}

/** A WebSocket that passes through a `FaultProxy`. */
export class SocketLink {
  readonly client: WebSocket
  /** The connection of the client, for frames that `client` cannot send. */
  readonly connection: Socket
  /** All reports so far, also those that were not forwarded. */
  readonly reports: SentReport[] = []
  /** The code in the Close frame of the client, or 1006 without one. Null until the connection has ended. */
  closeCode: number | null = null
  /** Handles each message of the node. */
  onLines = (lines: Buffer): void => { this.client.send(lines, { binary: false }) }
  readonly #node: WebSocket

  constructor (connection: Socket, client: WebSocket, node: WebSocket, onReport: ReportFault) {
    this.connection = connection
    this.client = client
    this.#node = node
    node.on('message', (lines: Buffer) => this.onLines(lines))
    node.on('close', (code) => code === 1006 ? connection.destroySoon() : client.close(code))
    client.on('message', (message, isBinary) => {
      if (isBinary) throw new Error('a report must be a text message')
      this.reports.push(JSON.parse(String(message)))
      onReport(this.reports.at(-1)!, this)
    })
    client.on('close', (code) => {
      this.closeCode = code
      node.close(1000)
    })
  }

  get isOpen (): boolean {
    return this.client.readyState === WebSocket.OPEN
  }

  forward (report: object): void {
    this.#node.send(JSON.stringify(report))
  }

  /** Answers a report in place of the node. */
  answer (report: { reportSeconds: number, stopped?: true, problem?: object }): void {
    this.client.send(`${JSON.stringify({ report })}\n`)
  }

  /** Sends nothing more to the client, not even the end of the stream. */
  freeze (): void {
    this.onLines = () => {}
    this.#node.removeAllListeners('close')
  }
}

/** The proxy calls this function for each report on a WebSocket. */
export type ReportFault = (report: SentReport, link: SocketLink) => void
