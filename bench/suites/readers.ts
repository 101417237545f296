import { once } from 'node:events'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../load-generator/client.ts'
import { connect } from '../load-generator/connect.ts'
import { requestBytes } from '../load-generator/request.ts'
import { cpuSeconds, residentMiB } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { makeCertificates } from '../servers/certificates.ts'
import { peerSettings, startBuiltNode, startChangewell, type NodeProcess } from '../servers/changewell.ts'
import { manyReplicas } from './many-replicas.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

interface Cluster {
  leader: BenchServer
  replicas: NodeProcess[]
  /** The nodes that serve readers: the replicas, or the leader if there are none. */
  servers: NodeProcess[]
  ca: string
}

/** CPU time in µs for each operation. */
interface Costs {
  leader: number
  /** The sum of all serving nodes. */
  servers: number
}

const readKeys = keys.slice(0, 1000)

/** Measures what readers cost the leader and its read-only replicas, as the number of replicas grows. */
export function readers (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  const [streams, seconds] = quick ? [100, 0.3] : [500, 2]
  return withDataFolder(async (folder) => {
    const certificates = await makeCertificates(dist, join(folder, 'certs'))
    const { ca, server } = certificates
    const env = { ...peerSettings(certificates), CHANGEWELL_TLS_CERT: server.cert, CHANGEWELL_TLS_KEY: server.key }
    const leader = await startChangewell({ dist, dataDir: join(folder, 'leader'), env, ca })
    const client = new Client()
    await client.send(leader, readKeys.map((key) => leader.put(key, value)))
    const replicas: NodeProcess[] = []
    const columns: Array<Record<string, number>> = []
    const counts = quick ? [0, 1] : [0, 1, 4, 8]
    for (const count of counts) {
      while (replicas.length < count) replicas.push(await addReplica(leader, { dist, dataDir: join(folder, `replica-${replicas.length}`), env }))
      const cluster = { leader, replicas, servers: count === 0 ? [leader] : replicas, ca }
      columns.push({
        ...await measureWrites(cluster, client, seconds),
        ...await measureReads(cluster, client, seconds),
        ...await measureStreams(cluster, streams),
      })
    }
    for (const node of [...replicas, leader]) await node.stop()
    const rows = Object.keys(columns.at(-1)!).map((name) => [name, ...columns.map((column) => name in column ? shown(column[name]!) : '')])
    await publish('readers', `${[
      '# Readers and read-only replicas',
      'Measured with `npm run bench -- readers`. One voter has up to eight read-only replicas, with TLS for clients and peers. The replicas serve ' +
        `all readers, or the leader if there are none. Each serving node has ${streams.toLocaleString('en')} streams. Reads come from 64 callers, ` +
        'on one node at a time. All processes share the cores, so the table shows CPU time and no rates. The last row ' +
        'includes the heartbeats of the leader while the replicas send the change, which takes longer with each replica. ' +
        'The memory of a stream is the growth of the process, which a garbage collection can make negative.',
      renderTable([['read-only replicas', ...counts.map(String)], ...rows]),
      'Simulated replicas use the peer protocol without TLS, but store nothing. The next table shows the leader of three real voters. ' +
        'One caller writes without a pause. The time of a write includes the heartbeats.',
      await manyReplicas(join(folder, 'voter'), options),
      (await describeMachine(folder)).map((line) => `- ${line}`).join('\n'),
    ].join('\n\n')}\n`, options)
  })
}

async function addReplica (
  leader: BenchServer, options: { dist: string, dataDir: string, env: Record<string, string> }
): Promise<NodeProcess> {
  const members = async (): Promise<Array<{ peerAddress: string, state: string }>> => JSON.parse(await sendRequest(leader, 'GET', '/cluster')).members
  const before = await members()
  const { peerAddress } = before.find(({ state }) => state === 'voter')!
  const node = await startBuiltNode({ ...options, env: { ...options.env, CHANGEWELL_JOIN: peerAddress, CHANGEWELL_ROLE: 'replica' } })
  while ((await members()).filter(({ state }) => state === 'replica').length < before.length) await sleep(50)
  return node
}

