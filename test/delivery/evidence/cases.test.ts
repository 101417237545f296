import { test } from 'tap'
import type { HealthResult } from '../../../model/rollout/health-log.ts'
import { Workload } from '../weather/workload.ts'
import { harms } from './host.ts'
import { production, Site, staging, type Program } from './site.ts'

/** Returns a site whose program `web` has been running in production for a while. */
async function siteWith (size: number, options: Parameters<typeof Site.open>[0] = {}) {
  const site = await Site.open(options)
  const web = site.program('web', size)
  await site.pass(200)
  return { site, web }
}

const cut = ({ running }: Program) => running.forEach(({ link }) => link.cut(false))
const restore = ({ running }: Program) => running.forEach(({ link }) => link.restore())

test('pauses while production has lost its link, and aborts at the deadline', async (t) => {
  for (const returns of [true, false]) {
    const { site, web } = await siteWith(3)
    site.program('preview', 1, { tenant: staging })
    cut(web)
    await site.pass(20)
    await site.start()
    await site.pass(400)
    t.match(site.story, /^0 s paused \(web in acme.production cannot try the change now: [^)]*\)$/)
    if (returns) restore(web)
    t.strictSame([await site.end(), site.results], returns ? ['completed', { web: 'tried', preview: 'tried' }] : ['aborted', {}])
  }
})

test('names programs that have been silent or idle for hours', async (t) => {
  const { site, web } = await siteWith(1)
  const backup = site.program('backup', 1, { isJob: true })
  await site.pass(10)
  backup.all[0]!.stop()
  web.all[0]!.kill()
  await site.pass(4000)
  t.equal(await site.run(), 'completed')
  t.strictSame(site.results, { backup: 'job', web: 'silent' })
})

test('continues after three minutes without a reader that has come and vanished', async (t) => {
  const { site } = await siteWith(2)
  const script = site.program('script', 1)
  await site.pass(10)
  script.all[0]!.kill()
  t.equal(await site.run(), 'completed')
  t.strictSame(site.results, { script: 'silent', web: 'tried' })
})

test('does not count staging for production', async (t) => {
  for (const requireTrial of [false, true]) {
    const { site } = await siteWith(0, { requireTrial })
    site.program('preview', 2, { tenant: staging })
    await site.pass(10)
    t.equal(await site.run(), requireTrial ? 'aborted' : 'completed')
    t.strictSame(site.results, requireTrial ? {} : { [production]: 'no-reader', preview: 'tried' })
  }
})

test('repeats a stage for a protected program that has missed it', async (t) => {
  const { site, web } = await siteWith(2)
  site.program('preview', 2, { tenant: staging })
  cut(web)
  await site.pass(200)
  await site.start()
  await site.pass(30)
  restore(web)
  await site.until(() => web.exposed.size === 2)
  t.equal(site.story.match(/stage-passed/g)!.length, 2)
  t.equal(await site.end(), 'completed')
})

test('never stores a value after a pause for a controller, and names one that is long gone', async (t) => {
  for (const [minutes, result] of [[10, 'aborted'], [16, 'completed']] as const) {
    const { site } = await siteWith(1)
    const style = { name: 'shop', hasSpare: true, startMs: 1000, updateMs: 1000, isHarmed: false }
    const shop = new Workload(site.cluster, site.random, style)
    await site.pass(10)
    shop.kill()
    await site.pass(60 * minutes)
    t.equal(await site.run(), result)
    t.equal(site.results.shop, result === 'completed' ? 'silent' : undefined)
  }
})

for (const repairable of ['unready', 'crashes'] as const) {
  test(`tries a repair on one instance of a program that is failing: ${repairable}`, async (t) => {
    const { site, web } = await siteWith(3, { requireTrial: true })
    web.repairable = repairable
    await site.pass(95)
    await site.start()
    await site.until(() => site.story.includes('stage-confirmed'))
    t.equal(web.exposed.size, 1)
    t.strictSame([await site.end(), site.results], ['completed', { web: 'tried' }], site.story)
  })
}

test('stores nothing if a failing program does not recover, unless another one tries it', async (t) => {
  for (const hasOther of [false, true]) {
    const { site, web } = await siteWith(3)
    if (hasOther) site.program('worker', 2)
    for (const host of web.all) host.isBroken = true
    await site.pass(100)
    t.equal(await site.run(), hasOther ? 'completed' : 'aborted')
    t.strictSame(site.results, hasOther ? { web: 'failing', worker: 'tried' } : {})
  }
})

