import { setTimeout as sleep } from 'node:timers/promises'
import { padding, type Fault } from '../../test/support/cluster/faults.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Scope, System } from './system.ts'

export interface Scenario {
  name: string
  fault: Fault
  /** The position in `System.members`. */
  victim: number
}

export interface Pause {
  seconds: number
  /** False if the pause lasted until the end of the measurement. */
  hasEnded: boolean
}

export interface Outage {
  writes: Pause
  /** The pause of the reader that waited longest. */
  deliveries: Pause
  terms: number
}

export const writeIntervalMs = 100
const writeTimeoutMs = 5000

/** Causes a fault, and writes through the other two members, without waiting for earlier writes. */
export async function measureFault (
  system: System, scenario: Scenario, seconds: number, scope: Pick<Scope, 'teardown'>
): Promise<Outage> {
  const { members, deliveries, put, termOf } = system
  const others = members.filter((_, at) => at !== scenario.victim)
  const acknowledged: number[] = []
  let count = 0
  const writer = setInterval(() => {
    put(others[++count % others.length]!, `key-${count}`, padding, AbortSignal.timeout(writeTimeoutMs))
      .then(() => acknowledged.push(performance.now()), () => {})
  }, writeIntervalMs)
  scope.teardown(() => clearInterval(writer))
  await waitFor(() => deliveries.every(({ length }) => length >= 5), 'deliveries before the fault')
  const term = await termOf(others[0]!)
  const start = performance.now()
  scope.teardown(await scenario.fault(members[scenario.victim]!, others))
  await sleep(seconds * 1000)
  return {
    writes: longestPause([acknowledged], start),
    deliveries: longestPause(deliveries, start),
    terms: await termOf(others[0]!) - term,
  }
}

/** Returns the longest pause in any of the series, between `start` and now. */
function longestPause (series: number[][], start: number): Pause {
  const now = performance.now()
  let longest = { seconds: 0, hasEnded: true }
  for (const times of series) {
    let previous = start
    for (const time of [...times.filter((each) => each > start), now]) {
      const seconds = (time - previous) / 1000
      if (seconds > longest.seconds) longest = { seconds, hasEnded: time !== now }
      previous = time
    }
  }
  return longest
}
