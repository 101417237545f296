import { test } from 'tap'
import { shareSignals } from '../../../model/requests.ts'
import type { Host } from '../evidence/host.ts'
import { production, Site, staging } from '../evidence/site.ts'
import { Workload, type WorkloadStyle } from '../weather/workload.ts'
import { countAlarms, failsWithChange, figuresOf, siteWith } from './site.ts'
import { quiet, Traffic } from './traffic.ts'

test('aborts after a second alarm on another instance, and stores the figures', async (t) => {
  for (const signal of shareSignals) {
    const { site, web } = await siteWith(4, { effect: ({ hasChange }) => ({ [signal]: hasChange ? 0.3 : 0 }) })
    t.strictSame([await site.run(), countAlarms(site), web.exposed.size, web.togetherMax], ['aborted', 1, 2, 1])
    const { name, alarm, with: own, without } = figuresOf(site)![0]!
    t.strictSame([name, alarm], ['web', signal])
    t.match(site.story, `aborted (web in acme/production: with the change, ${own[signal]} of ${own.total} requests `)
    t.match(site.story, `. Without it, ${without[signal]} of ${without.total} `)
  }
})

test('completes a good change, and stores how many requests have tried it', async (t) => {
  const { site } = await siteWith(4, { usual: { failed: 0.03 } })
  new Traffic(site.program('night', 2), { ...quiet, rate: 0 }) // eslint-disable-line no-new
  site.program('worker', 2)
  await site.pass(10)
  t.strictSame([await site.run(), countAlarms(site)], ['completed', 0])
  t.strictSame(figuresOf(site)!.map(({ name, with: own }) => [name, own.total > 500]), [['web', true], ['night', false]])
})

test('counts some requests even in a stage of a second', async (t) => {
  const { site, web } = await siteWith(4, { effect: failsWithChange }, 1)
  t.strictSame([await site.run(), web.togetherMax], ['aborted', 1])
})

test('ignores an expected effect, but no other one', async (t) => {
  for (const [failed, result] of [[0, 'completed'], [0.3, 'aborted']] as const) {
    const { site } = await siteWith(4, { effect: ({ hasChange }) => hasChange ? { refused: 0.4, failed } : {} })
    await site.start(['refused'])
    t.equal(await site.end(), result)
  }
})

test('raises no alarm while all instances fail together', async (t) => {
  const { site, traffic } = await siteWith(4)
  await site.start()
  await site.pass(40)
  traffic.style.effect = () => ({ failed: 1 })
  await site.pass(10)
  traffic.style.effect = quiet.effect
  t.strictSame([await site.end(), countAlarms(site)], ['completed', 0])
})

test('completes although the machine of the canary breaks, and leaves other programs alone', async (t) => {
  for (const afterSeconds of [30, 300]) {
    const { site, web, traffic } = await siteWith(4, {}, 400)
    const api = site.program('api', 4)
    await site.pass(20)
    await site.start()
    await site.until(() => web.canary && api.canary)
    const [broken, other] = [web.canary, api.canary!]
    await site.pass(afterSeconds)
    traffic.style.effect = (host) => ({ failed: host === broken ? 0.5 : 0 })
    await site.until(() => site.story.includes('resumed'))
    t.ok(other.hasChange && other.ageMs > 1000 * afterSeconds)
    t.strictSame([await site.end(), countAlarms(site)], ['completed', 1], site.story)
  }
})

test('completes although each start fails requests for a while', async (t) => {
  const { site, web } = await siteWith(4, { effect: ({ ageMs }) => ({ failed: ageMs < 45_000 ? 0.8 : 0 }) })
  // The past would otherwise have the first start.
  await site.pass(1800)
  t.strictSame([await site.run(), countAlarms(site)], ['completed', 1], site.story)
  t.equal(web.exposed.size, 4)
})

