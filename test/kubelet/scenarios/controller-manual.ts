/* Runs the commands of docs/start/deployment.md, in the order of the page. */
import { test } from 'tap'
import { until } from '../support/commands.ts'
import { App, installStore, livesOf, Team } from '../support/controller.ts'
import { Namespace } from '../support/namespace.ts'
import { Page } from '../support/page.ts'
import { withRequests } from '../support/traffic.ts'

const page = new Page('docs/start/deployment.md')
const store = await installStore()
process.env.CHANGEWELL_URL = store.url
await page.shell(`export CHANGEWELL_TOKEN=${store.token}`)

await Namespace.create('shop')
const shop = new Team(store, 'shop', 'acme/production')
const checkout = new App(shop, 'checkout', { replicas: 3 })
// An import must not turn these texts into other values.
const data = { GREETING: 'hello', TIME_ZONE: 'UTC', RATE: '1.10', DEBUG: 'true', EMPTY: '', LIMITS: '{ "a": 1 }\n' }
const [service, deployment] = checkout.manifests().workload as any[]
deployment.spec.template.spec.containers[0].command = ['sh', '-c', `case $TIME_ZONE in
  UTC | Europe/Berlin) exec sh /service.sh ;;
  *) echo "unknown time zone $TIME_ZONE" >/dev/termination-log; exit 1 ;;
esac`]
await shop.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'checkout' }, data }, service, deployment)
await shop.settled(checkout.workload)
const firstPods = livesOf(checkout.pods)

const generation = async (): Promise<number> => (await shop.get(checkout.workload)).metadata.generation

test('brings an existing ConfigMap in without a restart, and catches the mistake in one extra pod', async (t) => {
  await page.run('Catch a mistake 1')
  await t.rejects(page.run('Catch a mistake 2'), /has exited with 4:.*unknown time zone Europe\/Berln/s)
  t.equal(await generation(), 1, 'the Deployment stays')
  await checkout.untilClean()
  t.equal(checkout.extraPodsEver.length, 1)
  t.strictSame((await checkout.configMap()).data, data)
  t.strictSame(livesOf(checkout.podsEver), firstPods, 'the pods stay')
})

test('rejects a change of a key that the manifest still declares', async (t) => {
  const { status, output } = await checkout.rollOut('GREETING', 'welcome')
  t.equal(status, 4)
  t.match(output, /kubectl-client-side-apply/)
  t.match(await shop.warnings('checkout'), /kubectl-client-side-apply/, 'an event names the tool')
  await checkout.untilClean()
  t.strictSame((await checkout.configMap()).data, data)
})

test('keeps the keys and the pods when the manifest loses its data', async (t) => {
  await page.run('Remove the data from the manifest 1')
  t.strictSame((await checkout.configMap()).data, data)
  await checkout.untilReported()
  t.equal(await generation(), 1, 'the Deployment stays')
  t.strictSame(livesOf(checkout.podsEver), firstPods, 'the pods stay')
})

test('tries a write to the protected tenant, and delivers it', async (t) => {
  const { length } = checkout.extraPodsEver
  const shorten = (block: string): string => block.replace('5%:30s', '5%:3s')
  const { failures } = await withRequests(checkout.url, () => page.run('Try every change 1', shorten))
  t.strictSame(failures, [], 'no request fails')
  t.equal(checkout.extraPodsEver.length, length + 1)
  t.strictSame((await checkout.configMap()).data, { ...data, TIME_ZONE: 'Europe/Berlin' })
  t.equal(checkout.pods.length, 3)
  for (const { metadata } of checkout.pods) {
    t.equal(await shop.kubectl('exec', metadata.name, '--', 'sh', '-c', 'echo $TIME_ZONE'), 'Europe/Berlin')
  }
})

test('writes a sealed value only to the Secret', async (t) => {
  await page.run('Sealed values 1')
  t.equal(atob((await shop.get('secret', 'checkout')).data.DB_PASSWORD), 'hunter2')
  t.strictSame((await checkout.configMap()).data, { ...data, TIME_ZONE: 'Europe/Berlin' })
})

test('leaves the values and the pods when the controller is removed', async (t) => {
  const before = livesOf(checkout.podsEver)
  await page.run('Remove the controller 1')
  await until(async () => (await shop.pods('app.kubernetes.io/name=changewell-controller')).length === 0, 'the controller to end')
  await t.resolves(checkout.untilClean(), 'no extra pod or copy stays')
  t.strictSame((await checkout.configMap()).data, { ...data, TIME_ZONE: 'Europe/Berlin' })
  t.strictSame(livesOf(checkout.podsEver), before)
})

test('has run each block of commands', async (t) => {
  t.strictSame(page.unused, ['Protect a Deployment 1'], 'only the diagram is left')
})
