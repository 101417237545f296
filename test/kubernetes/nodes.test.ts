import { test } from 'tap'
import { KubeApiserver, withoutKubeApiserver } from './kube-apiserver.ts'
import { Namespace } from './namespace.ts'
import { convertToNewCluster } from '../support/convert-to-new-cluster.ts'
import { Load } from './suite/load.ts'
import { ThreeNodes } from './suite/three-nodes.ts'
import { waitFor } from './suite/wait-for.ts'

const outageMs = 20_000

// The pods of these nodes have loopback addresses. test/kubelet covers restarts and lost volumes with real pods.
test('nodes with a real kube-apiserver', { skip: withoutKubeApiserver }, async (t) => {
  const server = await KubeApiserver.open(t)

  await t.test('reports missing permissions in /readyz and joins when they are added', async (t) => {
    const cluster = await ThreeNodes.make(t, server)
    const { namespace, pods: [pod] } = cluster
    await namespace.setRules([])
    await pod.start(cluster.nextAddress())
    const reason = /its own address yet: .*Add this rule .* resources: \["pods"\], verbs: \["list"\]/
    await t.resolves(waitFor(async () => reason.test((await pod.call('GET', '/readyz')).body.detail)))
    await namespace.forbid('nothing', '')
    await waitFor(() => pod.isReady())
    await pod.stop()
  })

  await t.test('removes members without a pod if CHANGEWELL_REMOVE_GONE_SECONDS is set', async (t) => {
    const cluster = await ThreeNodes.make(t, server, { settings: { CHANGEWELL_REMOVE_GONE_SECONDS: '1' } })
    const [first, second, third] = cluster.pods
    await cluster.start()
    await cluster.assertOneCluster()
    const members = async () => (await first.view()).members.map(({ id }) => id).sort()
    await third.delete()
    third.loseVolume()
    await third.start(cluster.nextAddress())
    await cluster.assertOneCluster()
    const ids = async () => (await Promise.all(cluster.pods.map((pod) => pod.view()))).map(({ id }) => id).sort()
    await waitFor(async () => (await members()).join() === (await ids()).join(), 'the removal of the old member')
    // Simulates a scale-down of the StatefulSet.
    await third.delete()
    await waitFor(async () => (await members()).length === 2, 'the removal of the member without a pod')
    const isRemoval = (line: string): boolean => line.includes('removed member, its pod no longer exists')
    t.ok([first, second].some(({ lines }) => lines.some(isRemoval)))
    await first.write('after the scale-down')
  })

  await t.test('creates no second cluster when the creator lost its volume', async (t) => {
    const cluster = await ThreeNodes.make(t, server)
    const [creator, ...others] = cluster.pods
    await creator.start(cluster.nextAddress())
    await waitFor(() => creator.isReady(), 'the first node to create the cluster')
    await Promise.all(others.map((pod) => pod.start(cluster.nextAddress())))
    const clusterId = await cluster.assertOneCluster()
    for (const pod of cluster.pods) await pod.delete()
    creator.loseVolume()
    await creator.start(cluster.nextAddress())
    await waitFor(async () => creator.lines.some((line) => line.includes('join')), 'the log line about joining')
    t.notOk(await creator.isReady())
    t.equal((await creator.view()).clusterId, null)
    t.equal((await cluster.namespace.leaseOf('changewell')).spec.holderIdentity, clusterId)
    await Promise.all(others.map((pod) => pod.start(cluster.nextAddress())))
    t.equal(await cluster.assertOneCluster(), clusterId)
  })

  await t.test('new nodes join the recovered cluster if the Lease has the id of this cluster', async (t) => {
    const cluster = await ThreeNodes.make(t, server)
    const [first, second, survivor] = cluster.pods
    await cluster.start()
    await cluster.assertOneCluster()
    for (const pod of cluster.pods) await pod.delete()
    for (const lost of [first, second]) lost.loseVolume()
    const { clusterId } = await convertToNewCluster(survivor.volume)
    await cluster.namespace.setLeaseHolder('changewell', clusterId)
    await cluster.start()
    t.equal(await cluster.assertOneCluster(), clusterId)
  })

  await t.test('serves writes without the API server', async (t) => {
    const cluster = await ThreeNodes.make(t, server)
    await cluster.start()
    const clusterId = await cluster.assertOneCluster()
    // Restarts a follower, because killing the leader leaves writes with an unknown outcome.
    const { leader } = await cluster.pods[0].view()
    const ids = await Promise.all(cluster.pods.map(async (pod) => (await pod.view()).id))
    const third = cluster.pods[ids.findIndex((id) => id !== leader)]!
    const others = cluster.pods.filter((pod) => pod !== third)
    const load = new Load(t, others)
    await server.kill()
    const killed = performance.now()
    // Restarts the container, which the kubelet can do without the API server.
    await third.stop('SIGKILL')
    await third.run()
    await waitFor(() => third.isReady(), 'the restarted node').catch((error: Error) => {
      throw new Error(`${error.message}:\n${third.lines.slice(-20).join('\n')}`)
    })
    await waitFor(async () => performance.now() - killed > outageMs)
    const during = load.written.length
    await waitFor(async () => load.written.length > during, 'one more write during the outage')
    await server.start()
    // Discovery must find a recreated pod with a new address after the outage.
    await third.delete()
    await third.start(cluster.nextAddress())
    t.equal(await cluster.assertOneCluster(), clusterId)
    await load.stop()
    t.strictSame(load.failed, [], `no failure in ${load.written.length} writes`)
    for (const pod of cluster.pods) await load.assertStoredBy(pod, t)
  })

  await t.test('keeps two clusters separate even if the selector of each cluster matches the pods of both', async (t) => {
    const namespace = await Namespace.create(t, server)
    const blue = await ThreeNodes.make(t, server, { namespace, lease: 'blue' })
    const green = await ThreeNodes.make(t, server, { namespace, lease: 'green' })
    await Promise.all([blue.start(), green.start()])
    t.not(await blue.assertOneCluster(), await green.assertOneCluster())
    for (const { pods: [pod] } of [blue, green]) t.equal((await pod.view()).members.length, 3)
    // The clusters must stay separate after pods are recreated.
    await Promise.all([blue, green].map(async ({ pods: [pod] }) => pod.delete()))
    for (const cluster of [blue, green]) await cluster.pods[0].start(cluster.nextAddress())
    t.not(await blue.assertOneCluster(), await green.assertOneCluster())
    for (const { pods: [, pod] } of [blue, green]) t.equal((await pod.view()).members.length, 3)
  })
})
