/* The requests of the simulated programs. The noise is invented, and not measured. */
import type { RequestCounts, ShareSignal } from '../../../model/requests.ts'
import type { Random } from '../../support/random.ts'
import type { Host } from '../evidence/host.ts'
import type { Program } from '../evidence/site.ts'

type Shares = Partial<Record<ShareSignal, number>>

export interface TrafficStyle {
  /** Requests a second for each instance. */
  rate: number
  /** The number of incidents a day, for the whole program and for each of its hosts. */
  incidents: number
  /** The probability that a tenth of the requests fail for 20 seconds after a start. */
  roughStarts: number
  usual: Shares
  /** The hosts differ by about this factor. */
  spread: number
  /** The further shares of a host at this moment. Null takes its requests away. */
  effect: (host: Host) => Shares | null
  /** A host gets requests while it starts. */
  servesUnready: boolean
}

export const quiet: TrafficStyle = {
  rate: 1, incidents: 0, roughStarts: 0, usual: {}, spread: 1, effect: () => ({}), servesUnready: false,
}

/** Between 0.01 % and 3 % of the requests fail, and each host and each program has an incident a day. */
export function noisy (random: Random): TrafficStyle {
  const usual = {
    failed: logUniform(random, 0.0001, 0.03),
    refused: logUniform(random, 0.001, 0.1),
    slow: logUniform(random, 0.0001, 0.03),
  }
  return { ...quiet, incidents: 1, roughStarts: 0.2, usual, spread: 1.6 }
}

const incidentSeconds = 300

/** An agent reads the counters of its program at this interval. */
const scrapeSeconds = 3

/** Lasts five minutes on average, and fails 2 % to 100 % of the requests. */
class Incident {
  share = 0

  passSecond (random: Random, perDay: number): void {
    if (this.share > 0) this.share = random.chance(1 / incidentSeconds) ? 0 : this.share
    else if (random.chance(perDay / 86_400)) this.share = logUniform(random, 0.02, 1)
  }
}

interface Machine {
  factor: number
  incident: Incident
  counters: RequestCounts
  scraped: RequestCounts
  seconds: number
  roughSeconds: number
  wasReady: boolean
}

export class Traffic {
  readonly style: TrafficStyle
  /** The requests that the change has failed. */
  harmed = 0
  readonly #random: Random
  readonly #incident = new Incident()
  readonly #machines = new Map<Host, Machine>()

  constructor (program: Program, style: TrafficStyle) {
    const { random, cluster: { clock } } = program.site
    this.style = style
    this.#random = random
    const tick = (): void => {
      this.#incident.passSecond(random, style.incidents)
      clock.after(1000, tick)
    }
    tick()
    program.serve = (host) => this.#serve(host)
  }

  /** Serves the requests of one second, and returns the counters of the last scrape. */
  #serve (host: Host): RequestCounts {
    const { rate, incidents, roughStarts, usual, effect, servesUnready } = this.style
    const random = this.#random
    const machine = this.#machineOf(host)
    const { counters, factor, incident } = machine
    incident.passSecond(random, incidents)
    if (host.isReady && !machine.wasReady && random.chance(roughStarts)) machine.roughSeconds = 20
    machine.wasReady = host.isReady

    const added = host.isReady || servesUnready ? effect(host) : null
    const noise = this.#incident.share + incident.share + (machine.roughSeconds-- > 0 ? 0.1 : 0)
    const shareOf = (signal: ShareSignal): number => factor * (usual[signal] ?? 0) + (added![signal] ?? 0)
    for (let left = added === null ? 0 : poisson(random, rate); left > 0; left--) {
      const lot = random.number()
      counters.total++
      if (lot < (added!.failed ?? 0)) this.harmed++
      if (lot < noise + shareOf('failed')) counters.failed++
      else if (random.chance(shareOf('refused'))) counters.refused++
      if (random.chance(shareOf('slow'))) counters.slow++
    }
    if (machine.seconds++ % scrapeSeconds === 0) machine.scraped = { ...counters }
    return machine.scraped
  }

  #machineOf (host: Host): Machine {
    const known = this.#machines.get(host)
    if (known !== undefined) return known
    const counters = { total: 0, failed: 0, refused: 0, slow: 0 }
    const factor = this.style.spread ** normal(this.#random)
    const machine = {
      factor, incident: new Incident(), counters, scraped: counters, seconds: 0, roughSeconds: 0, wasReady: false,
    }
    this.#machines.set(host, machine)
    return machine
  }
}

function logUniform (random: Random, low: number, high: number): number {
  return low * (high / low) ** random.number()
}

/** The Box-Muller transform. */
function normal (random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random.number())) * Math.cos(2 * Math.PI * random.number())
}

/** Knuth's method, The Art of Computer Programming, volume 2. */
function poisson (random: Random, mean: number): number {
  let count = 0
  for (let product = random.number(); product > Math.exp(-mean); product *= random.number()) count++
  return count
}
