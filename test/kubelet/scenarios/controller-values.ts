/* Good and bad values for Deployments that can have an extra pod. */
import tap, { test } from 'tap'
import { matches } from '../../support/matches.ts'
import { until } from '../support/commands.ts'
import {
  assertArrives, assertCaught, command, exitCodes, installStore, livesOf, reasons, shortTimeout, Team,
} from '../support/controller.ts'
import { withRequests } from '../support/traffic.ts'

const store = await installStore()
const shop = await Team.install(store, 'shop')
const sources = ['envFrom', 'keys', 'files'] as const
const sizes = [1, 3]
tap.jobs = 8

test('has only BusyBox in the image of the workloads', async (t) => {
  const { workload } = await shop.deploy('plain')
  const programs = await shop.kubectl('exec', workload, '--', 'find', '/', '-xdev', '-type', 'f', '-size', '+100k')
  t.equal(programs, '/bin/busybox')
  await t.rejects(shop.kubectl('exec', workload, '--', 'node', '--version'), /executable file not found/)
})

test('gives a bad default of three Deployments to one extra pod', async (t) => {
  const defaults = `${shop.tenant}/inherited/env`
  await store.changewell('collections', 'create', defaults, '--parents')
  await store.changewell('put', defaults, 'FAULT', '--text', 'none')
  await store.changewell('collections', 'share', defaults)
  const apps = await Promise.all(sources.map((source, index) => (
    shop.deploy(`heir-${index}`, { source, replicas: index + 1, parent: 'inherited', values: { GREETING: 'hello' } }))))
  const before = livesOf(apps.flatMap((app) => app.podsEver))

  const result = await command(store, ['put', defaults, 'FAULT', '--text', 'crash', '--stages', '5%:3s', '--wait', '2m'])
  t.comment(result.output)
  matches(t, result, { status: exitCodes.takenBack, output: reasons.crash })
  for (const app of apps) await app.untilClean()
  t.equal(apps.flatMap((app) => app.extraPodsEver).length, 1, 'one extra pod has started')
  t.strictSame(livesOf(apps.flatMap((app) => app.podsEver)), before, 'the other pods stay')
  for (const app of apps) t.strictSame((await app.configMap()).data, { GREETING: 'hello', FAULT: 'none' })

  const good = await command(store, ['put', defaults, 'FAULT', '--text', 'harmless', '--stages', '5%:3s', '--wait', '2m'])
  t.comment(good.output)
  t.equal(good.status, exitCodes.applied, 'a good default follows')
  for (const app of apps) t.equal((await app.configMap()).data.FAULT, 'harmless')
})

test('delivers a good default although one of its Deployments is broken', async (t) => {
  const defaults = `${shop.tenant}/mixed/env`
  await store.changewell('collections', 'create', defaults, '--parents')
  await store.changewell('collections', 'share', defaults)
  const [well, broken] = await Promise.all([shop.deploy('well', { parent: 'mixed' }), shop.deploy('broken', { parent: 'mixed' })])
  await store.changewell('put', broken.collection, 'FAULT', '--text', 'crash')
  await until(async () => reasons.crash.test(await shop.warnings('broken')), 'the new pod to fail')

  const { status, output } = await command(store, ['put', defaults, 'LOG', '--text', 'info', '--stages', '5%:3s', '--wait', '2m'])
  t.comment(output)
  t.equal(status, exitCodes.applied)
  t.equal((await well.configMap()).data.LOG, 'info')
  t.strictSame([well, broken].map((app) => app.extraPodsEver.length), [1, 0])
})

// Each source meets each size.
for (const [index, fault] of (['hang', 'unready', 'crash', 'leak'] as const).entries()) {
  for (const replicas of sizes) {
    const source = sources[(index + replicas) % sources.length]!
    test(`gives a bad value only to the extra pod: ${fault}, ${source}, replicas ${replicas}`, async (t) => {
      const app = await shop.deploy(`${fault}-${replicas}`, { source, replicas, annotations: index < 2 ? shortTimeout : {} })
      const before = livesOf(app.pods)
      const { failures } = await withRequests(app.url, () => assertCaught(t, app, fault))
      t.strictSame(failures, [], 'no request fails')
      t.strictSame(livesOf(app.pods), before, 'the pods stay')
      t.equal(app.extraPodsEver.length, 1, 'one extra pod has started')
      matches(t, await shop.warnings(app.name), reasons[fault], 'an event has the reason')
      const lines = (await shop.log()).split('\n').filter((line) => line.includes(app.name))
      matches(t, lines.join('\n'), reasons[fault], 'the log has the reason')
    })
  }
}

for (const source of sources) {
  for (const replicas of sizes) {
    test(`delivers a good value without a failed request: ${source}, replicas ${replicas}`, async (t) => {
      const app = await shop.deploy(`good-${source.toLowerCase()}-${replicas}`, { source, replicas })
      const { failures } = await withRequests(app.url, () => assertArrives(t, app))
      t.strictSame(failures, [], 'no request fails')
      t.equal(app.extraPodsEver.length, 1, 'one extra pod has started')
      t.equal(await shop.warnings(app.name), '', 'no event warns')
    })
  }
}
