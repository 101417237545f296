import { Exchange, type Query } from '../../../plugins/features/delivery/consumers/exchange.ts'
import { Reports, type Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import { Rosters, type Delta } from '../../../plugins/features/delivery/consumers/rosters.ts'
import { Events, type Action } from '../../simulation/environment/events.ts'

const consumersMax = 20_000

/** The values that a process gets from its stream. */
export interface State {
  revision: number
  trial?: string | undefined
  hasChange: boolean
}

export interface Stream {
  /** Null before the first state. */
  state: () => State | null
  close: () => void
}

export interface Reader {
  report: Report
  /** Called when the stream can have a new state. */
  receive: () => void
}

/** Delivers the change to the processes. */
export interface Feed {
  /** The tenant that the processes read. */
  readonly source: Pick<Report, 'tenants' | 'inherit'>
  open: (node: Node, reader: Reader) => Stream
  onRejection: (report: Report) => void
}

export class Clock {
  readonly #events = new Events()

  /** Ahead of the real time, with which the nodes compare the age of a write. */
  readonly now = (): number => 4e12 + this.#events.now / 1000

  after (ms: number, action: Action): void {
    this.#events.after(1000 * ms, action)
  }

  async pass (ms: number): Promise<void> {
    const state = { isOver: false }
    this.after(ms, () => { state.isOver = true })
    while (!state.isOver) {
      const running = this.#events.next().action()
      if (running !== undefined) await running
    }
  }
}

/** The real rosters of one node. `stored` stands for its file. */
export class Node {
  readonly id: string
  exchange: Exchange | null = null
  /** Called when the node stops. */
  readonly connections = new Set<() => void>()
  readonly #cluster: Cluster
  #rosters!: Rosters
  #reports!: Reports
  #stored: Delta[][] = []

  constructor (cluster: Cluster, id: string) {
    this.id = id
    this.#cluster = cluster
  }

  start (): void {
    const { clock: { now }, nodes } = this.#cluster
    const rosters = this.#rosters = new Rosters(() => 6 * consumersMax, now)
    for (const page of this.#stored) rosters.merge(page, 0)
    this.#reports = new Reports(consumersMax, now)
    this.exchange = new Exchange({
      nodeId: () => this.id,
      reports: this.#reports,
      rosters,
      members: () => new Map(nodes.map(({ id }) => [id, id])),
      ask: async (id, query) => nodes.find((node) => node.id === id)!.exchange!.answer(query as Query),
      now,
    }, false)
  }

  receive (report: Report): void {
    this.#reports.add(report, () => true)
    this.exchange!.recorder.report(report, '', () => true)
  }

  stop (): void {
    if (this.exchange === null) return
    const versions: Record<string, number> = {}
    this.#stored = []
    for (let hasMore = true; hasMore;) {
      const page = structuredClone(this.#rosters.deltas(versions))
      for (const { id, version } of page.deltas) versions[id] = version
      this.#stored.push(page.deltas)
      hasMore = page.hasMore
    }
    this.exchange = null
    for (const lose of [...this.connections]) lose()
  }

  prune (): void {
    this.#rosters.prune()
  }
}

/** Three nodes behind a balancer. */
export class Cluster {
  readonly clock = new Clock()
  readonly nodes = ['a', 'b', 'c'].map((id) => new Node(this, id))
  isBalancerUp = true
  /** Set this before the first process starts. */
  feed!: Feed

  /** Each election starts a term. */
  term = 1
  #leader = this.nodes[0]!
  #electedAt = 0
  #ticks = 0

  constructor () {
    for (const node of this.nodes) node.start()
    this.clock.after(1000, () => this.#tick())
  }

  get up (): Node[] {
    return this.nodes.filter(({ exchange }) => exchange !== null)
  }

  /** Null during an election. */
  get leader (): Node | null {
    if (this.#leader.exchange === null) this.elect()
    return this.clock.now() < this.#electedAt ? null : this.#leader
  }

  elect (): void {
    this.#leader = this.up.find((node) => node !== this.#leader)!
    this.#electedAt = this.clock.now() + 2000
    this.term++
  }

  async #tick (): Promise<void> {
    const { leader, up } = this
    this.clock.after(1000, () => this.#tick())
    this.#ticks++
    for (const node of up) {
      node.exchange!.recorder.sweep()
      if (this.#ticks % 60 === 0) node.prune()
      const asked = leader === node || leader === null ? up : [leader]
      await node.exchange!.census(0, 'rosters', asked.filter((each) => each !== node).map(({ id }) => id))
    }
  }
}
