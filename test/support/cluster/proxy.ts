import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { Wire, type Route } from './wire.ts'

/** The headers in which Changewell and etcd name the calling member. */
const callerHeader = /(?:changewell-node|x-server-from): *([0-9a-f]+)/i

/**
 * A TCP proxy in front of a node's peer port that can block selected peers. The proxy reads the id of a peer from the
 * handshake. A blocked connection stays open but silent, as in a network that drops all packets.
 */
export class Proxy {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #links = new Set<{ from: string | null, pause: () => void, resume: () => void }>()
  readonly #blocked = new Set<string>()
  #target: { host: string, port: number } | null = null
  /** Maximum rate of the data that peers send to the node. */
  bytesPerSecondMax = Infinity
  /** Delays and losses on the connections that a peer opens, by its id. */
  readonly routes = new Map<string | null, Route>()

  private constructor (server: Server) {
    this.#server = server
    server.on('connection', (socket) => { this.#accept(socket) })
  }

  static async open (t: { teardown: (end: () => void) => void }): Promise<Proxy> {
    const server = createServer({ pauseOnConnect: true })
    const proxy = new Proxy(server)
    await new Promise<void>((resolve) => { server.listen(0, '127.0.0.1', resolve) })
    t.teardown(() => proxy.close())
    return proxy
  }

  get address (): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Sets the address of the node, which changes with each start. */
  setTarget (address: string): void {
    const colon = address.lastIndexOf(':')
    this.#target = { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
  }

  /** The system can give the port of an ended node to another test, whose node must not get these calls. */
  clearTarget (): void {
    this.#target = null
  }

  /** Blocks the connections of a peer, or of all peers with `*`. */
  cut (from: string): void {
    this.#blocked.add(from)
    for (const link of this.#links) if (this.#isBlocked(link.from)) link.pause()
  }

  heal (from: string): void {
    this.#blocked.delete(from)
    for (const link of this.#links) if (!this.#isBlocked(link.from)) link.resume()
  }

  healAll (): void {
    this.routes.clear()
    for (const from of [...this.#blocked]) this.heal(from)
  }

  close (): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #isBlocked (from: string | null): boolean {
    return this.#blocked.has('*') || (from !== null && this.#blocked.has(from))
  }

  #accept (incoming: Socket): void {
    this.#track(incoming)
    if (this.#target === null) return void incoming.destroy()
    const outgoing = connect(this.#target)
    this.#track(outgoing)
    const link = {
      from: null as string | null,
      pause: () => { incoming.pause(); outgoing.pause() },
      resume: () => { incoming.resume(); outgoing.resume() },
    }
    this.#links.add(link)
    const route = (): Route => this.routes.get(link.from) ?? {}
    const [toNode, toPeer] = [new Wire(route), new Wire(route)]
    incoming.on('data', (bytes: Buffer) => {
      link.from ??= callerHeader.exec(bytes.toString('latin1'))?.[1] ?? null
      toNode.send(bytes.length, () => outgoing.write(bytes))
      if (this.#isBlocked(link.from)) return link.pause()
      if (this.bytesPerSecondMax === Infinity) return
      incoming.pause()
      const resume = (): void => { if (!this.#isBlocked(link.from)) incoming.resume() }
      setTimeout(resume, bytes.length / this.bytesPerSecondMax * 1000)
    })
    outgoing.on('data', (bytes: Buffer) => toPeer.send(bytes.length, () => incoming.write(bytes)))
    const close = (): void => {
      this.#links.delete(link)
      incoming.destroy()
      outgoing.destroy()
    }
    incoming.on('close', () => toNode.send(0, close)).on('error', () => {})
    outgoing.on('close', () => toPeer.send(0, close)).on('error', () => {})
    if (this.#isBlocked(null)) link.pause()
    else incoming.resume()
  }

  #track (socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
  }
}
