import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { request, type RequestOptions } from 'node:https'
import type { AddressInfo, Server } from 'node:net'
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls'
import type { Test } from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'

export function portOf (server: Pick<Server, 'address'>): number {
  return (server.address() as AddressInfo).port
}

export interface SecureAnswer {
  status: number
  headers: IncomingMessage['headers']
  body: any
}

/** Sends a request over a new connection. */
export async function ask (
  port: number, path: string, options: RequestOptions & { ca: string, body?: unknown }
): Promise<SecureAnswer> {
  const { body, headers, ...rest } = options
  const text = body === undefined ? '' : JSON.stringify(body)
  const outgoing = request({
    host: '127.0.0.1',
    port,
    path,
    agent: false,
    headers: { ...headers, ...(body === undefined ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) }) },
    ...rest,
  })
  outgoing.end(text)
  const [response] = await once(outgoing, 'response') as [IncomingMessage]
  const chunks: Buffer[] = []
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk)
  const content = Buffer.concat(chunks).toString()
  const isJson = /json/.test(String(response.headers['content-type']))
  return { status: response.statusCode ?? 0, headers: response.headers, body: isJson ? JSON.parse(content) : content }
}

/** Returns the TLS options for a client or server with this certificate. */
export function keyPair ({ certificate, key }: Issued): { cert: string, key: string } {
  return { cert: certificate, key }
}

/**
 * Opens a TLS connection and sends a request. Returns null if the node sends data, otherwise the error code, or
 * `closed`. With TLS 1.3, a client only detects a rejected certificate after the handshake.
 */
export async function connectionError (t: Test, port: number, options: ConnectionOptions): Promise<string | null> {
  const socket: TLSSocket = connect({ host: '127.0.0.1', port, ...options })
  t.teardown(() => { socket.destroy() })
  const outcome = new Promise<string | null>((resolve) => {
    socket.once('data', () => resolve(null))
    socket.once('error', ({ code, message }: NodeJS.ErrnoException) => resolve(code === undefined || code === 'EPROTO' ? message : code))
    socket.once('close', () => resolve('closed'))
  })
  socket.write('GET /livez HTTP/1.1\r\nhost: node\r\n\r\n')
  const result = await outcome
  socket.destroy()
  return result
}
