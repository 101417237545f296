import { resolve } from 'node:path'
import { endChild, startChild, waitForLine } from '../children.ts'
import type { Target } from '../load-generator/connect.ts'
import { requestBytes } from '../load-generator/request.ts'
import { ResponseError, sendRequest, type BenchServer } from './bench-server.ts'
import type { Certificates } from './certificates.ts'

export interface NodeOptions {
  /** Directory of the build. */
  dist: string
  dataDir: string
  /** Arguments for Node.js. */
  nodeArgs?: string[]
  /** Settings other than the port and the data directory. */
  env?: Record<string, string>
}

export interface NodeProcess {
  pid: number
  port: number
  stop: (signal?: NodeJS.Signals) => Promise<void>
}

/** Starts a node of the build on a free port of the loopback interface. */
export async function startBuiltNode ({ dist, dataDir, nodeArgs = [], env = {} }: NodeOptions): Promise<NodeProcess> {
  const child = startChild(process.execPath, [...nodeArgs, resolve(dist, 'app/main.js'), 'serve'], {
    env: { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_DATA_DIR: dataDir, CHANGEWELL_LOG_FORMAT: 'json', ...env },
  })
  const [, port] = await waitForLine(child, /https?:\/\/[^\s"]*:(\d+)/)
  return { pid: child.pid!, port: Number(port), stop: (signal) => endChild(child, signal) }
}

const keys = '/tenants/bench/collections/values/keys'

/** Starts a node and creates the tenant and the collection of the benchmark. */
export async function startChangewell (
  { mutualTls, ca: serverCa, ...options }: NodeOptions & { mutualTls?: Certificates, ca?: string }, name = 'Changewell'
): Promise<BenchServer> {
  if (mutualTls === undefined) {
    return createBenchServer([await startBuiltNode(options)], name, serverCa === undefined ? {} : { ca: serverCa })
  }
  const node = await startBuiltNode({ ...options, env: { ...clientSettings(mutualTls), ...options.env } })
  return createBenchServer([node], name, { ca: mutualTls.ca, client: mutualTls.client })
}

function clientSettings ({ caFile, server }: Certificates): Record<string, string> {
  return {
    CHANGEWELL_TLS_CERT: server.cert, CHANGEWELL_TLS_KEY: server.key, CHANGEWELL_CLIENT_CA: caFile, CHANGEWELL_CLIENT_AUTH: 'required',
  }
}

export interface ClusterOptions {
  dist: string
  /** Prefix of the data directories. */
  folder: string
  /** Returns the Node.js arguments for node `n`. The first node is 1. */
  nodeArgs?: (n: number) => string[]
  /** Settings of all nodes. */
  env?: Record<string, string>
  /** For clients only. */
  mutualTls?: Certificates
}

export interface BenchCluster extends BenchServer {
  nodes: Target[]
  /** Restarts a node on its ports, and waits until it has caught up. This changes `pids`, and `pid` for node 0. */
  restart: (at: number, signal: NodeJS.Signals) => Promise<void>
  /** Makes the first node the leader again. */
  restoreLeader: () => Promise<void>
}

/** Starts three nodes. The first node is the leader and gets all requests. */
export async function startChangewellCluster (
  { dist, folder, nodeArgs = () => [], env: settings, mutualTls }: ClusterOptions
): Promise<BenchCluster> {
  const common = { ...mutualTls && clientSettings(mutualTls), ...settings }
  const tls = mutualTls && { ca: mutualTls.ca, client: mutualTls.client }
  const start = (n: number, env: Record<string, string>): Promise<NodeProcess> => (
    startBuiltNode({ dist, dataDir: `${folder}-${n}`, nodeArgs: nodeArgs(n), env: { ...common, ...env } }))
  const first = await start(1, {})
  const nodes = [first]
  const { port } = first
  const view = async <View>(): Promise<View> => JSON.parse(await sendRequest({ port, ...tls }, 'GET', '/cluster')) as View
  let peerAddress = ''
  // The node accepts requests before it has added its address to the member list.
  while (peerAddress === '') peerAddress = (await view<{ members: { peerAddress: string }[] }>()).members[0]?.peerAddress ?? ''
  for (let n = 2; n <= nodesInCluster; n++) nodes.push(await start(n, { CHANGEWELL_JOIN: peerAddress }))
  for (let voters = 0; voters < nodesInCluster;) {
    const { members } = await view<{ members: { state: string }[] }>()
    voters = members.filter(({ state }) => state === 'voter').length
    await new Promise((resolve) => { setTimeout(resolve, 50) })
  }
  const { leader: id } = await view<{ leader: string }>()
  const server = await createBenchServer(nodes, 'Changewell', tls)
  async function restart (at: number, signal: NodeJS.Signals): Promise<void> {
    const { port, stop } = nodes[at]!
    const { members } = await view<{ members: Array<{ apiAddress: string, peerAddress: string }> }>()
    const peerPort = members.find(({ apiAddress }) => apiAddress.endsWith(`:${port}`))!.peerAddress.split(':').at(-1)!
    await stop(signal)
    nodes[at] = await start(at + 1, { CHANGEWELL_PORT: String(port), CHANGEWELL_PEER_PORT: peerPort })
    server.pids[at] = nodes[at].pid
    server.pid = nodes[0]!.pid
    // A read waits until the node knows the leader and has caught up.
    await sendRequest({ port, ...tls }, 'GET', '/tenants')
  }
  const restoreLeader = async (): Promise<void> => { await sendRequest(server, 'PUT', '/cluster/leader', { id }) }
  return Object.assign(server, { nodes: nodes.map(({ port }) => ({ ...tls, port })), restart, restoreLeader })
}

const nodesInCluster = 3

export function peerSettings ({ peer }: Certificates): Record<string, string> {
  return {
    CHANGEWELL_PEER_TLS_CERT: peer.cert, CHANGEWELL_PEER_TLS_KEY: peer.key, CHANGEWELL_PEER_TLS_CA: peer.ca,
  }
}

/** Creates a tenant or a collection, which can already exist in a reused data directory. */
async function createIfAbsent (target: Target, path: string, name: string): Promise<void> {
  try {
    await sendRequest(target, 'POST', path, { name })
  } catch (error) {
    if (!(error instanceof ResponseError && error.status === 409)) throw error
  }
}

/** The first node gets all requests. This node stops last, so it remains the leader. */
async function createBenchServer (nodes: NodeProcess[], name: string, tls: Partial<Target> = {}): Promise<BenchServer> {
  const { pid, port } = nodes[0]!
  const target = { ...tls, port }
  await createIfAbsent(target, '/tenants', 'bench')
  await createIfAbsent(target, '/tenants/bench/collections', 'values')
  return {
    name,
    pid,
    pids: nodes.map((node) => node.pid),
    ...target,
    stop: async () => { for (const node of nodes.toReversed()) await node.stop() },
    put: (key, value) => requestBytes('PUT', `${keys}/${key}`, { body: `{"data":${value}}` }),
    get: (key) => requestBytes('GET', `${keys}/${key}`),
  }
}
