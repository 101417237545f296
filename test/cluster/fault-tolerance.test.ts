import { test, type Test } from 'tap'
import type { Fault, Node } from '../../presentation/cluster-faults.ts'
import { run } from '../app/command.ts'
import { files, tokenOf } from '../auth/files.ts'
import { previousBuild } from '../prepare/releases.ts'
import { program } from '../support/build.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
import { waitFor } from '../support/wait-for.ts'

interface Status { code: number | null, nodes: Node[], faults: Fault[], faultTolerance: number | null }

async function statusAt (t: Test, { url }: ClusterNode, settings: Record<string, string> = {}): Promise<Status> {
  const { code, stdout } = await run(t, ['status', '--json', '--url', url], settings)
  return { code, ...JSON.parse(stdout) }
}

const toleranceAt = async (node: ClusterNode): Promise<unknown> => (await node.get('/cluster')).body.faultTolerance

async function waitForTolerance (nodes: ClusterNode[], expected: number | null): Promise<void> {
  for (const node of nodes) await waitFor(async () => await toleranceAt(node) === expected, `${expected} on ${node.name}`, 60)
}

async function metricsAt ({ url }: ClusterNode): Promise<string[]> {
  return (await (await fetch(`${url}/metrics`)).text()).match(/^changewell_(voters|fault_tolerance) .*/gm) ?? []
}

/** Kills a follower, and starts a node with another name at its client address. */
async function takeAddress (cluster: Cluster): Promise<Record<'leader' | 'lost' | 'successor', ClusterNode>> {
  const leader = await cluster.leader()
  const [lost] = await cluster.followers() as [ClusterNode]
  await lost.kill()
  const { port } = new URL(lost.url)
  const successor = await cluster.add({ CHANGEWELL_JOIN: leader.proxy.address, CHANGEWELL_PORT: port })
  await waitFor(async () => (await successor.get('/readyz')).status === 200, 'the new voter', 60)
  return { leader, lost, successor }
}

test('counts a frozen voter as failed, and has no number without a majority', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await waitForTolerance(cluster.nodes, 1)
  const leader = await cluster.leader()
  const [follower, frozen] = await cluster.followers() as [ClusterNode, ClusterNode]
  t.strictSame(await metricsAt(follower), ['changewell_voters 3', 'changewell_fault_tolerance 1'])

  frozen.process.child.kill('SIGSTOP')
  t.strictSame(await Promise.all([leader, follower].map(toleranceAt)), [0, 0], 'before the connections time out')
  frozen.process.child.kill('SIGCONT')
  await waitForTolerance(cluster.nodes, 1)

  await Promise.all([frozen.kill(), leader.kill()])
  t.equal(await toleranceAt(follower), null)
  t.strictSame(await metricsAt(follower), ['changewell_voters 3'])
})

test('names the removal of a member whose address another node has taken', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const { leader, lost, successor } = await takeAddress(cluster)
  await waitFor(async () => (await statusAt(t, leader)).faults.length === 1, 'all connections')
  const remove = `changewell member remove ${lost.id}`
  const { nodes, ...status } = await statusAt(t, leader)
  matches(t, status, {
    code: 1,
    faultTolerance: 0,
    faults: [{ problem: containing(`replaced by ${successor.id}, which has the same address`), solution: containing(remove) }],
  })
  t.equal(nodes.find(({ id }) => id === lost.id)?.health, null)
  const piped = await run(t, ['status', '--url', leader.url])
  t.equal(piped.stderr, '\nThe cluster tolerates no further failure: writes stop if a voter fails.\n')

  t.equal((await run(t, [...remove.split(' ').slice(1), '--url', leader.url])).code, 0)
  await waitForTolerance(cluster.up, 1)
})

test('names the removal to a caller without the admin role', async (t) => {
  const policy = { identities: { ops: { admin: true }, ann: { read: ['*'] } }, anonymous: { admin: true } }
  const { config, write } = files(t, { tokens: ['ops', 'ann'], policy })
  const cluster = await Cluster.start(t, 3, {
    CHANGEWELL_AUTH_TOKENS: config.authTokens!, CHANGEWELL_AUTH_POLICY: config.authPolicy!,
  })
  const { leader, lost } = await takeAddress(cluster)
  write('policy', JSON.stringify({ identities: policy.identities }))
  for (const node of cluster.up) await waitFor(async () => (await node.get('/cluster')).status === 401, 'the new policy')
  const status = (): Promise<Status> => statusAt(t, leader, { CHANGEWELL_TOKEN: tokenOf('ann') })
  await waitFor(async () => (await status()).faults.length === 1, 'all connections')
  matches(t, await status(), { code: 1, faultTolerance: null, faults: [{ solution: containing(`member remove ${lost.id}`) }] })
})

test('shows the health of nodes whose client addresses this machine cannot reach', async (t) => {
  const cluster = await Cluster.start(t, 2)
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode]
  await second.kill()
  // The peer port of the node speaks no API for clients.
  await second.start({ CHANGEWELL_ADVERTISE: `${second.proxy.address},${second.proxy.address}` })
  await waitFor(async () => (await first.view()).members.some(({ apiAddress }) => apiAddress === second.proxy.address), 'the address')
  await waitForTolerance(cluster.nodes, 0)
  await second.call('PUT', '/health', { up: false })
  matches(t, await statusAt(t, first), { code: 1, faults: [{ problem: 'Node node-2 reports: an operator drained the node.' }] })
})

test('reports the number through a node of the previous release', { skip: previousBuild.missing }, async (t) => {
  const cluster = new Cluster(t, {}, programIn(previousBuild.folder))
  const old = await cluster.add()
  await Promise.all([1, 2].map(() => cluster.add({ CHANGEWELL_JOIN: old.proxy.address })))
  await cluster.settled()
  const upgraded = cluster.nodes[2]!
  await upgraded.kill()
  t.equal((await statusAt(t, old)).faultTolerance, 0)
  upgraded.program = program()
  await upgraded.start()
  await waitForTolerance([upgraded], 1)
  await t.resolves(waitFor(async () => (await statusAt(t, old)).faultTolerance === 1, 'the number', 60))
})
