/*
 * Makes every kind of write while nodes are killed. The Raft log proves each kind, and is the reference for the
 * backups.
 */
import { once } from 'node:events'
import t from 'tap'
import { readBackup } from '../../../formats/backup/read.ts'
import { restoreBackup } from '../../../storage/backup/restore.ts'
import { Database } from '../../../storage/database/database.ts'
import { bearer } from '../../auth/files.ts'
import { comparableRows, convert, same } from '../../support/backup/comparison.ts'
import type { ClusterNode } from '../../support/cluster/cluster.ts'
import { applyAll, streamed } from '../../support/database/filled-database.ts'
import { Random } from '../../support/random.ts'
import { seed } from '../../support/seed.ts'
import { MemoryRows, MemoryStore } from '../../support/store/memory-store.ts'
import { waitFor } from '../../support/wait-for.ts'
import { requiredKinds } from './kinds.ts'
import { replayLog } from './replay-log.ts'
import { rollouts } from './rollouts.ts'
import { logBytes, Site } from './site.ts'
import { Team, type Scenario } from './team.ts'
import { writes } from './writes.ts'

/** Open proposals and ended tokens expire within this time. */
const laterMs = 31 * 86_400_000
const laterClock = `const { now } = Date; Date.now = () => now() + ${laterMs}`

const site = await Site.start(t)
const { cluster, witness } = site
const [, sender, receiver] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
let teams = 0

/** Runs scenarios up to their fault. Returns a function that runs the rest. */
async function begin (scenarios: Record<string, Scenario>): Promise<() => Promise<unknown>> {
  const begun = await Promise.all(Object.entries(scenarios).map(async ([name, scenario]) => {
    const team = new Team(site, `${name.toLowerCase()}-${++teams}`)
    await team.create()
    const steps = scenario(team)
    await steps.next()
    return steps
  }))
  return () => Promise.all(begun.map((steps) => steps.next()))
}

let endWrites = async (): Promise<unknown> => null

/** Ends the scenarios that began before the last fault, and begins them again. */
async function writeAllKinds (): Promise<void> {
  [, endWrites] = await Promise.all([endWrites(), begin(writes)])
}

async function transferLeadership ({ id }: ClusterNode): Promise<void> {
  await waitFor(async () => (await witness.call('PUT', '/cluster/leader', { id })).status === 200, 'the leadership transfer', 60)
}

async function awaitReadiness (node: ClusterNode): Promise<void> {
  await waitFor(async () => (await node.get('/readyz')).status === 200, `${node.name} to be ready`, 120)
}

function hasEnded ({ expiresAt }: { expiresAt: string | null }): boolean {
  return expiresAt !== null && Date.parse(expiresAt) < Date.now()
}

function hasInstalledSnapshot ({ process }: ClusterNode): boolean {
  return process.lines.some((line) => line.includes('snapshot installed'))
}

/** Downloads the backups again if the leader has added an entry in the meantime. */
async function backUpAllNodes (): Promise<{ index: number, backups: Buffer[] }> {
  const indexes = (): Promise<number[]> => (
    Promise.all(cluster.nodes.map(async (node) => (await node.view()).checksum.index)))
  let index = 0
  let backups: Buffer[] = []
  await waitFor(async () => {
    const before = await indexes()
    const responses = await Promise.all(cluster.nodes.map(({ url }) => fetch(`${url}/backup`, { headers: bearer('ann') })))
    backups = await Promise.all(responses.map(async (response) => Buffer.from(await response.arrayBuffer())))
    index = before[0]!
    return responses.every(({ ok }) => ok) && [...before, ...await indexes()].every((each) => each === index)
  }, 'backups of the same entry', 120)
  return { index, backups }
}

/** A database counts its usage when it opens. The original can have outcomes that only `forget` removes. */
async function rowsAfterStart (rows: MemoryRows): Promise<string[]> {
  const database = await Database.open(new MemoryStore(rows))
  await applyAll(database, [{ kind: 'forget', timestamp: 1 }])
  return await comparableRows(database.store)
}

const [endRollouts] = await Promise.all([begin(rollouts), writeAllKinds()])

await t.test('a node catches up from a snapshot', async (t) => {
  await transferLeadership(sender)
  await receiver.kill()
  await writeAllKinds()
  const filler = 'x'.repeat(logBytes / 4)
  for (let n = 0; n < 12; n++) await site.send('POST', '/changes', { data: filler })
  await transferLeadership(sender)
  await receiver.start()
  await waitFor(() => hasInstalledSnapshot(receiver), 'the snapshot', 120)
  await awaitReadiness(receiver)
  await t.resolves(cluster.checksum(), 'the checksums are equal')
})

await t.test('the leader is killed during writes, and catches up from the log', async (t) => {
  await transferLeadership(sender)
  const written = writeAllKinds()
  for (let left = 20 + new Random(seed).below(40); left > 0; left--) await once(site, 'request')
  await sender.kill()
  await written
  await sender.start()
  await awaitReadiness(sender)
  t.notOk(hasInstalledSnapshot(sender))
  await t.resolves(cluster.checksum(), 'the checksums are equal')
})

await t.test('the node with the snapshot leads the rollouts to their end', async (t) => {
  await transferLeadership(receiver)
  await Promise.all([endRollouts(), writeAllKinds()])
  await t.resolves(cluster.checksum(), 'the checksums are equal')
})

await t.test('all nodes are killed, and apply their logs again a month later', async (t) => {
  await Promise.all(site.replicas.map((replica) => replica.close()))
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  const environment = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(laterClock)}` }
  await Promise.all(cluster.nodes.map((node) => node.start(environment)))
  await waitFor(async () => {
    const { proposals } = await site.send('GET', '/proposals')
    const { tokens } = await site.send('GET', '/tokens')
    return !proposals.some(({ state }: { state: string }) => state === 'open') && !tokens.some(hasEnded)
  }, 'the proposals and tokens to expire', 120)
  // The backups get open proposals.
  await begin({ proposals: writes.closedProposals })
  await t.resolves(cluster.checksum(), 'the checksums are equal')
})

await t.test('the log has every kind of write, and the backup of each node restores its result', async (t) => {
  const { index, backups } = await backUpAllNodes()
  await t.resolves(cluster.checksum(), 'the checksums are equal')
  await Promise.all(cluster.nodes.map((node) => node.kill()))

  const original = new MemoryRows()
  const kinds = await replayLog(witness.dataDir, index, new MemoryStore(original))
  t.strictSame(requiredKinds.filter((kind) => !kinds.has(kind)), [], 'no kind is missing')

  const now = Date.now() + laterMs
  for (const [at, backup] of backups.entries()) {
    const restored = new MemoryRows()
    const { clusterId } = await restoreBackup(new MemoryStore(restored), readBackup(streamed([backup])), { now })
    const expected = original.copy()
    await convert(new MemoryStore(expected), clusterId, now)
    const rows = [await rowsAfterStart(restored), await rowsAfterStart(expected)] as const
    t.doesNotThrow(() => same(...rows), `the backup of ${cluster.nodes[at]!.name}`)
  }
})
