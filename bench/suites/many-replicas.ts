import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../load-generator/client.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { withCpuTime } from '../measure/load-section.ts'
import { renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewellCluster } from '../servers/changewell.ts'
import { SimulatedReplica } from '../servers/simulated-replica.ts'
import { keys, value, type SuiteOptions } from './setup.ts'

interface ClusterView {
  clusterId: string
  leader: string
  members: Array<{ id: string, peerAddress: string, matchIndex: number }>
}

/** Replicas that join together share a membership change. */
const groupSize = 20

const catchUpMs = 60_000

/** Returns a table of what simulated replicas cost the leader of three voters. A part of the suite `readers`. */
export async function manyReplicas (folder: string, { dist, quick }: SuiteOptions): Promise<string> {
  const [counts, seconds] = quick ? [[0, 20], 1] : [[0, 20, 200], 4]
  const leader = await startChangewellCluster({ dist, folder })
  const client = new Client()
  const requests = keys.map((key) => leader.put(key, value))
  const job = { port: leader.port, requests, connections: 1, warmupSeconds: 0, seconds }
  const replicas: SimulatedReplica[] = []
  const rows = [['simulated replicas', 'idle, % of a core', 'single writes per second', 'µs for each write', 'p99 ms']]
  try {
    for (const count of counts) {
      const member = await memberOf(leader)
      while (replicas.length < count) {
        const group = Array.from({ length: groupSize }, () => new SimulatedReplica(member))
        replicas.push(...group)
        await Promise.all(group.map((replica) => replica.join()))
      }
      await client.load(job)
      await catchUp(leader, replicas)
      const before = await cpuSeconds(leader.pid)
      await sleep(seconds * 1000)
      const idle = (await cpuSeconds(leader.pid) - before) / seconds
      const { perSecond, cpuMicros, p99Ms } = await withCpuTime(leader, () => client.load(job))
      await catchUp(leader, replicas)
      rows.push([String(count), ...[100 * idle, perSecond, cpuMicros, p99Ms].map((figure) => shown(figure))])
    }
  } finally {
    await Promise.all(replicas.map((replica) => replica.close()))
  }
  return renderTable(rows)
}

async function memberOf (server: BenchServer): Promise<ClusterView['members'][number] & { clusterId: string }> {
  const { clusterId, leader, members } = JSON.parse(await sendRequest(server, 'GET', '/cluster')) as ClusterView
  return { ...members.find(({ id }) => id === leader)!, clusterId }
}

/** A leader that sends nothing would be cheap, so every replica must get the last write. */
async function catchUp (leader: BenchServer, replicas: SimulatedReplica[]): Promise<void> {
  const { matchIndex } = await memberOf(leader)
  const deadline = performance.now() + catchUpMs
  while (replicas.some(({ commit }) => commit < matchIndex)) {
    if (performance.now() > deadline) throw new Error('a simulated replica did not get the last write')
    await sleep(50)
  }
}
