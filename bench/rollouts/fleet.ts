import { EventEmitter, once } from 'node:events'
import { Agent, request, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect } from '../load-generator/connect.ts'
import { requestBytes } from '../load-generator/request.ts'
import { ResponseReader } from '../load-generator/response-reader.ts'

interface Consumer {
  tenant: string
  instance: string
  port: number
  revision: number
  /** The revision before the last value. */
  previous: number
  rejected?: { revision: number, reason: string } | undefined
  /** Resolves when the node has all reports so far. */
  reported: Promise<void>
  timer?: NodeJS.Timeout
}

const deliveryMsMax = 60_000

/**
 * The consumers of some tenants. Each one has its own stream, and reports like a replica: after each value, and at
 * the interval that its node sets. Real replicas would take the cores from the nodes.
 */
export class Fleet {
  readonly #ports: number[]
  readonly #consumers: Consumer[] = []
  readonly #streams: Socket[] = []
  readonly #events = new EventEmitter()
  /** A second connection for each consumer would exceed the usual limit of open files. */
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 100 })
  /** The number of consumers that have received each value since `delivered` was called. */
  readonly #arrivals = new Map<unknown, number>()
  #isClosed = false

  /** @param ports of the nodes that share the consumers */
  constructor (ports: number[]) {
    this.#ports = ports
  }

  get size (): number {
    return this.#consumers.length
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
    this.#report(consumer)
  }

  async reported (): Promise<void> {
    await Promise.all(this.#consumers.map(({ reported }) => reported))
  }

  close (): void {
    this.#isClosed = true
    for (const { timer } of this.#consumers) clearTimeout(timer)
    for (const stream of this.#streams) stream.destroy()
    this.#agent.destroy()
  }

  async #open (tenant: string, revision: number): Promise<void> {
    const port = this.#ports[this.size % this.#ports.length]!
    const consumer = { tenant, instance: `web-${this.size}`, port, revision, previous: revision, reported: Promise.resolve() }
    this.#consumers.push(consumer)
    let rest = ''
    const reader = new ResponseReader({
      onBody: (part) => {
        const lines = (rest + part.toString()).split('\n')
        rest = lines.pop()!
        for (const line of lines) if (line.includes('"data":')) this.#receive(consumer, JSON.parse(line))
      },
      // `delivered` fails if a stream has ended.
      onEnd: () => {},
    })
    const stream = await connect({ port })
    this.#streams.push(stream)
    const path = `/changes?since=${revision}&inherit=true&tenant=${encodeURIComponent(tenant)}`
    stream.on('data', (bytes: Buffer) => reader.push(bytes))
    stream.write(requestBytes('GET', path, { headers: { accept: 'application/x-ndjson' } }))
    await once(stream, 'data')
    this.#report(consumer)
    await consumer.reported
  }

  #receive (consumer: Consumer, { revision, data }: { revision: number, data: string }): void {
    consumer.previous = consumer.revision
    consumer.revision = revision
    consumer.rejected = undefined
    if (consumer === this.#consumers[0]) this.#events.emit('first')
    if (consumer.rejected === undefined) this.#report(consumer)
    const arrivals = (this.#arrivals.get(data) ?? 0) + 1
    this.#arrivals.set(data, arrivals)
    if (arrivals === this.size) this.#events.emit(`all ${data}`)
  }

  #report (consumer: Consumer): void {
    consumer.reported = consumer.reported.then(async () => {
      if (this.#isClosed) return
      // An overloaded node refuses reports. A replica then retries after a second.
      const seconds = await this.#send(consumer).catch(() => undefined) ?? 1
      clearTimeout(consumer.timer)
      consumer.timer = setTimeout(() => this.#report(consumer), seconds * 1000).unref()
    })
  }

  /** Returns the seconds until the next report, if the node has accepted this one. */
  async #send ({ tenant, instance, port, revision, rejected }: Consumer): Promise<number | undefined> {
    const outgoing = request(`http://127.0.0.1:${port}/tenants/${encodeURIComponent(tenant)}/consumers`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      // A real consumer would not wait for the connections of the others.
      agent: rejected === undefined && this.#agent,
    })
    outgoing.end(JSON.stringify({ name: 'web', instance, revision, rejected, inherit: true }))
    const [response] = await once(outgoing, 'response') as [IncomingMessage]
    return JSON.parse(await text(response)).reportSeconds
  }
}
