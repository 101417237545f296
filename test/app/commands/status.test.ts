import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'tap'
import { findFaults, type Fault, type Node } from '../../../presentation/cluster-faults.ts'
import { files, tokenOf } from '../../auth/files.ts'
import { Cluster } from '../../support/cluster/cluster.ts'
import { freePort } from '../../support/free-port.ts'
import { containing, matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run } from '../command.ts'

/** The members can have their roles before they are ready, and before each has connected to the others. */
async function waitUntilHealthy ({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) await waitFor(async () => (await node.get('/health')).body.status === 'up', 'a healthy node')
}

test('shows a healthy node', async (t) => {
  const { url } = await startNode(t)
  const { code, stdout, stderr } = await run(t, ['status', '--url', url])
  matches(t, { code, stderr }, { code: 0, stderr: '' })
  t.match(stdout, /^[0-9a-f]{16}\t.*\t.*\tleader\t0\t.*\t\d+\.\d+\.\d+\t[\d.]+ \w+\t[\d.]+ \w+\n$/)
})

test('shows every node of a cluster, and explains a stopped node', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await waitUntilHealthy(cluster)
  const [first, , last] = cluster.nodes
  const status = async () => {
    const { code, stdout } = await run(t, ['status', '--json', '--url', first!.url])
    return { code, ...JSON.parse(stdout) as { nodes: Node[], faultTolerance: number, faults: Fault[] } }
  }
  const health = { version: /./ }
  matches(t, await status(), { code: 0, nodes: [{ health }, { health }, { health }], faults: [], faultTolerance: 1 })
  const { id, name } = last!
  await last!.kill()
  await waitFor(async () => (await status()).nodes.some(({ reachable }) => reachable === false), 'the loss of the node', 60)
  const { code, faults, faultTolerance } = await status()
  t.equal(code, 1)
  t.equal(faultTolerance, 0)
  matches(t, faults[0], { problem: containing(`Node ${name} at http`), solution: containing(`changewell member remove ${id}`) })
  t.equal(faults.length, 1, 'reports the problem once')
})

test('reports a node that still has a removed token in its file', async (t) => {
  const policy = { anonymous: { admin: true } }
  const [own, other] = [files(t, { tokens: ['ops', 'leaver'], policy }), files(t, { tokens: ['ops', 'leaver'] })]
  const cluster = new Cluster(t, { CHANGEWELL_AUTH_POLICY: own.config.authPolicy! })
  const first = await cluster.add({ CHANGEWELL_AUTH_TOKENS: own.config.authTokens! })
  await cluster.add({ CHANGEWELL_AUTH_TOKENS: other.config.authTokens!, CHANGEWELL_JOIN: first.proxy.address })
  await cluster.settled()
  await waitUntilHealthy(cluster)
  const status = () => run(t, ['status', '--url', first.url])
  const before = await status()
  t.equal(before.code, 0, before.stdout + before.stderr)
  const versions = async (): Promise<number> => {
    const nodes = (await first.get('/cluster/health')).body.nodes as Node[]
    return new Set(nodes.map(({ authFiles }) => authFiles?.CHANGEWELL_AUTH_TOKENS)).size
  }
  own.write('tokens', `${tokenOf('ops')} ops\n`)
  await waitFor(async () => await versions() === 2, 'the first reload')
  await waitFor(async () => (await status()).code === 1, 'the problem')
  const { stdout } = await status()
  t.match(stdout, /files for CHANGEWELL_AUTH_TOKENS: version \w{8} on node-\d; version \w{8} on node-\d\./)
  other.write('tokens', `# Saved on Windows\r\n${tokenOf('ops')} ops\r\n`)
  await waitFor(async () => await versions() === 1, 'the second reload')
  await waitFor(async () => (await status()).code === 0, 'equal files')
})

test('does not show another node at the address of a member as that member', async (t) => {
  const [own, foreign] = await Promise.all([startNode(t), startNode(t)])
  for (const [id, { port }] of [['00000000000000aa', own], ['00000000000000bb', foreign]] as const) {
    const member = { id, role: 'replica', peerAddress: `127.0.0.1:${await freePort()}`, apiAddress: `127.0.0.1:${port}` }
    t.equal((await own.post('/cluster/members?wait=0', member)).status, 202)
  }
  const { nodes } = JSON.parse((await run(t, ['status', '--json', '--url', own.url])).stdout) as { nodes: Node[] }
  t.equal(nodes.find(({ state }) => state === 'voter')?.health?.status, 'up')
  t.equal(nodes.find(({ id }) => id === '00000000000000aa')?.health, null)
  t.equal(nodes.find(({ url }) => url === foreign.url)?.health, null)
})

