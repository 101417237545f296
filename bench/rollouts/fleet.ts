import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from '../load-generator/connect.ts'
import { requestBytes } from '../load-generator/request.ts'
import { ResponseReader } from '../load-generator/response-reader.ts'
import { ReportConnection } from './report-connection.ts'

interface Consumer {
  tenant: string
  instance: string
  id: string
  connection: ReportConnection
  revision: number
  /** The revision before the last value. */
  previous: number
  /** The id of its trial, and the number of lines of this trial that have not arrived yet. */
  trial?: string | undefined
  trialLines: number
  rejected?: { revision: number, reason: string, trial?: string | undefined } | undefined
  timer?: NodeJS.Timeout
}

const deliveryMsMax = 60_000

/** A second connection for each consumer would exceed the usual limit of open files. */
const connectionsPerNode = 100

/**
 * The consumers of some tenants. Each one has its own stream, and reports like a replica: after each value, and at
 * the interval that its node sets. Real replicas would take the cores from the nodes.
 */
export class Fleet {
  readonly #ports: number[]
  readonly #consumers: Consumer[] = []
  readonly #streams: Socket[] = []
  readonly #events = new EventEmitter()
  readonly #connections: ReportConnection[] = []
  /** The number of consumers that have received each value since `delivered` was called. */
  readonly #arrivals = new Map<unknown, number>()
  readonly #picked = new Set<Consumer>()
  #isClosed = false

  /** @param ports of the nodes that share the consumers */
  constructor (ports: number[]) {
    this.#ports = ports
  }

  get size (): number {
    return this.#consumers.length
  }

  /** The number of consumers that have a trial. */
  get picked (): number {
    return this.#picked.size
  }

  /** Adds consumers that have the given revision. */
  async add (tenant: string, count: number, revision: number): Promise<void> {
    for (let added = 0; added < count; added += 100) {
      await Promise.all(Array.from({ length: Math.min(100, count - added) }, () => this.#open(tenant, revision)))
    }
  }

  /** Resolves when all consumers have received a value. Call this before the write. */
  async delivered (value: string): Promise<void> {
    this.#arrivals.set(value, 0)
    await once(this.#events, `all ${value}`, { signal: AbortSignal.timeout(deliveryMsMax) })
  }

  /** Calls a function when the first consumer receives its next value, before this consumer reports it. */
  onNextValue (listener: () => void): void {
    this.#events.once('first', listener)
  }

  /** Lets the first consumer reject its current value. */
  reject (): void {
    const consumer = this.#consumers[0]!
    consumer.rejected = { revision: consumer.revision, reason: 'bad value' }
    consumer.revision = consumer.previous
    void this.#report(consumer)
  }

  /** Lets one consumer reject its trial, and resolves when no consumer has a trial. */
  async rejectTrial (): Promise<void> {
    const [consumer] = this.#picked
    // A real rejection would not wait for other consumers.
    const connection = new ReportConnection(this.#ports[0]!)
    const rejected = { revision: consumer!.revision, reason: 'bad value', trial: consumer!.trial }
    Object.assign(consumer!, { trial: undefined, rejected })
    void connection.send(() => reportOf(consumer!))
    await once(this.#events, 'no trial', { signal: AbortSignal.timeout(deliveryMsMax) }).finally(() => connection.close())
  }

  async reported (): Promise<void> {
    await Promise.all(this.#connections.map(({ idle }) => idle))
  }

  close (): void {
    this.#isClosed = true
    for (const { timer } of this.#consumers) clearTimeout(timer)
    for (const stream of this.#streams) stream.destroy()
    for (const connection of this.#connections) connection.close()
  }

  async #open (tenant: string, revision: number): Promise<void> {
    const port = this.#ports[this.size % this.#ports.length]!
    // The first consumer has its own connection, because a real rejection would not wait for other consumers.
    const place = this.size === 0 ? 0 : 1 + (this.size - 1) % (connectionsPerNode * this.#ports.length)
    const connection = this.#connections[place] ??= new ReportConnection(port)
    const [id, instance] = [randomUUID(), `web-${this.size}`]
    const consumer = { tenant, instance, id, connection, revision, previous: revision, trialLines: 0 }
    this.#consumers.push(consumer)
    let rest = ''
    const reader = new ResponseReader({
      onBody: (part) => {
        const lines = (rest + part.toString()).split('\n')
        rest = lines.pop()!
        for (const line of lines) {
          if (consumer.trialLines > 0) consumer.trialLines--
          else if (line.startsWith('{"trial":')) this.#receiveTrial(consumer, JSON.parse(line).trial)
          else if (line.includes('"data":')) this.#receive(consumer, JSON.parse(line))
        }
      },
      // `delivered` fails if a stream has ended.
      onEnd: () => {},
    })
    const stream = await connect({ port })
    this.#streams.push(stream)
    const path = `/changes?since=${revision}&inherit=true&tenant=${encodeURIComponent(tenant)}`
    stream.on('data', (bytes: Buffer) => reader.push(bytes))
    const headers = { 'changewell-consumer': id, 'changewell-trials': `id=${id}&name=web&instance=${instance}` }
    stream.write(requestBytes('GET', path, { headers: { ...headers, accept: 'application/x-ndjson' } }))
    await once(stream, 'data')
    await this.#report(consumer)
  }

  #receive (consumer: Consumer, { revision, data }: { revision: number, data: string }): void {
    consumer.previous = consumer.revision
    consumer.revision = revision
    consumer.rejected = undefined
    if (consumer === this.#consumers[0]) this.#events.emit('first')
    if (consumer.rejected === undefined) void this.#report(consumer)
    const arrivals = (this.#arrivals.get(data) ?? 0) + 1
    this.#arrivals.set(data, arrivals)
    if (arrivals === this.size) this.#events.emit(`all ${data}`)
  }

  #receiveTrial (consumer: Consumer, { id, changes }: { id: string | null, changes: number }): void {
    Object.assign(consumer, { trial: id ?? undefined, trialLines: changes, rejected: undefined })
    if (id === null) this.#picked.delete(consumer)
    else this.#picked.add(consumer)
    if (this.#picked.size === 0) this.#events.emit('no trial')
    void this.#report(consumer)
  }

  async #report (consumer: Consumer): Promise<void> {
    clearTimeout(consumer.timer)
    // An overloaded node refuses reports. A replica then retries after a second.
    const seconds = await consumer.connection.send(() => reportOf(consumer)) ?? 1
    clearTimeout(consumer.timer)
    if (!this.#isClosed) consumer.timer = setTimeout(() => this.#report(consumer), seconds * 1000)
  }
}

function reportOf ({ tenant, instance, id, revision, trial, rejected }: Consumer): Buffer {
  const body = JSON.stringify({ name: 'web', instance, revision, trial, rejected, inherit: true })
  const headers = { 'changewell-consumer': id }
  return requestBytes('POST', `/tenants/${encodeURIComponent(tenant)}/consumers`, { body, headers })
}