test('gives a value that cuts its canary off to no second instance', async (t) => {
  for (const kind of ['cut off', 'dropped'] as const) {
    for (const afterMs of [0, 10_000]) {
      const { site, web } = await siteWith(4)
      web.harm = { kind, afterMs }
      t.equal(await site.run(), 'aborted')
      t.strictSame([web.exposed.size, web.canary], [1, undefined])
      t.match(site.story, /aborted \(web \(web-\d\) in acme.production: rejects the trial: cut off/)
    }
  }
})

test('makes a second attempt if a canary has left its trial during an outage', async (t) => {
  const { site, web } = await siteWith(4)
  await site.start()
  await site.pass(30)
  const canary = web.canary!
  canary.isBroken = true
  cut(web)
  await site.until(() => !canary.hasChange)
  canary.isBroken = false
  await site.pass(5)
  restore(web)
  t.equal(await site.end(), 'completed')
  t.match(site.story, 'an outage can be the cause')
})

test('spares the last healthy instance, however the canary ends', async (t) => {
  for (const kind of harms) {
    // The goodbye of a ready canary is a scale-down.
    for (const afterMs of kind === 'leaves' ? [0] : [0, 5000]) {
      const { site, web } = await siteWith(2)
      const first = [...web.all]
      web.harm = { kind, afterMs }
      t.equal(await site.run(), 'aborted')
      t.equal(first.filter((host) => web.exposed.has(host)).length, 1, `${kind} after ${afterMs} ms`)
    }
  }
})

test('gives a bad value to one instance at a time during a deploy', async (t) => {
  for (const kind of harms) {
    for (const seconds of [0, 5, 40]) {
      const { site, web } = await siteWith(4, { stages: [{ ring: '25%', seconds: 120 }] })
      Object.assign(web, { harm: { kind, afterMs: 8000 }, startMs: 5000 })
      await site.start()
      await site.pass(seconds)
      web.deploy(web.running.toReversed())
      t.strictSame([await site.end(), web.togetherMax], ['aborted', 1], `${kind}, deploy after ${seconds} s`)
    }
  }
})

/** Starts a rollout, and returns the instance that is about to get the last wave. */
async function lastOf (site: Site, web: Program) {
  await site.start()
  await site.until(() => web.exposed.size === web.all.length - 1)
  return web.all.find((host) => !web.exposed.has(host))!
}

for (const [kind, afterMs] of [['unready', 0], ['unready', 15_000], ['crashes', 15_000]] as const) {
  test(`aborts if only the last instance fails: ${kind} after ${afterMs} ms`, async (t) => {
    const { site, web } = await siteWith(4)
    const last = await lastOf(site, web)
    last.harm = { kind, afterMs }
    t.equal(await site.end(), 'aborted', site.story)
    t.match(site.story, /aborted .*(was unready until it got the earlier values again|keeps crashing)/)
  })
}

test('completes if an instance fails after its wave for a cause of its own', async (t) => {
  for (const seconds of [20, 1000]) {
    const { site, web } = await siteWith(4)
    const last = await lastOf(site, web)
    await site.until(() => last.hasChange && last.isReady)
    last.isBroken = true
    site.cluster.clock.after(1000 * seconds, () => { last.isBroken = false })
    t.equal(await site.end(), 'completed', site.story)
  }
})

test('keeps the health check through the watch of the last write', async (t) => {
  const results = { good: 'completed', failed: 'undone', unknown: 'unconfirmed' } as const
  for (const result of ['good', 'failed', 'unknown'] as const) {
    let health: HealthResult = { result: 'good' }
    const { site } = await siteWith(2, { stages: [{ ring: '5%', seconds: 120, check: 'errors' }], healthOf: () => health })
    await site.start()
    await site.until(() => site.story.includes('finished'))
    await site.pass(58)
    health = { result, reason: 'status 500' }
    t.equal(await site.end(), results[result], site.story)
  }
})

test('aborts if the only instance says goodbye soon after it gets the change', async (t) => {
  const { site, web } = await siteWith(1)
  web.harm = { kind: 'leaves', afterMs: 5000 }
  t.equal(await site.run(), 'aborted')
})

test('gives a whole stage to a second program that starts late', async (t) => {
  const { site } = await siteWith(2, { stages: [{ ring: '5%', seconds: 600 }] })
  await site.start()
  await site.pass(30)
  const pay = site.program('pay', 4, { harm: { kind: 'unready', afterMs: 300_000 } })
  t.strictSame([await site.end(), pay.exposed.size], ['aborted', 1])
})

test('waits for a service that loses its link soon after a deploy', async (t) => {
  const { site, web } = await siteWith(2)
  web.deploy()
  await site.pass(60)
  cut(web)
  t.equal(await site.run(), 'aborted')
})

test('is not held up by staging that is broken, or whose readers keep vanishing', async (t) => {
  const { site } = await siteWith(0)
  site.program('preview', 1, { tenant: staging }).all[0]!.isBroken = true
  await site.pass(200)
  for (let count = 0; count < 8; count++) {
    const script = site.program(`script-${count}`, 1, { tenant: staging })
    await site.pass(5)
    script.all[0]!.kill()
    if (count === 0) await site.start()
    await site.pass(115)
  }
  t.equal(await site.end(), 'completed', site.story)
})

test('lets a canary that was never ready exit before its successor gets the change', async (t) => {
  const { site, web } = await siteWith(3)
  web.harm = { kind: 'unready', afterMs: 0 }
  await site.start()
  await site.pass(5)
  web.deploy([web.canary!])
  await site.pass(30)
  t.strictSame([web.exposed.size, web.canary], [1, undefined])
  t.equal(await site.end(), 'aborted')
})
