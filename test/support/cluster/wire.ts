/** The properties of the network between two nodes, in both directions. */
export interface Route {
  delayMs?: number
  /** Larger packets are lost, as with a wrong MTU. */
  packetBytesMax?: number
}

const retransmitMs = 200

/** One direction of a TCP connection. A lost packet holds back all later ones, until the route lets it pass. */
export class Wire {
  readonly #route: () => Route
  readonly #packets: { bytes: number, dueAt: number, arrive: () => void }[] = []

  constructor (route: () => Route) {
    this.#route = route
  }

  /** Without faults, calls `arrive` at once. */
  send (bytes: number, arrive: () => void): void {
    const { delayMs = 0 } = this.#route()
    this.#packets.push({ bytes, dueAt: performance.now() + delayMs, arrive })
    if (this.#packets.length === 1) this.#deliver()
  }

  #deliver (): void {
    const { packetBytesMax = Infinity } = this.#route()
    while (this.#packets.length > 0) {
      const { bytes, dueAt, arrive } = this.#packets[0]!
      const waitMs = bytes > packetBytesMax ? retransmitMs : dueAt - performance.now()
      if (waitMs > 0) return void setTimeout(() => this.#deliver(), waitMs).unref()
      this.#packets.shift()
      arrive()
    }
  }
}
