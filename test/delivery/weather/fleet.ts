import type { Report } from '../../../plugins/features/delivery/consumers/reports.ts'
import { processKey } from '../../../plugins/features/delivery/consumers/sighting.ts'
import type { Random } from '../../support/random.ts'
import type { Cluster, State } from './cluster.ts'
import { Link } from './link.ts'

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
  /** The change has ended or frozen one of its processes. */
  isHarmed?: true
  process?: Process | undefined
}

/** The processes of one program. */
export class Fleet {
  readonly cluster: Cluster
  readonly random: Random
  readonly style: Style
  readonly slots: Slot[] = []
  started = 0
  /** The number of processes that have got the change. */
  exposed = 0
  /** The last healthy process has got the change after it had ended all others. */
  hasLostLast = false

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

  /** @param isNew the process gets the change at its start, like the restart of an ended one */
  expose (slot: Slot, isNew: boolean): void {
    const others = this.slots.filter((other) => other !== slot)
    const isDown = ({ isHarmed, process }: Slot): boolean => isHarmed === true && process?.isSafe !== true
    this.exposed++
    this.hasLostLast ||= !isNew && slot.isHarmed !== true && others.length > 0 && others.every(isDown)
  }
}

/** A program with a library and without a probe. */
class Process {
  readonly #fleet: Fleet
  readonly #slot: Slot
  readonly #report: Report
  readonly #link: Link
  #hasEnded = false
  #isFrozen = false
  #hasChange = false
  /** The trial on its stream. */
  #trial: string | undefined
  #isOpen = false
  /** Counts the starts and ends of the change in this process. */
  #switches = 0

  constructor (fleet: Fleet, slot: Slot) {
    const { name, size, hasStableNames, lifeMs, saysGoodbye } = fleet.style
    const id = `${name}-${fleet.started++}`
    this.#fleet = fleet
    this.#slot = slot
    this.#report = {
      name,
      instance: hasStableNames ? `${name}-${slot.number}` : id,
      streamKey: processKey(1, null, id),
      ...fleet.cluster.feed.source,
      revision: 0,
      intervalSeconds: Math.max(5, Math.ceil(size / 3 / 200)),
    }
    this.#link = new Link(fleet.cluster, fleet.random, {
      report: this.#report,
      take: (state) => this.#take(state),
      isActive: () => !this.#hasEnded && !this.#isFrozen,
    })
    if (lifeMs === undefined) return
    this.#link.after(lifeMs * (0.8 + 0.4 * fleet.random.number()), () => this.#exit(saysGoodbye))
  }

  get isConnected (): boolean {
    return this.#link.isConnected
  }

  get hasChange (): boolean {
    return this.#hasChange
  }

  /** The process reads a stream that has a state. */
  get isUpToDate (): boolean {
    return !this.#isFrozen && this.#link.hasState
  }

  /** The process runs without the change. */
  get isSafe (): boolean {
    return !this.#isFrozen && !this.#hasChange
  }

  end (saysGoodbye: boolean): void {
    if (this.#hasEnded) return
    if (saysGoodbye && !this.#isFrozen) this.#link.send({ stopped: true })
    this.#hasEnded = true
    this.#link.close()
    if (this.#slot.process === this) this.#slot.process = undefined
  }

  /** Returns true if the state is new. */
  #take ({ revision, trial, hasChange }: State): boolean {
    const [isNew, isSwitch] = [!this.#isOpen, hasChange !== this.#hasChange]
    const isNews = isNew || isSwitch || trial !== this.#trial
    const { kind } = hasChange ? this.#slot.harm ?? {} : {}
    if (isSwitch) this.#switches++
    if (isSwitch && hasChange) this.#fleet.expose(this.#slot, isNew)
    this.#isOpen = true
    this.#hasChange = hasChange
    this.#trial = trial
    // A library that rejects a trial goes on with the committed data.
    const isAccepted = kind !== 'rejects' && kind !== 'crashes' && kind !== 'never confirms'
    if (isAccepted || (kind === 'rejects' && trial !== undefined)) this.#report.revision = revision
    else this.#report.revision ||= revision - 1
    if (!isNews) return false
    delete this.#report.rejected
    delete this.#report.trial
    if (isAccepted && trial !== undefined) this.#report.trial = trial
    if (kind === 'rejects') this.#report.rejected = { revision, reason: 'invalid', ...trial !== undefined && { trial } }
    if (isSwitch && kind !== undefined) this.#startHarm(this.#slot.harm!)
    return true
  }

  #startHarm ({ kind, afterMs }: NonNullable<Slot['harm']>): void {
    const switches = this.#switches
    const later = (action: () => void): void => {
      this.#link.after(afterMs, () => { if (switches === this.#switches) action() })
    }
    if (kind === 'crashes') this.#crash(false)
    if (kind === 'crashes later' || kind === 'leaves') later(() => this.#crash(kind === 'leaves'))
    if (kind === 'freezes') later(() => { this.#isFrozen = this.#slot.isHarmed = true })
  }

  #exit (saysGoodbye: boolean, pauseMs = this.#fleet.style.restartMs): void {
    this.end(saysGoodbye)
    this.#fleet.fill(this.#slot, pauseMs)
  }

  #crash (saysGoodbye: boolean): void {
    const { restartMs, backsOff } = this.#fleet.style
    const crashes = this.#slot.crashes++
    this.#slot.isHarmed = true
    this.#exit(saysGoodbye, backsOff && crashes > 0 ? Math.min(300_000, 5000 * 2 ** crashes) : restartMs)
  }
}
