/* Rollouts and `--wait` continue while the nodes give up the instances that they judge. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { openReplica, type Replica } from '../../clients/node/src/index.ts'
import type { Consumer } from '../../model/consumer.ts'
import { start, type Installation } from '../app/command.ts'
import { previousBuild } from '../prepare/releases.ts'
import { startBalancer } from '../support/cluster/balancer.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

/** Longer than three missed reports. */
const faultMs = 40_000

const valueOf = (replica: Replica) => replica.collection('env').get('MODE')

const faults: Record<string, (cluster: Cluster, sick: ClusterNode) => unknown> = {
  'no majority': (cluster) => cluster.nodes.forEach((node) => cluster.isolate(node)),
  'a cut-off leader': (cluster, sick) => cluster.isolate(sick),
  'a drained node': (_, sick) => sick.call('PUT', '/health', { up: false }),
}

const { folder, missing } = previousBuild
const previous: Installation = { program: [process.execPath, join(folder, 'dist/app/main.js')], cwd: folder }
const waiting = ['--wait', '30s', '--bake', '20s', '--revert-on-failure']
const optionsByUse = { wait: waiting, previous: waiting, trial: ['--stages', '50%:20s', '--wait', '30s'] }

/** @param isHarmful returns true once the new value makes an instance unready */
async function openService (t: Test, node: ClusterNode, tenant: string, url: string, isHarmful?: () => boolean) {
  const place = { tenant, collection: 'env' }
  const changes = [{ type: 'tenant-create', tenant }, { type: 'collection-create', ...place }, { ...place, key: 'MODE', data: 'old' }]
  await node.write('POST', '/imports', { changes })
  const replicas: Replica[] = await Promise.all(['a', 'b'].map((instance, at) => {
    const probe = isHarmful && { ready: () => !isHarmful() || valueOf(replicas[at]!) === 'old' }
    return openReplica({ url, tenant, inherit: true, logProblems: false, consumer: { name: 'web', instance, ...probe } })
  }))
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  await waitFor(async () => ((await node.get(`/tenants/${tenant}/consumers`)).body.consumers as []).length > 1, 'reports')
  return replicas
}

t.jobs = 3

for (const [name, startFault] of Object.entries(faults)) {
  void t.test(`completes good changes through ${name}`, { skip: missing }, async (t) => {
    const cluster = await Cluster.start(t, 3)
    const [sick, others] = [await cluster.leader(), await cluster.followers()]
    const targets = [sick]
    const urlsByPath = { pinned: await startBalancer(t, [sick]), balanced: await startBalancer(t, targets) }
    const services = await Promise.all(Object.entries(urlsByPath).flatMap(([path, url]) => (
      Object.entries(optionsByUse).map(async ([use, options]) => {
        const tenant = `${path}-${use}`
        return { tenant, use, options, replicas: await openService(t, sick, tenant, url) }
      }))))
    targets.push(...others)
    const settings = { CHANGEWELL_URL: targets.map(({ url }) => url).join() }
    const outputs: Array<{ stderr: string }> = []
    const commands = services.map(async ({ tenant, use, options, replicas }) => {
      const args = ['put', `${tenant}/env`, 'MODE', '--text', 'new', ...options]
      const { output, ended } = start(t, args, settings, use === 'previous' ? previous : undefined)
      outputs.push(output)
      const { code, stderr } = await ended
      t.strictSame([code, replicas.map(valueOf)], [0, ['new', 'new']], tenant, { stderr })
    })
    await waitFor(() => services.every(({ replicas }) => replicas.map(valueOf).includes('new')), 'the first instances', 60)
    // The fault is longer than --wait, so it must start after the confirmation.
    await waitFor(() => outputs.every(({ stderr }) => /Watching the|Waiting for the end/.test(stderr)), 'the commands', 60)

    await startFault(cluster, sick)
    await sleep(faultMs)
    // With a majority, a command must not depend on the return of its node.
    if (name !== 'no majority') await Promise.all(commands)
    cluster.healAll()
    await sick.call('PUT', '/health', { up: true })
    await Promise.all(commands)
  })
}

for (const [name, startFault] of Object.entries(faults)) {
  void t.test(`takes back changes that start to fail with ${name}`, async (t) => {
    const cluster = await Cluster.start(t, 3)
    const sick = await cluster.leader()
    const url = await startBalancer(t, [sick])
    const uses = ['wait', 'trial'] as const
    let isHarmful = false
    const services = await Promise.all(uses.map((use) => openService(t, sick, use, url, () => isHarmful)))
    const settings = { CHANGEWELL_URL: cluster.nodes.map(({ url }) => url).join() }
    const commands = uses.map((use) => (
      start(t, ['put', `${use}/env`, 'MODE', '--text', 'new', ...optionsByUse[use]], settings).ended))
    await waitFor(() => services.every((replicas) => replicas.map(valueOf).includes('new')), 'the first instances', 60)
    await waitFor(async () => {
      const consumers = (await sick.get('/consumers')).body.consumers as Consumer[]
      const [stage] = (await sick.get('/proposals/1')).body.stages as Array<{ state: string }>
      return stage!.state === 'baking' && consumers.every(({ lag }) => lag === 0)
    }, 'the confirmations')

    await startFault(cluster, sick)
    isHarmful = true
    await sleep(faultMs)
    cluster.healAll()
    await sick.call('PUT', '/health', { up: true })
    for (const { code, stderr } of await Promise.all(commands)) {
      t.not(code, 0)
      t.match(stderr, /not ready/)
    }
    await waitFor(() => services.flat().every((replica) => valueOf(replica) === 'old'), 'the old values', 60)
  })
}