test('leaves the sizes empty for a node that does not report them', async (t) => {
  const bodies: Record<string, object> = {
    '/cluster': { id: 'a', leader: 'a', members: [{ id: 'a', role: 'voter', state: 'voter', apiAddress: 'a:1' }] },
    '/health': { status: 'up', reasons: [], version: '0.1.0' },
  }
  const server = createServer((request, response) => response.end(JSON.stringify(bodies[request.url!])))
  t.teardown(() => { server.close() })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { stdout } = await run(t, ['status', '--url', `http://127.0.0.1:${(server.address() as AddressInfo).port}`])
  t.equal(stdout, 'a\t\thttp://a:1\tleader\t\t\t0.1.0\t\t\n')
})

test('names a command for each problem', async (t) => {
  const health = { status: 'up' as const, reasons: [], version: '0.1.0', revision: 1, uptimeSeconds: 1, checks: {} }
  const node: Node = { id: 'a', role: 'voter', state: 'voter', apiAddress: 'a:1', url: 'http://a:1', health }
  const faultsOf = (...reasons: string[]) => findFaults('a', [{ ...node, health: { ...health, reasons } }])
  t.strictSame(faultsOf(), [])
  matches(t, faultsOf('disk: disk almost full (5 bytes free)'), [{ problem: 'Node a reports: disk almost full (5 bytes free).', solution: /settings set historyDays=30/ }])
  matches(t, faultsOf('an operator drained the node'), [{ solution: /curl .* http:\/\/a:1\/health$/ }])
  matches(t, findFaults(null, [node]), [{ problem: 'The cluster has no leader, so writes fail.', solution: /changewell serve/ }])
})

test('names the step that fits the state of a member', async (t) => {
  const [a, b, c] = ['a', 'b', 'c'].map((letter) => letter.repeat(16)) as [string, string, string]
  const node = (id: string, reasons: string[] | null, more: Partial<Node> = {}): Node => {
    const checks = { raft: reasons?.find((reason) => reason.startsWith('raft')) ?? 'ok' }
    const health = reasons && { status: 'up' as const, reasons, version: '0.1.0', revision: 1, uptimeSeconds: 1, checks }
    return { id, name: id[0]!, role: 'voter', state: 'voter', apiAddress: `${id}:1`, url: `http://${id}:1`, health, ...more }
  }
  const misses = (id: string): string => `voters: unreachable: ${id} at host:9001`
  const noLeader = 'raft: no leader: only 1 of 3 voters are reachable'
  const lost = { reachable: false }
  const cases: [string, string | null, Node[], RegExp[]][] = [
    ['no admin role', a, [node(a, [misses(b)]), node(b, null)], [/^Start the node.*CHANGEWELL_JOIN.*member remove b{16}$/]],
    ['the same name', a, [node(a, [misses(b)]), node(b, null, { ...lost, name: 'a' })], [/old member: .*remove b{16}$/]],
    ['a successor that catches up', a, [node(a, []), node(b, null, lost), node(c, [], { name: 'b', state: 'catching up' })], [/joining in its place/]],
    ['a node that waits to join', null, [node(a, ['raft: waiting to join the cluster: no node'], { state: 'not a member' })], [/CHANGEWELL_JOIN/]],
    ['the same address', a, [node(a, []), node(b, null, { ...lost, apiAddress: `${a}:1` })], [/old member: .*remove b{16}$/]],
    ['two live nodes with one name', a, [node(a, [misses(b)]), node(b, [], { ...lost, name: 'a' })], [/firewalls/]],
    ['a stopped node and a partition', a, [node(a, [misses(c)]), node(b, null, lost), node(c, [])], [/^Start/, /firewalls/]],
    ['a live member that leaves', a, [node(a, []), node(b, ['the node is leaving'], { state: 'leaving' })], []],
    ['a stopped member that leaves', a, [node(a, []), node(b, null, { ...lost, state: 'leaving' })], [/^Its removal has started/]],
    ['a removed member that still lists itself', null, [node(a, []), node(b, ['raft: this node was removed'], { state: 'leaving' })], [/^Stop the node/]],
    ['a shutdown', a, [node(a, ['the node is shutting down'])], [/^Wait a moment/]],
    ['no majority', null, [node(a, [noLeader]), node(b, null, lost)], [/with its data: changewell serve$/, /recover/]],
    ['an isolated node', null, [node(a, [noLeader]), node(b, [], lost)], [/connections of this node/]],
    ['an election', a, [node(a, ['raft: no leader: an election is in progress'])], [/^Wait a moment/]],
    ['a failed disk', null, [node(a, ['raft: storage failed: EIO'])], [/recover/, /restart it/]],
    ['a removed node', null, [node(a, ['raft: this node was removed from the cluster'], { state: 'not a member' })], [/^Stop the node/]],
  ]
  for (const [name, leader, nodes, expected] of cases) {
    matches(t, findFaults(leader, nodes).map(({ solution }) => solution), expected, name)
  }
})
