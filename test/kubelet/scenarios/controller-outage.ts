/* Nodes of a cluster of three are killed, and the whole cluster is down. */
import { test } from 'tap'
import { until } from '../support/commands.ts'
import {
  assertArrives, assertCaught, assertUndone, installStore, livesOf, shortTimeout, signal, Team,
} from '../support/controller.ts'
import { leaderOf } from '../support/members.ts'
import { restartsOf } from '../support/namespace.ts'
import { withRequests } from '../support/traffic.ts'

const store = await installStore(3)
const shop = await Team.install(store, 'shop')
const [good, bad, bystander, noCanary] = await Promise.all([
  shop.deploy('good', { replicas: 2 }),
  shop.deploy('bad', { replicas: 2, annotations: shortTimeout }),
  shop.deploy('bystander', { source: 'files' }),
  shop.deploy('no-canary', { annotations: { ...shortTimeout, 'changewell.io/canary': 'false' } }),
])

/** Kills a node for the first time, and waits until it is back. */
async function killNode (name: string): Promise<void> {
  await signal(await store.get('pod', name), 'SIGKILL')
  await until(async () => restartsOf(await store.get('pod', name)) === 1, `${name} to restart`)
  await store.ready()
}

test('has the same results if the nodes are killed during the trials, the leader first', async (t) => {
  const before = livesOf(bystander.podsEver)
  const kill = async (): Promise<void> => {
    await Promise.all([good.untilBaking(), bad.untilExtraPod()])
    const leader = await leaderOf(store)
    // The controller can be connected to any node.
    for (const name of new Set([leader, 'changewell-0', 'changewell-1', 'changewell-2'])) await killNode(name)
  }
  const killed = kill()
  const during = (): Promise<void> => killed
  const { failures } = await withRequests(good.url, () => Promise.all([
    assertArrives(t, good, { stageSeconds: 20, during }),
    assertCaught(t, bad, 'unready', { during }),
  ]))
  t.strictSame(failures, [], 'no request fails')
  t.strictSame([good, bad].map((app) => app.extraPodsEver.length), [1, 1], 'the extra pods stay through the kills')
  t.strictSame(livesOf(bystander.podsEver), before, 'another workload stays')
  t.equal(restartsOf(shop.controller), 0, 'the controller keeps running')
})

test('keeps the ConfigMap and starts new pods while the cluster is down', async (t) => {
  const [configMap, before] = [await bystander.configMap(), livesOf(bystander.pods)]
  await store.kubectl('scale', 'statefulset/changewell', '--replicas=0')
  await store.kubectl('delete', 'pods', '--all', '--now')
  // The new controller has never seen the values.
  await shop.killController()
  await t.resolves(until(async () => /changewell\.config\.svc|ECONNREFUSED/.test(await shop.log()), 'the log to name the outage'))
  await shop.kubectl('scale', bystander.workload, '--replicas=3')
  await shop.settled(bystander.workload)
  t.strictSame(await bystander.greetings(), ['hello', 'hello', 'hello'])
  t.strictSame(await bystander.configMap(), configMap, 'the ConfigMap stays')
  t.strictSame(livesOf(bystander.pods).filter((life) => before.includes(life)), before, 'the first pod stays')
})

test('restarts no pod when the cluster returns', async (t) => {
  const before = livesOf(bystander.podsEver)
  await store.kubectl('scale', 'statefulset/changewell', '--replicas=3')
  await store.ready()
  for (const app of [bystander, noCanary]) await app.untilReported()
  t.strictSame(livesOf(bystander.podsEver), before)
})

test('has the same results if the leader is killed during the rolling updates', async (t) => {
  const kill = async (): Promise<void> => {
    await noCanary.untilUpdating()
    await killNode(await leaderOf(store))
  }
  const during = async (): Promise<void> => {
    await bystander.untilUpdating()
    await assertUndone(t, noCanary, 'unready', async () => {
      const [result] = await Promise.all([noCanary.rollOut('FAULT', 'unready'), kill()])
      return result
    })
  }
  await assertArrives(t, bystander, { during })
})
