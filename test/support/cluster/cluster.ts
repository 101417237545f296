import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { Environment } from '../../../app/read-settings.ts'
import { program } from '../build.ts'
import { spawnNode, type NodeProcess } from '../node-process.ts'
import { tempDir } from '../temp-dir.ts'
import { waitFor } from '../wait-for.ts'
import { Proxy } from './proxy.ts'

export interface ClusterView {
  id: string
  clusterId: string
  clusterVersion: number
  leader: string | null
  term: number
  revision: number
  checksum: { revision: number, index: number, value: string }
  members: {
    id: string, name: string, role: string, state: string, peerAddress: string, apiAddress: string, waitsFor?: string
  }[]
}

export interface ApiResponse {
  status: number
  body: Record<string, unknown>
  headers: Headers
}

/** Maximum time until a node responds after its write timeout has expired. */
const responseDelayMs = 2000
const writeTimeoutSeconds = 10

/** Timeout for membership changes. The cluster makes one change at a time, and new members must catch up first. */
const membershipTimeoutMs = 120_000

/** A node process that can be killed and restarted with the same data. Its address changes with each start. */
export class ClusterNode {
  readonly name: string
  readonly dataDir: string
  readonly proxy: Proxy
  /** The build of `changewell` for the next start. */
  program = program()
  readonly #t: Test
  readonly #environment: Environment
  #process: NodeProcess | null = null
  #url = ''
  #id = ''

  constructor (t: Test, name: string, proxy: Proxy, environment: Environment) {
    this.#t = t
    this.name = name
    this.proxy = proxy
    this.dataDir = environment.CHANGEWELL_DATA_DIR ?? tempDir(t)
    this.#environment = environment
  }

  get id (): string {
    return this.#id
  }

  get url (): string {
    return this.#url
  }

  get process (): NodeProcess {
    return this.#process!
  }

  get isUp (): boolean {
    return this.#process !== null
  }

