import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { endChildren } from '../children.ts'
import { Client } from '../load-generator/client.ts'
import { describe, measurePeriod, profilingArgs, type Profiled } from '../profile/run.ts'
import { shown } from '../report/numbers.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { dataFolder, keys, value, type SuiteOptions } from './setup.ts'

const warmupSeconds = 2

/** Profiles the main thread of a node under write load, by part and by function. */
export async function profile (options: SuiteOptions): Promise<void> {
  await inFolder(async (folder) => {
    const node = await startChangewell({
      dist: options.dist, dataDir: join(folder, 'changewell'), nodeArgs: profilingArgs(folder),
    })
    await run(options, node, [{ title: 'The node', pid: node.pid, folder }], 64)
  })
}

/** Profiles the leader and a follower of a cluster of three nodes, with 64 and with 256 connections. */
export async function clusterProfile (options: SuiteOptions): Promise<void> {
  for (const connections of [64, 256]) {
    await inFolder(async (folder) => {
      const folders = ['leader', 'follower'].map((name) => join(folder, name))
      // The first node is the leader. The third node is not profiled, because it does the same work as the second.
      const nodeArgs = (n: number): string[] => n <= folders.length ? profilingArgs(folders[n - 1]!) : []
      const nodes = await startChangewellCluster({ dist: options.dist, folder: join(folder, 'changewell'), nodeArgs })
      const [leader, follower] = nodes.pids as [number, number, number]
      await run(options, nodes, [
        { title: 'The leader', pid: leader, folder: folders[0]! },
        { title: 'A follower', pid: follower, folder: folders[1]! },
      ], connections)
    })
  }
}

async function run (
  { dist, quick, print }: SuiteOptions, server: BenchServer, profiled: Profiled[], connections: number
): Promise<void> {
  const requests = keys.map((key) => server.put(key, value))
  const { port } = server
  const client = new Client()
  await client.load({ port, requests, connections, seconds: warmupSeconds, warmupSeconds: 0 })
  let summary = ''
  const seconds = quick ? 3 : 10
  const spent = await measurePeriod(profiled, async () => {
    const result = await client.load({ port, requests, connections, seconds, warmupSeconds: 0 })
    const { perSecond, responses, p50Ms } = result
    summary = `${shown(perSecond)} writes per second while profiling, p50 ${shown(p50Ms)} ms.`
    return responses
  })
  await server.stop()
  await client.close()
  print(`# Profile of writes at ${connections} connections\n\n${summary}\n`)
  print(await describe(profiled, spent, dist))
}

async function inFolder (work: (folder: string) => Promise<void>): Promise<void> {
  const folder = await dataFolder()
  try {
    await work(folder)
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
}
