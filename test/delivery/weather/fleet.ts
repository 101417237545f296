import type { Report } from '../../../plugins/consumers/reports.ts'
import { processKey } from '../../../plugins/consumers/sighting.ts'
import type { Random } from '../../support/random.ts'
import { written, type Cluster, type Node } from './cluster.ts'

export const harms = ['rejects', 'crashes', 'crashes later', 'leaves', 'freezes', 'never confirms'] as const

export type Harm = typeof harms[number]

export interface Style {
  name: string
  size: number
  /** A process calls `close()` when it is asked to stop. */
  saysGoodbye: boolean
  hasStableNames: boolean
  restartMs: number
  /** The supervisor doubles its pause after each crash. */
  backsOff: boolean
  /** Each process ends after about this time. */
  lifeMs?: number | undefined
}

/** One position of a program, under a supervisor. */
export interface Slot {
  number: number
  crashes: number
  harm?: { kind: Harm, afterMs: number }
  process?: Process | undefined
}

/** The processes of one program. */
export class Fleet {
  readonly cluster: Cluster
  readonly random: Random
  readonly style: Style
  readonly slots: Slot[] = []
  started = 0

  constructor (cluster: Cluster, random: Random, style: Style) {
    this.cluster = cluster
    this.random = random
    this.style = style
    for (let at = 0; at < style.size; at++) this.add(random.below(style.lifeMs ?? 30_000))
  }

  add (afterMs: number): void {
    const slot: Slot = { number: this.started++, crashes: 0 }
    this.slots.push(slot)
    this.fill(slot, afterMs)
  }

  fill (slot: Slot, afterMs: number): void {
    this.cluster.clock.after(afterMs, () => {
      if (this.slots.includes(slot) && slot.process === undefined) slot.process = new Process(this, slot)
    })
  }

  /** @param overlapMs the old process runs for this time beside the new one. Below 0, it ends earlier. */
  replace (slot: Slot, overlapMs: number): void {
    const old = slot.process
    slot.process = undefined
    this.fill(slot, Math.max(0, -overlapMs))
    this.cluster.clock.after(Math.max(0, overlapMs), () => old?.end(this.style.saysGoodbye))
  }

  remove (slot: Slot, saysGoodbye: boolean): void {
    this.slots.splice(this.slots.indexOf(slot), 1)
    slot.process?.end(saysGoodbye)
  }
}

/** Connects, reports and retries like a client library. */
class Process {
  readonly #fleet: Fleet
  readonly #slot: Slot
  readonly #report: Report
  #connection: { node: Node, close: () => void } | null = null
  #failures = 0
  #reports = 0
  #hasEnded = false
  #isFrozen = false
  #hasWrite = false

  constructor (fleet: Fleet, slot: Slot) {
    const { name, size, hasStableNames, lifeMs, saysGoodbye } = fleet.style
    const id = `${name}-${fleet.started++}`
    this.#fleet = fleet
    this.#slot = slot
    this.#report = {
      name,
      instance: hasStableNames ? `${name}-${slot.number}` : id,
      streamKey: processKey(1, null, id),
      tenants: [1],
      inherit: false,
      revision: written - 1,
      intervalSeconds: Math.max(5, Math.ceil(size / 3 / 200)),
    }
    if (lifeMs !== undefined) this.#after(lifeMs * (0.8 + 0.4 * fleet.random.number()), () => this.#exit(saysGoodbye))
    this.#after(0, () => this.#connect())
  }

  get isConnected (): boolean {
    return this.#connection !== null
  }

  /** Takes the write, if it is made. */
  receive (): void {
    const { clock, writtenAt } = this.#fleet.cluster
    if (this.#connection === null || this.#hasWrite || clock.now() < writtenAt) return
    this.#hasWrite = true
    const { kind, afterMs = 0 } = this.#slot.harm ?? {}
    if (kind === 'crashes') return this.#crash(false)
    if (kind === 'rejects') this.#report.rejected = { revision: written, reason: 'invalid' }
    else if (kind !== 'never confirms') this.#report.revision = written
    if (kind === 'crashes later' || kind === 'leaves') this.#after(afterMs, () => this.#crash(kind === 'leaves'))
    if (kind === 'freezes') this.#after(afterMs, () => { this.#isFrozen = true })
    this.#send()
  }

  end (saysGoodbye: boolean): void {
    if (this.#hasEnded) return
    if (saysGoodbye && !this.#isFrozen) this.#send({ stopped: true })
    this.#hasEnded = true
    this.#connection?.close()
    if (this.#slot.process === this) this.#slot.process = undefined
  }

  #exit (saysGoodbye: boolean, pauseMs = this.#fleet.style.restartMs): void {
    this.end(saysGoodbye)
    this.#fleet.fill(this.#slot, pauseMs)
  }

  #crash (saysGoodbye: boolean): void {
    const { restartMs, backsOff } = this.#fleet.style
    const crashes = this.#slot.crashes++
    this.#exit(saysGoodbye, backsOff && crashes > 0 ? Math.min(300_000, 5000 * 2 ** crashes) : restartMs)
  }

  #connect (): void {
    const { cluster, random } = this.#fleet
    if (!cluster.isBalancerUp) return this.#retry()
    const node = random.pick(cluster.up)
    const { exchange } = node
    const endStream = exchange!.recorder.openStream(this.#report.streamKey!, [1], '')
    const close = (): void => {
      node.connections.delete(lose)
      if (node.exchange === exchange) endStream(true)
      this.#connection = null
    }
    const lose = (): void => {
      close()
      this.#retry()
    }
    node.connections.add(lose)
    this.#connection = { node, close }
    this.#failures = 0
    this.receive()
    this.#send()
  }

  /** The pauses of the libraries of 0.3.0, which are longer than today's. */
  #retry (): void {
    this.#after(this.#fleet.random.number() * Math.min(30_000, 200 * 2 ** this.#failures++), () => this.#connect())
  }

  #send (fields: Partial<Report> = {}): void {
    if (this.#connection === null || this.#hasEnded) return
    this.#connection.node.exchange!.recorder.report({ ...this.#report, ...fields }, '', () => true)
    const number = ++this.#reports
    this.#after(this.#report.intervalSeconds * 1000, () => { if (number === this.#reports) this.#send() })
  }

  #after (ms: number, action: () => void): void {
    this.#fleet.cluster.clock.after(ms, () => { if (!this.#hasEnded && !this.#isFrozen) action() })
  }
}