  async start (more: Environment = {}): Promise<void> {
    const node = spawnNode(this.#t, {
      CHANGEWELL_NODE_NAME: this.name,
      CHANGEWELL_DATA_DIR: this.dataDir,
      CHANGEWELL_ADVERTISE: this.proxy.address,
      CHANGEWELL_LEADER_WAIT_SECONDS: '3',
      ...this.#environment,
      ...more,
    }, { program: this.program })
    this.#url = await node.listening
    // A node that serves HTTPS can have a second port for plain HTTP. The tests use this second port.
    if (this.#environment.CHANGEWELL_HTTP_PORT !== undefined) {
      const plain = (): string | undefined => /listening for clients without TLS at (http:[^"\s]+)/.exec(node.lines.join('\n'))?.[1]
      await waitFor(() => plain() !== undefined, 'the port for plain HTTP')
      this.#url = plain()!
    }
    const line = node.lines.find((text) => text.includes('listening for peers at'))
    this.proxy.setTarget(/at ([0-9.]+:[0-9]+)/.exec(line ?? '')![1]!)
    this.#id = (await this.view()).id
    // The node counts as running from here on, so clients use its new address.
    this.#process = node
  }

  async kill (signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const node = this.#process!
    this.#process = null
    await node.kill(signal)
    this.proxy.clearTarget()
  }

  get #requestTimeoutMs (): number {
    return Number(this.#environment.CHANGEWELL_WRITE_TIMEOUT_SECONDS ?? writeTimeoutSeconds) * 1000 + responseDelayMs
  }

  async view (): Promise<ClusterView> {
    const { status, body } = await this.get('/cluster')
    if (status !== 200) throw new Error(`${this.name}: ${JSON.stringify(body)}`)
    return body as unknown as ClusterView
  }

  /** Waits for the final outcome of a write with this receipt. */
  async outcomeOf (receipt: string): Promise<Record<string, unknown>> {
    let body: Record<string, unknown> = {}
    await waitFor(async () => {
      const response = await this.get(`/receipts/${receipt}`)
      body = response.body
      return response.status === 200 && body.state !== 'pending'
    }, 'an outcome', 60)
    return body
  }

  /**
   * Waits until the node is ready again after a disk problem. Restarts the node if a write to its database has failed.
   * Returns whether a restart was necessary, as text for the test.
   */
  async recover (): Promise<string> {
    let how = 'without a restart'
    await waitFor(async () => {
      const { status, body } = await this.get('/readyz')
      if (status === 200) return true
      if (!/writes have failed/.test(String(body.detail))) return false
      await this.kill()
      await this.start()
      how = 'after a restart'
      return false
    }, 'the node to recover', 60)
    return how
  }

  get (path: string, headers: Record<string, string> = {}): Promise<ApiResponse> {
    return this.call('GET', path, undefined, headers)
  }

  /** Writes a key with a single request. */
  put (key: string, data: unknown, headers: Record<string, string> = {}): Promise<ApiResponse> {
    return this.call('PUT', `/tenants/t/collections/c/keys/${key}`, { data }, headers)
  }

  /** Writes a key. Retries until the write succeeds. */
  set (key: string, data: unknown): Promise<ApiResponse> {
    return this.write('PUT', `/tenants/t/collections/c/keys/${key}`, { data })
  }

  /** Retries a write with the same idempotency key until its outcome is known. */
  async write (method: string, path: string, body: unknown): Promise<ApiResponse> {
    const headers = { 'idempotency-key': randomUUID() }
    let response: ApiResponse | null = null
    await waitFor(async () => {
      response = await this.call(method, path, body, headers).catch(() => null)
      return response !== null && response.status < 500
    }, `${method} ${path} to succeed`, 60)
    return response!
  }

  async call (
    method: string, path: string, body?: unknown, headers: Record<string, string> = {}
  ): Promise<ApiResponse> {
    const response = await fetch(this.#url + path, {
      method,
      // A running node responds before this timeout, so the timeout expires only if the node is paused.
      signal: AbortSignal.timeout(path.startsWith('/cluster/') && method !== 'GET' ? membershipTimeoutMs : this.#requestTimeoutMs),
      headers: { connection: 'close', ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    })
    const text = await response.text()
    return { status: response.status, body: text === '' ? {} : JSON.parse(text) as Record<string, unknown>, headers: response.headers }
  }
}

/** A cluster of node processes on the loopback interface, each behind its own proxy. */
export class Cluster {
  readonly nodes: ClusterNode[] = []
  readonly #t: Test
  readonly #environment: Environment
  readonly #program: string

  /** Creates a cluster without nodes. `main` is the build of `changewell` with which each node starts first. */
  constructor (t: Test, environment: Environment, main = program()) {
    this.#program = main
    this.#t = t
    this.#environment = environment
  }

  /** Starts a cluster. Resolves when all nodes are voters. */
  static async start (t: Test, count: number, environment: Environment = {}): Promise<Cluster> {
    const cluster = new Cluster(t, environment)
    const first = await cluster.add()
    await Promise.all(Array.from({ length: count - 1 }, () => cluster.add({ CHANGEWELL_JOIN: first.proxy.address })))
    await cluster.settled()
    return cluster
  }

  /** Starts nodes at the same time. The nodes find each other through the discovery settings in the environment. */
  static async startTogether (t: Test, count: number, environment: Environment): Promise<Cluster> {
    const cluster = new Cluster(t, environment)
    await Promise.all(Array.from({ length: count }, () => cluster.add()))
    return cluster
  }

  /** Starts another node. */
  async add (more: Environment = {}): Promise<ClusterNode> {
    const proxy = await Proxy.open(this.#t)
    const node = new ClusterNode(this.#t, `node-${this.nodes.length + 1}`, proxy, { ...this.#environment, ...more })
    node.program = this.#program
    this.nodes.push(node)
    await node.start()
    return node
  }

  get up (): ClusterNode[] {
    return this.nodes.filter(({ isUp }) => isUp)
  }

  byId (id: string): ClusterNode {
    return this.nodes.find((node) => node.id === id)!
  }

  /** Waits until a majority of the nodes agrees on a leader, and returns it. */
  async leader (among: ClusterNode[] = this.up): Promise<ClusterNode> {
    let found: ClusterNode | undefined
    await waitFor(async () => {
      const views = await Promise.all(among.map((node) => node.view().catch(() => null)))
      const counts = new Map<string, number>()
      for (const leader of views.map((view) => view?.leader ?? '')) counts.set(leader, (counts.get(leader) ?? 0) + 1)
      const [id, count] = [...counts].filter(([leader]) => leader !== '').sort((a, b) => b[1] - a[1])[0] ?? ['', 0]
      found = among.find((node) => node.id === id)
      return found !== undefined && count > among.length / 2
    }, 'a leader')
    return found!
  }

  async followers (): Promise<ClusterNode[]> {
    const leader = await this.leader()
    return this.up.filter((node) => node !== leader)
  }

  /** Waits until each running node reports that all running nodes are members with their assigned roles. */
  async settled (): Promise<void> {
    await waitFor(async () => {
      const views = await Promise.all(this.up.map((node) => node.view()))
      return views.every((view) => view.leader !== null && view.members.length === this.up.length &&
        view.members.every(({ role, state }) => role === state))
    }, 'the members to have their roles', 180)
  }

  /** Waits until all running nodes have applied the same entries. Returns the checksum of their databases. */
  async checksum (): Promise<string> {
    let views: ClusterView[] = []
    await waitFor(async () => {
      views = await Promise.all(this.up.map((node) => node.view()))
      return new Set(views.map(({ checksum }) => checksum.index)).size === 1
    }, 'the nodes to apply the same entries')
    const values = new Set(views.map(({ checksum }) => checksum.value))
    if (values.size !== 1) throw new Error(`the databases differ: ${JSON.stringify(views.map(({ id, checksum }) => ({ id, checksum })))}`)
    return [...values][0]!
  }

  /** Blocks all traffic between the node and all other nodes. */
  isolate (node: ClusterNode): void {
    node.proxy.cut('*')
    for (const other of this.nodes) if (other !== node) other.proxy.cut(node.id)
  }

  healAll (): void {
    for (const { proxy } of this.nodes) proxy.healAll()
  }
}
