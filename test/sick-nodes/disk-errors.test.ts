import { readdirSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { toggleDamage } from '../support/disks/damaged-table.ts'
import { injectFaults, syncCalls, withoutFaults } from '../support/disks/faulty-calls.ts'
import { hangable, hangDisk } from '../support/disks/hung-disk.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

const skip = withoutFaults()
const keys = '/tenants/t/collections/c/keys'

/** The system calls that fail, and the files for which they fail. */
const parts = {
  'the Raft log': { calls: syncCalls, files: /^log\//, query: '' },
  'the database': { calls: 'write', files: /^db\/\d+\.log$/, query: '' },
  'the write queue': { calls: 'fdatasync', files: /^queue$/, query: '?ack=queue' },
}

async function startNode (t: Test): Promise<ClusterNode> {
  const node = (await Cluster.start(t, 1, hangable)).nodes[0]!
  await createCollection(node)
  await node.set('colour', 'blue')
  return node
}

async function failWrite (t: Test, node: ClusterNode, part: keyof typeof parts, code: string): Promise<void> {
  const { calls, files, query } = parts[part]
  const names = readdirSync(node.dataDir, { recursive: true, encoding: 'utf8' }).filter((name) => files.test(name))
  const paths = names.map((name) => join(node.dataDir, name))
  t.teardown(await injectFaults(node.process.child.pid!, [`${calls}:error=${code}`], paths))
  await node.put(`size${query}`, 1)
}

async function endOf ({ process: { child, ended } }: ClusterNode): Promise<number | string | null> {
  await waitFor(() => child.exitCode !== null || child.signalCode !== null, 'the node to exit')
  const { code, signal } = await ended
  return code ?? signal
}

/** Checks that the node outlives several of its own checks for disk errors. */
async function checkRunning (t: Test, node: ClusterNode, reason: RegExp): Promise<void> {
  await waitFor(async () => (await node.get('/readyz')).status === 503, 'the failure')
  const uptime = async (): Promise<number> => (await node.get('/health')).body.uptimeSeconds as number
  const failedAt = await uptime()
  await waitFor(async () => await uptime() > failedAt + 3, 'the node to keep running')
  matches(t, (await node.get('/readyz')).body, { detail: reason })
}

for (const part of ['the Raft log', 'the database', 'the write queue'] as const) {
  t.test(`exits after an I/O error in ${part}, and works after a restart`, { skip }, async (t) => {
    const node = await startNode(t)
    await failWrite(t, node, part, 'EIO')
    t.equal(await endOf(node), 1)
    t.match(node.process.lines.join('\n'), 'disk error, exiting for a restart')
    await node.start()
    matches(t, (await node.get(`${keys}/colour`)).body, { data: 'blue' })
    t.equal((await node.put('colour', 'green')).status, 200)
  })
}

t.test('exits after a failed flush of the database', { skip }, async (t) => {
  const node = (await Cluster.start(t, 1, { CHANGEWELL_FLUSH_LOG_BYTES: '262144' })).nodes[0]!
  await createCollection(node)
  t.teardown(await injectFaults(node.process.child.pid!, ['fsync,fdatasync:error=EIO']))
  await node.put('large', 'x'.repeat(300_000))
  t.equal(await endOf(node), 1)
})

t.test('exits even if the disk hangs after the error', { skip }, async (t) => {
  const node = await startNode(t)
  // An unused connection delays the shutdown until the disk hangs.
  const socket = connect(Number(new URL(node.url).port), '127.0.0.1').on('error', () => {})
  t.teardown(() => { socket.destroy() })
  await failWrite(t, node, 'the Raft log', 'EIO')
  t.teardown(hangDisk(node.process.child.pid!))
  t.equal(await endOf(node), 'SIGKILL')
})

for (const part of ['the Raft log', 'the database'] as const) {
  for (const code of ['ENOSPC', 'EDQUOT']) {
    t.test(`keeps running after ${code} in ${part}`, { skip }, async (t) => {
      const node = await startNode(t)
      await failWrite(t, node, part, code)
      await checkRunning(t, node, /storage failed/)
      matches(t, (await node.get(`${keys}/colour?consistency=local`)).body, { data: 'blue' })
    })
  }
}

t.test('keeps running with a damaged table, which no restart repairs', async (t) => {
  const node = await startNode(t)
  await node.kill('SIGTERM')
  toggleDamage(join(node.dataDir, 'db'), 'entries', 0)
  await node.start()
  await node.put('colour', 'red')
  await checkRunning(t, node, /storage failed.*checksum mismatch/)
})
