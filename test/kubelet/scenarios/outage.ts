import { test } from 'tap'
import { nodeName } from '../harness/layout.ts'
import { kubectl, run, until } from '../support/commands.ts'
import { leaderOf, untilServedBy } from '../support/members.ts'
import { isReady, restartsOf } from '../support/namespace.ts'
import { send } from '../support/send.ts'
import { withRequests } from '../support/traffic.ts'
import { collection, tenant, Web, webUrl } from '../support/web.ts'

const web = await Web.install()
const { store } = web
const nodes = ['changewell-0', 'changewell-1', 'changewell-2']
const greetingPath = `/tenants/${encodeURIComponent(tenant)}/collections/env/keys/GREETING`

test('takes a pod out of the Service while it is cut off from a majority', async (t) => {
  const leader = await leaderOf(store)
  const { status: { podIP } } = await store.get('pod', leader)
  // The kubelet still reaches the pod, because its probes are not forwarded.
  await run('nft', [`add table inet scenario
    add chain inet scenario partition { type filter hook forward priority 0; }
    add rule inet scenario partition ip saddr ${podIP} drop
    add rule inet scenario partition ip daddr ${podIP} drop`])
  await t.resolves(untilServedBy(store, nodes.filter((name) => name !== leader)), 'the pod leaves the Service')
  await t.resolves(store.changewell('put', '--text', collection, 'GREETING', 'welcome'), 'the majority accepts a write')
  await run('nft', ['delete table inet scenario'])
  await t.resolves(untilServedBy(store, nodes), 'the pod returns')
  await web.untilAllGreet('welcome')
})

test('keeps programs running and answers local reads without a majority', async (t) => {
  const { status: { podIP } } = await store.get('pod', 'changewell-0')
  const { failures } = await withRequests(webUrl, async () => {
    await store.kubectl('scale', 'statefulset/changewell', '--replicas=1')
    await store.kubectl('wait', 'pod/changewell-1', 'pod/changewell-2', '--for=delete', '--timeout=2m')
    await until(() => send(`http://${podIP}:9000/readyz`).then(() => false, () => true), 'the survivor to notice the outage')
    const before = await passedProbes('changewell-0')
    await until(async () => await passedProbes('changewell-0') >= before + 2, 'the survivor to pass its probes', 90)
  })
  t.strictSame(failures, [], 'the programs fail no request')
  await untilServedBy(store, ['changewell-0'])
  await t.rejects(store.request('GET', greetingPath), /^503/, 'refuses a linearizable read')
  t.equal((await store.request('GET', `${greetingPath}?consistency=local`)).data, 'welcome')
})

test('starts a new pod and a restarted container during the outage', async (t) => {
  const [first] = await web.pods()
  const { name } = first!.metadata
  const id = first!.status.containerStatuses![0]!.containerID!.replace('containerd://', '')
  await run('ctr', ['--namespace', 'k8s.io', 'tasks', 'kill', id])
  await web.scale(4)
  await until(async () => restartsOf(await web.get('pod', name)) === 1, 'the container to restart')
  await web.settled('deployment/web')
  t.strictSame([...(await web.greetings()).values()], Array(4).fill('welcome'))
  t.strictSame((await store.nodes()).map(isReady), [true], 'the survivor is still ready')
})

test('delivers writes again when the majority returns', async (t) => {
  await store.kubectl('scale', 'statefulset/changewell', '--replicas=3')
  await store.ready()
  await store.changewell('put', '--text', collection, 'GREETING', 'again')
  await t.resolves(web.untilAllGreet('again'))
})

/** Returns how often a pod of the store has passed its readiness probe. */
async function passedProbes (pod: string): Promise<number> {
  const metrics = await kubectl('get', '--raw', `/api/v1/nodes/${nodeName}/proxy/metrics/probes`)
  const { uid } = (await store.get('pod', pod)).metadata
  return Number(new RegExp(`^prober_probe_total.*"${uid}",probe_type="Readiness",result="successful"} (\\d+)$`, 'm').exec(metrics)![1])
}
