import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import type { Test } from 'tap'

/** A TCP balancer that gives new connections to its targets in rotation. */
export class Balancer {
  /** The ports of the nodes that accept clients. */
  readonly targets = new Set<number>()
  /** While true, each new connection is reset. */
  isDown = false
  readonly #server = createServer({ noDelay: true }, (socket) => this.#forward(socket))
  readonly #clients = new Set<Socket>()
  #count = 0

  static async start (t: Test): Promise<Balancer> {
    const balancer = new Balancer()
    await once(balancer.#server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => {
      balancer.#server.close()
      balancer.disconnect()
    })
    return balancer
  }

  get address (): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  disconnect (): void {
    for (const client of this.#clients) client.destroy()
  }

  #forward (client: Socket): void {
    const port = [...this.targets][this.#count++ % this.targets.size]
    client.on('error', () => {})
    if (this.isDown || port === undefined) {
      client.resetAndDestroy()
      return
    }
    const node = connect({ host: '127.0.0.1', port, noDelay: true })
    this.#clients.add(client)
    client.pipe(node).pipe(client)
    node.on('error', () => client.destroy())
    client.on('close', () => {
      this.#clients.delete(client)
      // The last report of a process can still be in the buffer.
      node.destroySoon()
    })
  }
}
