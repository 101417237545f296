import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import type { Random } from '../../support/random.ts'
import type { Cluster, Node, State, Stream } from './cluster.ts'

interface Owner {
  /** The link sends this object as it is at that moment. */
  report: Report
  /** Takes the state of the stream. Returns true if it needs a report. */
  take: (state: State) => boolean
  /** False for a process that has ended or is frozen. */
  isActive: () => boolean
}

/** Connects, reports and retries like a client library. */
export class Link {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #owner: Owner
  #connection: { node: Node, stream: Stream, close: () => void } | null = null
  #failures = 0
  #reports = 0
  /** The process has had a state. */
  #isOpen = false
  #isCut = false

  constructor (cluster: Cluster, random: Random, owner: Owner) {
    this.#cluster = cluster
    this.#random = random
    this.#owner = owner
    this.after(0, () => this.#connect())
  }

  get isConnected (): boolean {
    return this.#connection !== null && !this.#isCut
  }

  get hasState (): boolean {
    return this.#connection?.stream.state() != null
  }

  send (fields: Partial<Report> = {}): void {
    if (this.#connection === null || !this.#isOpen || this.#isCut) return
    const report = { ...this.#owner.report, ...fields }
    this.#connection.node.receive(report)
    if (report.rejected !== undefined && report.endedBy !== 'program') this.#cluster.feed.onRejection(report)
    const number = ++this.#reports
    this.after(report.intervalSeconds * 1000, () => { if (number === this.#reports) this.send() })
  }

  close (): void {
    this.#connection?.close()
  }

  /** @param isSilent packets are dropped, so the node keeps its end of the stream */
  cut (isSilent: boolean): void {
    this.#isCut = true
    if (!isSilent) this.#drop()
  }

  restore (): void {
    if (this.#isCut) this.#drop()
    this.#isCut = false
  }

  /** Runs an action later, if the process is still active then. */
  after (ms: number, action: () => void): void {
    this.#cluster.clock.after(ms, () => { if (this.#owner.isActive()) action() })
  }

  #drop (): void {
    if (this.#connection === null) return
    this.#connection.close()
    this.#retry()
  }

  #take (): boolean {
    const state = this.#owner.isActive() && !this.#isCut ? this.#connection?.stream.state() : null
    if (state == null) return false
    this.#isOpen = true
    return this.#owner.take(state)
  }

  #connect (): void {
    const cluster = this.#cluster
    if (!cluster.isBalancerUp || this.#isCut) return this.#retry()
    const { report } = this.#owner
    const node = this.#random.pick(cluster.up)
    const { exchange } = node
    const endStream = exchange!.recorder.openStream(report.streamKey!, report.tenants, '')
    const stream = cluster.feed.open(node, { report, receive: () => { if (this.#take()) this.send() } })
    const close = (): void => {
      stream.close()
      node.connections.delete(lose)
      if (node.exchange === exchange) endStream(true)
      this.#connection = null
    }
    const lose = (): void => {
      close()
      this.#retry()
    }
    node.connections.add(lose)
    this.#connection = { node, stream, close }
    this.#failures = 0
    this.#take()
    this.send()
  }

  /** The pauses of the libraries of 0.3.0, which are longer than today's. */
  #retry (): void {
    this.after(this.#random.number() * Math.min(30_000, 200 * 2 ** this.#failures++), () => this.#connect())
  }
}
