import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { System } from './systems.ts'

/** The shortest time to live that etcd grants with its default settings. */
const ttlSeconds = 2

/** Not a divisor of the intervals in which servers look for expired keys. */
const spacingMs = 23

/**
 * Lets single keys expire. Returns the sorted delays in milliseconds between the end of a key's time, counted from the
 * moment at which its request was sent, and the arrival of its deletion in a stream.
 */
export async function deletionDelays (system: System, count: number): Promise<number[]> {
  const stream = Readable.fromWeb((await system.watch()).body!)
  const dueAt = new Map<string, number>()
  const delays: number[] = []
  const write = async (): Promise<void> => {
    for (let n = 0; n < count; n++) {
      dueAt.set(`single-${n}`, performance.now() + ttlSeconds * 1000)
      await system.putExpiring([`single-${n}`], ttlSeconds)
      await sleep(spacingMs)
    }
  }
  const read = async (): Promise<void> => {
    for await (const line of createInterface({ input: stream })) {
      const now = performance.now()
      for (const [key, at] of dueAt) if (system.isDeletion(line, key)) delays.push(now - at)
      if (delays.length === count) return
    }
    throw new Error('the stream ended before all keys had expired')
  }
  await Promise.all([write(), read()])
  stream.on('error', () => {}).destroy()
  return delays.sort((a, b) => a - b)
}

export interface MassExpiry {
  /** Sorted latencies of another client's puts in milliseconds, before and during the deletions. */
  before: number[]
  during: number[]
  /** Time from the end of the first key's time to the last deletion. */
  seconds: number
}

const groupKeys = 1000

/** Number of keys that show how long the server needs to store all keys. */
const trialKeys = 5000

/** Duration of the puts before the first deletion. */
const beforeMs = 1000

/**
 * Lets many keys expire within one second, while one caller writes another key.
 *
 * @throws Error if the server stores the keys much more slowly than in a trial
 */
export async function massExpiry (system: System, count: number): Promise<MassExpiry> {
  const trialAt = performance.now()
  for (let first = 0; first < trialKeys; first += groupKeys) await system.putExpiring(keysOf('trial', first, groupKeys), 3600)
  const loadMs = 1000 + 2 * (performance.now() - trialAt) * count / trialKeys
  const dueAt = performance.now() + loadMs + beforeMs
  let revisionsLeft = 0
  for (let first = 0; first < count; first += groupKeys) {
    const keys = keysOf('mass', first, Math.min(groupKeys, count - first))
    revisionsLeft += await system.putExpiring(keys, Math.ceil((dueAt - performance.now()) / 1000))
    if (performance.now() > dueAt - beforeMs) throw new Error(`the server has not stored ${count} keys in time; stop other programs`)
  }
  await sleep(dueAt - beforeMs - performance.now())
  const before: number[] = []
  const during: number[] = []
  for (let last = await system.put(); revisionsLeft > 0;) {
    const sentAt = performance.now()
    const revision = await system.put()
    const now = performance.now()
    ;(now < dueAt ? before : during).push(now - sentAt)
    revisionsLeft -= revision - last - 1
    last = revision
  }
  const seconds = (performance.now() - dueAt) / 1000
  return { before: before.sort((a, b) => a - b), during: during.sort((a, b) => a - b), seconds }
}

function keysOf (prefix: string, first: number, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}-${first + at}`)
}
