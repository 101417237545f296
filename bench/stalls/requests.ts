import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'

/** Sends one or more requests to a node, and returns the status of the last response. */
export type Send = (port: number) => Promise<number>

/** A request with a body of the given type. Objects are sent as JSON. */
export function request (method: string, path: string, body?: () => unknown, type = 'application/json'): Send {
  return async (port) => {
    const content = body?.()
    const isRaw = content === undefined || typeof content === 'string' || Buffer.isBuffer(content)
    const headers = content === undefined ? {} : { 'content-type': type }
    const sent = httpRequest({ host: '127.0.0.1', port, method, path, headers }).end(isRaw ? content : JSON.stringify(content))
    const [response] = await once(sent, 'response') as [IncomingMessage]
    await buffer(response)
    return response.statusCode!
  }
}

/** Writes text to a connection. The last request in the text must close the connection. */
export function raw (text: () => string): Send {
  return async (port) => {
    const socket = connect(port, '127.0.0.1')
    socket.write(text())
    const responses = (await buffer(socket)).toString('latin1')
    return parseInt(responses.slice(responses.lastIndexOf('HTTP/1.1 ') + 9))
  }
}

/** Returns the results of `item` for the numbers from 0 to `count - 1`. */
export function list<Item> (count: number, item: (at: number) => Item): Item[] {
  return Array.from({ length: count }, (_, at) => item(at))
}

/** Repeats text until it almost fills a body of the default maximum size. */
export function filled (text: string): string {
  return text.repeat((4 * 1024 * 1024 - 200) / Buffer.byteLength(text))
}
