import type { Client } from '../load-generator/client.ts'
import type { LoadResult } from '../load-generator/load.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { cpuSeconds } from './cpu-time.ts'
import type { Figure } from './figure.ts'
import type { Measurement, Schedule } from './rounds.ts'

/** The results of one server under load, and its CPU time per response. */
export interface LoadSample extends LoadResult {
  cpuMicros: number
  /** CPU time of all nodes in a cluster. */
  clusterCpuMicros: number
}

export interface LoadPlan {
  requests: Buffer[]
  connections: number
}

/** Creates the measurement of a server under load. */
export function underLoad (
  client: Client, { seconds, warmupSeconds }: Schedule, server: BenchServer, plan: LoadPlan
): Measurement<LoadSample> {
  const { name, port, ca } = server
  const target = ca === undefined ? { port } : { port, ca }
  return { name, measure: () => withCpuTime(server, () => client.load({ ...target, ...plan, seconds, warmupSeconds })) }
}

/** Applies load to a server, and adds the CPU time of the server to the results. */
export async function withCpuTime (
  { pid, pids }: Pick<BenchServer, 'pid' | 'pids'>, load: () => Promise<LoadResult>
): Promise<LoadSample> {
  const before = await Promise.all([pid, ...pids].map(cpuSeconds))
  const result = await load()
  const after = await Promise.all([pid, ...pids].map(cpuSeconds))
  const [own, ...each] = after.map((value, at) => (value - before[at]!) / result.responses * 1e6)
  return { ...result, cpuMicros: own!, clusterCpuMicros: each.reduce((sum, micros) => sum + micros, 0) }
}

/** Describes a measured quantity and reads its value from a sample. */
export interface Aspect {
  unit: string
  better: Figure['better']
  value: (sample: LoadSample) => number
}

/** Creates a figure that compares the first server with the others. */
export function loadFigure (title: string, samples: Map<string, LoadSample[]>, aspect: Aspect): Figure {
  const { unit, better, value } = aspect
  const [subject, ...baselines] = [...samples].map(([name, list]) => ({ name, values: list.map(value) }))
  return { title, unit, better, subject: subject!.values, baselines }
}

export const p50: Aspect = { unit: 'p50 ms', better: 'lower', value: (sample) => sample.p50Ms }

export const p99: Aspect = { unit: 'p99 ms', better: 'lower', value: (sample) => sample.p99Ms }

export const cpuTime: Aspect = {
  unit: 'CPU µs per request', better: 'lower', value: (sample) => sample.cpuMicros,
}

/** CPU time of all nodes. Other programs hardly affect this time, so use it to compare versions of the code. */
export const clusterCpuTime: Aspect = {
  unit: 'CPU µs per request, all nodes', better: 'lower', value: (sample) => sample.clusterCpuMicros,
}

/** Average CPU time of the two followers in a cluster of three nodes. */
export const followerCpuTime: Aspect = {
  unit: 'CPU µs per request, follower', better: 'lower', value: (sample) => (sample.clusterCpuMicros - sample.cpuMicros) / 2,
}

export function rate (unit: string): Aspect {
  return { unit, better: 'higher', value: (sample) => sample.perSecond }
}
