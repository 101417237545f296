import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Clients } from '../../support/cluster/clients.ts'
import type { Cluster, ClusterNode } from '../../support/cluster/cluster.ts'
import { hangDisk } from '../../support/disks/hung-disk.ts'
import type { Random } from '../../support/random.ts'
import { smallDisk } from '../../support/disks/small-disk.ts'
import { waitFor } from '../../support/wait-for.ts'

type Load = Pick<Clients, 'waitForWrites'>

/** Injects a fault into a cluster of three nodes under load. Resolves when the fault has ended. */
type Fault = (cluster: Cluster, clients: Load, random: Random, t: Test) => Promise<void>

/** Number of writes that must succeed during a fault if a majority of the nodes still works. */
const writesDuringFault = 20

export const faults: Record<string, Fault> = {
  'leader killed': async (cluster, clients) => {
    await killAndRestart(await cluster.leader(), clients)
  },
  'follower killed': async (cluster, clients, random) => {
    await killAndRestart(random.pick(await cluster.followers()), clients)
  },
  'all nodes killed': async (cluster) => {
    const nodes = cluster.up
    await Promise.all(nodes.map((node) => node.kill()))
    await Promise.all(nodes.map((node) => node.start()))
  },
  'majority killed': async (cluster, _, random) => {
    const nodes = random.shuffled(cluster.up).slice(0, 2)
    await Promise.all(nodes.map((node) => node.kill()))
    await Promise.all(nodes.map((node) => node.start()))
  },
  'leader paused': async (cluster, clients) => {
    const { process: { child } } = await cluster.leader()
    child.kill('SIGSTOP')
    await clients.waitForWrites(writesDuringFault)
    child.kill('SIGCONT')
  },
  'leader isolated': async (cluster, clients) => {
    cluster.isolate(await cluster.leader())
    await clients.waitForWrites(writesDuringFault)
    cluster.healAll()
  },
  'follower isolated': async (cluster, clients, random) => {
    cluster.isolate(random.pick(await cluster.followers()))
    await clients.waitForWrites(writesDuringFault)
    cluster.healAll()
  },
  'node receives nothing': async (cluster, clients, random) => {
    random.pick(cluster.up).proxy.cut('*')
    await clients.waitForWrites(writesDuringFault)
    cluster.healAll()
  },
  'node sends nothing': async (cluster, clients, random) => {
    const sender = random.pick(cluster.up)
    for (const { proxy } of cluster.nodes) proxy.cut(sender.id)
    await clients.waitForWrites(writesDuringFault)
    cluster.healAll()
  },
  'rolling restart': async (cluster, clients) => {
    for (const node of cluster.up) {
      await node.kill('SIGTERM')
      await clients.waitForWrites(writesDuringFault)
      await node.start()
      await waitFor(async () => (await node.get('/readyz')).status === 200, 'the node to become ready', 60)
    }
  },
  'leadership transferred': async (cluster, clients) => {
    for (let n = 0; n < 3; n++) {
      const leader = await cluster.leader()
      await leader.call('PUT', '/cluster/leader', { id: cluster.up.find((node) => node !== leader)!.id })
      await clients.waitForWrites(writesDuringFault)
    }
  },
  'member replaced': async (cluster, clients, random) => {
    const replaced = random.pick(cluster.up)
    await cluster.add({ CHANGEWELL_JOIN: cluster.up[0]!.proxy.address })
    await cluster.settled()
    await removeMember(cluster, replaced)
    await replaced.kill('SIGTERM')
    await clients.waitForWrites(writesDuringFault)
  },
  'disk lost': async (cluster, clients, random) => {
    const lost = random.pick(cluster.up)
    await lost.kill()
    await rm(lost.dataDir, { recursive: true })
    await clients.waitForWrites(writesDuringFault)
    await removeMember(cluster, lost)
    await cluster.add({ CHANGEWELL_JOIN: cluster.up[0]!.proxy.address })
  },
  'disk replaced': async (cluster, clients, random) => {
    const lost = random.pick(cluster.up)
    await lost.kill()
    await rm(lost.dataDir, { recursive: true })
    await clients.waitForWrites(writesDuringFault)
    await lost.start({ CHANGEWELL_JOIN: cluster.up[0]!.proxy.address })
    await cluster.settled()
  },
  'leader disk hangs': async (cluster, clients) => {
    const leader = await cluster.leader()
    const release = hangDisk(leader.process.child.pid!)
    await waitFor(async () => (await cluster.leader(cluster.up.filter((node) => node !== leader))) !== leader, 'another leader', 60)
    await clients.waitForWrites(writesDuringFault)
    release()
    await leader.recover()
  },
  'leader disk full': async (cluster, clients, _, t) => {
    const disk = await smallDisk(t)
    const node = await cluster.add({
      CHANGEWELL_JOIN: cluster.up[0]!.proxy.address, CHANGEWELL_DATA_DIR: join(disk.path, 'data'), ...disk.environment,
    })
    await cluster.settled()
    const others = cluster.up.filter((other) => other !== node)
    await waitFor(async () => (await node.call('PUT', '/cluster/leader', { id: node.id })).status === 200, 'the leadership transfer', 60)
    disk.fill()
    await writeLargeValues(others[0]!, 40)
    await clients.waitForWrites(writesDuringFault)
    disk.free()
    await node.recover()
    await removeMember(cluster, node)
    await node.kill('SIGTERM')
  },
  'follower behind compacted log': async (cluster, clients, random) => {
    const follower = random.pick(await cluster.followers())
    await follower.kill()
    await writeLargeValues(await cluster.leader(), 40)
    await clients.waitForWrites(writesDuringFault)
    await follower.start()
    await follower.recover()
  },
  'two nodes join': async (cluster, clients) => {
    const joined: ClusterNode[] = []
    await writeLargeValues(await cluster.leader(), 40)
    for (let n = 0; n < 2; n++) {
      joined.push(await cluster.add({ CHANGEWELL_JOIN: cluster.up[0]!.proxy.address }))
      await cluster.settled()
      await clients.waitForWrites(writesDuringFault)
    }
    for (const node of joined) {
      await removeMember(cluster, node)
      await node.kill('SIGTERM')
    }
  },
}

/** Writes more data than the nodes keep in their Raft logs. */
async function writeLargeValues (node: ClusterNode, count: number): Promise<void> {
  const data = 'x'.repeat(20_000)
  for (let n = 0; n < count; n++) {
    await waitFor(async () => {
      const response = await node.put(`filler-${n % 5}`, data).catch(() => null)
      return response !== null && response.status < 300
    }, 'a large write', 60)
  }
}

async function killAndRestart (node: ClusterNode, clients: Load): Promise<void> {
  await node.kill()
  await clients.waitForWrites(writesDuringFault)
  await node.start()
}

/** Removes a member through another node. Retries until the removal succeeds. */
async function removeMember (cluster: Cluster, member: ClusterNode): Promise<void> {
  await waitFor(async () => {
    const node = cluster.up.find((other) => other !== member)!
    const response = await node.call('DELETE', `/cluster/members/${member.id}`).catch(() => null)
    return response !== null && [204, 404, 410].includes(response.status)
  }, 'the removal of a member', 60)
}
