import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Agent, createServer, request, type Server } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { Transform } from 'node:stream'
import type { Test } from 'tap'
import type { KubeApiserver } from './kube-apiserver.ts'

/** Fault to inject into a call. Null forwards the call unchanged. */
export type Fault =
  null |
  /** Responds with this status and these headers without forwarding the call. */
  { status: number, headers?: Record<string, string> } |
  /** Neither forwards the call nor responds. */
  'stalled' |
  /** Forwards the call but drops the response. */
  'response lost' |
  /** Forwards the call and holds back the response until the promise resolves. */
  { until: Promise<unknown> } |
  /** Shows a field to the client under another name, which must have the same length. */
  { field: string, alias: string }

export interface Call {
  method: string
  path: string
  isWatch: boolean
}

/** A proxy between one pod and the API server. The proxy injects network and server faults. */
export class FaultProxy {
  /** All received calls, oldest first. */
  readonly calls: Call[] = []
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #watches = new Set<IncomingMessage>()
  #faultFor: (call: Call) => Fault = () => null
  #isDisconnected = false

  private constructor (target: KubeApiserver) {
    const { certificate: { cert, key } } = target
    const agent = new Agent({ ca: cert, keepAlive: false })
    this.#server = createServer({ cert, key }, (incoming, outgoing) => this.#handle(incoming, outgoing, target, agent))
    this.#server.on('connection', (socket: Socket) => {
      if (this.#isDisconnected) {
        socket.destroy()
        return
      }
      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
      socket.on('error', () => {})
    })
  }

  static async start (t: Pick<Test, 'teardown'>, target: KubeApiserver): Promise<FaultProxy> {
    const proxy = new FaultProxy(target)
    proxy.#server.listen(0, '127.0.0.1')
    await once(proxy.#server, 'listening')
    t.teardown(() => proxy.close())
    return proxy
  }

  get port (): number {
    return (this.#server.address() as AddressInfo).port
  }

  /** Sets the function that selects the fault for each later call. */
  setFaults (faultFor: (call: Call) => Fault): void {
    this.#faultFor = faultFor
  }

  /** Breaks all open connections and rejects new ones. */
  disconnect (): void {
    this.#isDisconnected = true
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Forwards nothing more of the open watches, and leaves their connections open. */
  silenceWatches (): void {
    for (const response of this.#watches) response.unpipe()
  }

  reconnect (): void {
    this.#isDisconnected = false
  }

  /** Counts the received calls with this method. `kind` selects only watches or only lists of pods. */
  count (method: string, kind: 'watch' | 'list' | 'any' = 'any'): number {
    return this.calls.filter((call) => call.method === method &&
      (kind === 'any' || (call.path.includes('/pods?') && call.isWatch === (kind === 'watch')))).length
  }

  async close (): Promise<void> {
    this.disconnect()
    await new Promise((resolve) => { this.#server.close(resolve) })
  }

  #handle (incoming: IncomingMessage, outgoing: ServerResponse, target: KubeApiserver, agent: Agent): void {
    const call = { method: incoming.method!, path: incoming.url!, isWatch: incoming.url!.includes('watch=true') }
    this.calls.push(call)
    const fault = this.#faultFor(call)
    if (fault === 'stalled') return
    if (fault !== null && typeof fault === 'object' && 'status' in fault) {
      incoming.resume()
      outgoing.writeHead(fault.status, { 'content-type': 'application/json', ...fault.headers })
      outgoing.end(JSON.stringify({ kind: 'Status', status: 'Failure', code: fault.status, message: `injected fault: ${fault.status}` }))
      return
    }
    const renaming = fault !== null && typeof fault === 'object' && 'alias' in fault ? fault : null
    const forwarded = request({
      host: '127.0.0.1', port: target.port, agent, method: call.method, path: call.path, headers: incoming.headers,
    }, (response) => {
      if (fault === 'response lost') {
        response.resume().on('end', () => outgoing.destroy())
        return
      }
      const forwardResponse = (): void => {
        outgoing.writeHead(response.statusCode!, response.headers)
        outgoing.flushHeaders()
        const body = renaming === null ? response : response.pipe(replacing(renaming.field, renaming.alias))
        body.pipe(outgoing)
        response.on('error', () => outgoing.destroy())
        if (call.isWatch) this.#watches.add(response.on('close', () => this.#watches.delete(response)))
      }
      if (fault !== null && 'until' in fault) void fault.until.then(forwardResponse)
      else forwardResponse()
    })
    forwarded.on('error', () => outgoing.destroy())
    outgoing.on('close', () => { if (fault !== 'response lost') forwarded.destroy() })
    outgoing.on('error', () => {})
    const body = renaming === null ? incoming : incoming.pipe(replacing(renaming.alias, renaming.field))
    body.pipe(forwarded)
  }
}

function replacing (text: string, replacement: string): Transform {
  return new Transform({
    transform: (chunk, _encoding, done) => done(null, Buffer.from(chunk.toString('latin1').replaceAll(text, replacement), 'latin1')),
  })
}