/** @param run returns the number of its operations */
async function costsOf ({ leader, servers }: Cluster, run: () => Promise<number>): Promise<Costs> {
  const read = (): Promise<number[]> => Promise.all([leader, ...servers].map(({ pid }) => cpuSeconds(pid)))
  const before = await read()
  const count = await run()
  const [first, ...others] = (await read()).map((after, at) => (after - before[at]!) * 1e6 / count)
  return { leader: first!, servers: others.reduce((sum, cost) => sum + cost) }
}

/** One caller, because changes of configuration seldom share a log entry. */
async function measureWrites (cluster: Cluster, client: Client, seconds: number): Promise<Record<string, number>> {
  const { leader, replicas, ca } = cluster
  const job = { port: leader.port, ca, requests: readKeys.map((key) => leader.put(key, value)), connections: 1 }
  await client.load({ ...job, warmupSeconds: 0, seconds: 2 * seconds })
  const costs = await costsOf(cluster, async () => (await client.load({ ...job, warmupSeconds: 0, seconds })).responses)
  return {
    'single write, µs of the leader': costs.leader,
    ...replicas.length > 0 && { 'single write, µs of each replica': costs.servers / replicas.length },
  }
}

async function measureReads (cluster: Cluster, client: Client, seconds: number): Promise<Record<string, number>> {
  const { leader, replicas, servers, ca } = cluster
  const figures: Record<string, number> = {}
  const getLocal = (key: string): Buffer => leader.get(`${key}?consistency=local`)
  for (const [name, get] of [['linearizable read', leader.get], ['local read', getLocal]] as const) {
    const run = async (): Promise<number> => {
      let responses = 0
      for (const { port } of servers) {
        const job = { port, ca, requests: readKeys.map(get), connections: 64, warmupSeconds: 0, seconds: seconds / 2 }
        responses += (await client.load(job)).responses
      }
      return responses
    }
    await run()
    const costs = await costsOf(cluster, run)
    figures[`${name}, µs of the serving node`] = costs.servers
    if (replicas.length > 0) figures[`${name}, µs of the leader`] = costs.leader
  }
  return figures
}

async function measureStreams (cluster: Cluster, streamsPerNode: number): Promise<Record<string, number>> {
  const { leader, replicas, servers, ca } = cluster
  const request = requestBytes('GET', '/changes?since=now&tenant=bench', { headers: { accept: 'application/x-ndjson' } })
  const sockets: Socket[] = []
  const count = streamsPerNode * servers.length
  let [missing, onDelivered] = [0, (): void => {}]
  const memoryBefore = await residentMiB(servers.at(-1)!.pid)
  const opening = await costsOf(cluster, async () => {
    while (sockets.length < count) {
      const socket = await connect({ port: servers[sockets.length % servers.length]!.port, ca })
      sockets.push(socket)
      socket.write(request)
      await once(socket, 'data')
      socket.on('data', (chunk: Buffer) => { if (chunk.includes('fan-out') && --missing === 0) onDelivered() })
    }
    return count
  })
  const memory = (await residentMiB(servers.at(-1)!.pid) - memoryBefore) * 1024 / streamsPerNode
  const writer = (await connect(leader)).resume()
  const write = async (changes = 20): Promise<number> => {
    for (let left = changes; left > 0; left--) {
      missing = count
      writer.write(leader.put('fan-out', value))
      await new Promise<void>((resolve) => { onDelivered = resolve })
    }
    return changes
  }
  await write(3)
  const change = await costsOf(cluster, write)
  for (const socket of [writer, ...sockets]) socket.destroy()
  return {
    'new stream with a resumed TLS session, µs of the serving node': opening.servers,
    'open stream, KiB of the serving node': memory,
    'change, µs of the serving node for each stream': change.servers / count,
    ...replicas.length > 0 && { 'change for all streams, µs of the leader': change.leader },
  }
}