test('takes the change from a canary that fails requests and never gets ready', async (t) => {
  const { site, web } = await siteWith(4, {
    servesUnready: true, effect: ({ hasChange }) => ({ failed: Number(hasChange) }),
  })
  web.harm = { kind: 'unready', afterMs: 0 }
  t.strictSame([await site.run(), web.exposed.size], ['aborted', 1])
  t.match(site.story, /aborted \(web in acme.production: with the change/)
  t.ok(site.rollouts.record.updatedAt - site.rollouts.record.events[0]!.timestamp < 120_000, 'before the ready timeout')
})

test('completes although a slow start fails its health checks with any values', async (t) => {
  const { site, web } = await siteWith(4, {
    servesUnready: true, effect: ({ isReady }) => ({ failed: Number(!isReady) }),
  })
  web.startMs = 80_000
  t.equal(await site.run(), 'completed', site.story)
})

test('waits long enough for a fault that comes late to come again', async (t) => {
  const effect = ({ hasChange, ageMs }: Host) => ({ failed: Number(hasChange && ageMs > 800_000) })
  const { site, web } = await siteWith(4, { effect }, 900)
  t.strictSame([await site.run(), web.togetherMax], ['aborted', 1])
  t.match(site.story, /aborted \(web in acme.production: with the change/)
})

test('aborts a change whose damage lasts, and spares the last healthy instance', async (t) => {
  for (const [size, damaged] of [[1, 1], [2, 1], [4, 2]] as const) {
    const { site, web, traffic } = await siteWith(size)
    traffic.style.effect = (host) => ({ failed: Number(web.exposed.has(host)) })
    t.strictSame([await site.run(), web.exposed.size], ['aborted', damaged])
    t.match(site.story, /aborted \(web in acme.production: with the change/)
  }
})

test('aborts a change that harms only the last instance, or only all together', async (t) => {
  for (const [isOverload, stageSeconds] of [[false, 120], [true, 120], [true, 1]] as const) {
    const { site, web, traffic } = await siteWith(4, {}, stageSeconds)
    const isOverloaded = () => web.running.every(({ hasChange }) => hasChange)
    const isLast = (host: Host) => host.hasChange && host === [...web.exposed][3]
    traffic.style.effect = (host) => ({ failed: (isOverload ? isOverloaded() : isLast(host)) ? 0.5 : 0 })
    t.equal(await site.run(), 'aborted', site.story)
  }
})

test('aborts if the canaries get no more requests', async (t) => {
  const { site, web } = await siteWith(4, { effect: ({ hasChange }) => hasChange ? null : {} })
  t.strictSame([await site.run(), web.togetherMax, figuresOf(site)![0]!.alarm], ['aborted', 1, 'idle'])
})

test('completes although a restart costs an instance its connections for good', async (t) => {
  const { site, web, traffic } = await siteWith(4)
  // The connections stay with the others, until the last of them restarts.
  traffic.style.effect = (host) => web.exposed.has(host) && web.exposed.size < 4 ? null : {}
  t.strictSame([await site.run(), countAlarms(site)], ['completed', 1])
})

test('remembers the first alarm after a change of the leader', async (t) => {
  const { site, web } = await siteWith(4, { effect: failsWithChange })
  await site.start()
  await site.until(() => countAlarms(site) === 1)
  site.cluster.elect()
  t.strictSame([await site.end(), countAlarms(site), web.exposed.size], ['aborted', 1, 2])
})

test('does not let an aborted rollout excuse its repetition', async (t) => {
  const { site } = await siteWith(1, { effect: failsWithChange })
  for (let round = 0; round < 3; round++) {
    t.equal(await site.run(), 'aborted')
    await site.pass(30)
  }
})

async function siteWithWorkload (tenant: string, hasSpare: boolean, failuresOf: WorkloadStyle['failuresOf']) {
  const site = await Site.open()
  const source = { tenants: site.rollouts.pathOf(tenant), inherit: true }
  const style = { name: 'shop', source, hasSpare, startMs: 5000, updateMs: 30_000, isHarmed: false, failuresOf }
  const shop = new Workload(site.cluster, site.random, style)
  await site.pass(100)
  return { site, shop }
}

test('judges a workload by its extra pod, and its other pods during the last watch', async (t) => {
  const cases: Array<[string, boolean, WorkloadStyle['failuresOf']]> = [
    ['completed', true, () => 0],
    ['completed', false, () => 0],
    ['aborted', true, (_, hasChange) => hasChange ? 3 : 0],
    ['undone', true, (role, hasChange) => role === 'workload' && hasChange ? 3 : 0],
    ['undone', false, (_, hasChange) => hasChange ? 3 : 0],
  ]
  for (const [result, hasSpare, failuresOf] of cases) {
    const { site, shop } = await siteWithWorkload(production, hasSpare, failuresOf)
    t.strictSame([await site.run(), shop.wasChanged], [result, result !== 'aborted'], site.story)
    t.equal(figuresOf(site)![0]!.alarm, result === 'completed' ? undefined : 'failed')
    t.ok(figuresOf(site)![0]!.with.total > 0)
  }
})

test('never undoes a change in production because of requests in staging', async (t) => {
  const { site } = await siteWithWorkload(staging, false, (_, hasChange) => hasChange ? 3 : 0)
  t.equal(await site.run(), 'completed')
})
