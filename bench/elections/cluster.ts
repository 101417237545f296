import { freePort } from '../children.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startBuiltNode, type NodeProcess } from '../servers/changewell.ts'

interface View {
  id: string
  leader: string | null
  term: number
  members: { id: string, state: string, peerAddress: string }[]
}

interface RunningNode {
  id: string
  dataDir: string
  /**
   * Environment variables of the node. The peer port is fixed, because the nodes could not find each other if all of
   * them restarted with new ports.
   */
  env: Record<string, string>
  process: NodeProcess
}

/** Interval for polling the leader. */
const pollMs = 2

/**
 * Timeout for the election of a new leader. If no node wins in this time, `electionMs` is too short for the machine.
 */
export const failoverMsMax = 10_000

/** A cluster of three nodes that run the build in `dist`. A killed node restarts with its data directory. */
export class ElectionCluster {
  readonly #dist: string
  #nodes: RunningNode[] = []

  private constructor (dist: string) {
    this.#dist = dist
  }

  static async start (dist: string, folder: string): Promise<ElectionCluster> {
    const cluster = new ElectionCluster(dist)
    const first = await cluster.#add(`${folder}/1`)
    await waitUntil(async () => Boolean((await viewOf(first)).members[0]?.peerAddress))
    const [own] = (await viewOf(first)).members
    for (const name of [2, 3]) await cluster.#add(`${folder}/${name}`, { CHANGEWELL_JOIN: own!.peerAddress })
    await waitUntil(async () => (await viewOf(first)).members.filter(({ state }) => state === 'voter').length === 3)
    await sendRequest(first.process, 'POST', '/tenants', { name: 'bench' })
    await sendRequest(first.process, 'POST', '/tenants/bench/collections', { name: 'values' })
    return cluster
  }

  /** Changes the timeouts, and resolves when all nodes use the new values. */
  async setTimes (heartbeatMs: number, electionMs: number): Promise<void> {
    await waitUntil(async () => {
      const { process } = await this.#leader()
      return await sendRequest(process, 'PUT', '/cluster/settings', { heartbeatMs, electionMs }).then(() => true, () => false)
    })
    await waitUntil(async () => (await Promise.all(this.#nodes.map(async ({ process }) => (
      JSON.parse(await sendRequest(process, 'GET', '/cluster/settings')) as { electionMs: number })))).every((now) => now.electionMs === electionMs))
  }

  /** The highest term of all nodes. Each election starts a new term, even if no node wins. */
  async term (): Promise<number> {
    const views = await Promise.all(this.#nodes.map((node) => viewOf(node).catch(() => null)))
    return Math.max(...views.map((view) => view?.term ?? 0))
  }

  /** Sends writes to all nodes in turn until stopped. */
  async write (isStopped: () => boolean): Promise<void> {
    for (let n = 0; !isStopped(); n++) {
      const { process } = this.#nodes[n % this.#nodes.length]!
      await sendRequest(process, 'PUT', `/tenants/bench/collections/values/keys/k${n % 100}`, { data: n }).catch(() => {})
    }
  }

  /**
   * Waits until all nodes follow the leader, and kills the leader. Restarts the killed node after the measurement.
   * Returns the time until there is a new leader, in milliseconds, or `failoverMsMax` on timeout.
   */
  async killLeader (): Promise<number> {
    const leader = await this.#leader(failoverMsMax).catch(() => null)
    if (leader === null) return failoverMsMax
    const others = this.#nodes.filter((node) => node !== leader)
    const startedAt = performance.now()
    process.kill(leader.process.pid, 'SIGKILL')
    const hasLed = async (): Promise<boolean> => (await Promise.all(others.map(leads))).includes(true)
    await waitUntil(async () => performance.now() - startedAt > failoverMsMax || await hasLed())
    const milliseconds = Math.min(performance.now() - startedAt, failoverMsMax)
    await leader.process.stop()
    leader.process = await startBuiltNode({ dist: this.#dist, dataDir: leader.dataDir, env: leader.env })
    return milliseconds
  }

  async close (): Promise<void> {
    await Promise.all(this.#nodes.map(({ process }) => process.stop()))
  }

  async #leader (timeoutMs?: number): Promise<RunningNode> {
    let found: RunningNode | undefined
    await waitUntil(async () => {
      const views = await Promise.all(this.#nodes.map((node) => viewOf(node).catch(() => null)))
      found = this.#nodes.find(({ id }, at) => views[at]?.leader === id)
      // A node might not take part in the next election if it does not follow the current leader.
      return found !== undefined && views.every((view) => view?.leader === found!.id)
    }, timeoutMs)
    return found!
  }

  async #add (dataDir: string, join: Record<string, string> = {}): Promise<RunningNode> {
    const env = { CHANGEWELL_PEER_PORT: String(await freePort()) }
    const process = await startBuiltNode({ dist: this.#dist, dataDir, env: { ...env, ...join } })
    const node = { id: '', dataDir, env, process }
    node.id = (await viewOf(node)).id
    this.#nodes.push(node)
    return node
  }
}

async function viewOf ({ process }: RunningNode): Promise<View> {
  return JSON.parse(await sendRequest(process, 'GET', '/cluster')) as View
}

async function leads (node: RunningNode): Promise<boolean> {
  const view = await viewOf(node).catch(() => null)
  return view !== null && view.leader === view.id
}

async function waitUntil (condition: () => Promise<boolean>, timeoutMs = 60_000): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while (!await condition()) {
    if (performance.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms`)
    await new Promise((resolve) => { setTimeout(resolve, pollMs) })
  }
}
