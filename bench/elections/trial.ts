import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { endChild, startChild } from '../children.ts'
import type { ElectionCluster } from './cluster.ts'

/** Starts processes that use all available CPU time. Returns a function that stops them. */
function startCpuLoad (count: number): () => Promise<void> {
  const children = Array.from({ length: count }, () => startChild(process.execPath, ['-e', 'for (;;);'], { stdio: 'ignore' }))
  return async () => { await Promise.all(children.map((child) => endChild(child))) }
}

/** The results for one pair of timeouts. */
export interface Trial {
  heartbeatMs: number
  electionMs: number
  isLoaded: boolean
  /** Load average over the last minute, at the end of the trial. */
  loadAverage: number
  /** Duration of the phase without faults. */
  seconds: number
  /** Number of new terms in the phase without faults. Each new term is an unnecessary election. */
  falseElections: number
  /** Time until there was a new leader after each kill, in milliseconds. */
  failovers: number[]
}

export interface TrialOptions {
  heartbeatMs: number
  electionMs: number
  isLoaded: boolean
  seconds: number
  kills: number
  /** Number of processes that cause the extra load. */
  busyProcesses: number
}

const writers = 4

/** Counts the elections of a cluster under write load, then kills its leaders and measures each failover. */
export async function tryTimes (cluster: ElectionCluster, options: TrialOptions): Promise<Trial> {
  const { heartbeatMs, electionMs, isLoaded, seconds, kills, busyProcesses } = options
  await cluster.setTimes(heartbeatMs, electionMs)
  const stopCpuLoad = startCpuLoad(isLoaded ? busyProcesses : 0)
  let isStopped = false
  const writing = Promise.all(Array.from({ length: writers }, () => cluster.write(() => isStopped)))
  const before = await cluster.term()
  await sleep(seconds * 1000)
  const falseElections = await cluster.term() - before
  isStopped = true
  await writing
  const failovers: number[] = []
  for (let kill = 0; kill < kills; kill++) failovers.push(await cluster.killLeader())
  const [loadAverage = 0] = loadavg()
  await stopCpuLoad()
  return { heartbeatMs, electionMs, isLoaded, loadAverage, seconds, falseElections, failovers }
}
