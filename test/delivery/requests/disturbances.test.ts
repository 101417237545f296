/* A bad change must not pass, or hang, because something else happens during its alarm. */
import { test } from 'tap'
import { rolloutsIn } from '../../../model/trial.ts'
import { nothing } from '../../../model/traffic/counts.ts'
import { ProgramLedgers } from '../../../plugins/features/delivery/rollouts/program-ledgers.ts'
import type { Host } from '../evidence/host.ts'
import { production } from '../evidence/site.ts'
import { resultOf } from '../weather/percentages.ts'
import { countAlarms, failsWithChange, figuresOf, siteWith } from './site.ts'

test('aborts a change that breaks the counters too', async (t) => {
  for (const size of [1, 4]) {
    const { site, web } = await siteWith(size)
    const { serve } = web
    web.serve = (host) => host.hasChange ? undefined : serve!(host)
    t.strictSame([await site.run(), figuresOf(site)![0]!.alarm], ['aborted', 'idle'])
  }
})

test('completes a good change of a program that has long stopped counting', async (t) => {
  const { site, web } = await siteWith(4)
  web.serve = undefined
  await site.pass(100)
  t.strictSame([await site.run(), countAlarms(site), figuresOf(site)], ['completed', 0, undefined])
})

test('takes the change back, and ends, although other restarts use up the budget', async (t) => {
  const { site, web } = await siteWith(4, { effect: failsWithChange }, 600)
  function replace (old?: Host): void {
    const next = Object.assign(web.add(), { isBroken: true })
    old?.stop()
    site.cluster.clock.after(100_000, () => replace(next))
  }

  await site.start()
  await site.until(() => web.canary?.isReady)
  const canary = web.canary!
  replace()
  await site.pass(120)
  t.strictSame([canary.hasChange, await site.end()], [false, 'aborted'])
})

test('ignores the counters that another identity reports under the same name', async (t) => {
  const { site, web } = await siteWith(4, { effect: failsWithChange })
  const serve = ({ ageMs }: Host) => ({ total: Math.floor(ageMs), failed: Math.floor(ageMs), refused: 0, slow: 0 })
  site.program('web', 2, { identity: 'mallory', serve })
  await site.pass(60)
  t.strictSame([await site.run(), web.togetherMax], ['aborted', 1])
})

test('leaves the room of small programs to a large one', async (t) => {
  const served = { counters: nothing, past: nothing }
  const memberOf = (program: string, at: number) => ({ program, key: `${program} ${at}`, served }) as any
  const large = Array.from({ length: 80 }, (_, at) => memberOf('large', at))
  const small = Array.from({ length: 499 }, (_, at) => [memberOf(`small-${at}`, 0)])
  const ledgers = new ProgramLedgers()
  ledgers.read([large, ...small], 0, () => ({ hasChange: true, isConfirmed: true, isSuspect: false }), () => 0)
  t.ok(large.every(({ key }) => ledgers.all[0]!.ledger.has(key)))
})

test('aborts a late fault whose damage lasts', async (t) => {
  const { site, traffic } = await siteWith(4, {}, 600)
  const damaged = new Set<Host>()
  traffic.style.effect = (host) => {
    if (host.hasChange && host.ageMs > 400_000) damaged.add(host)
    return { failed: Number(damaged.has(host)) }
  }
  t.strictSame([await site.run(), damaged.size], ['aborted', 2])
  t.match(site.story, /aborted \(web in acme.production: with the change/)
})

test('aborts if no instance gets requests, although the first one has got them back too late', async (t) => {
  const { site, web, traffic } = await siteWith(4)
  traffic.style.effect = (host) => host.hasChange || (web.exposed.has(host) && host.ageMs < 90_000) ? null : {}
  t.strictSame([await site.run(), figuresOf(site)![0]!.alarm], ['aborted', 'idle'])
})

test('makes the second try after all instances were away', async (t) => {
  const { site, web } = await siteWith(2, { effect: failsWithChange }, 60)
  await site.start()
  await site.until(() => countAlarms(site) === 1 && !web.canary)
  for (const host of web.running) host.stop()
  await site.pass(60)
  web.add()
  web.add()
  t.equal(await site.end(), 'aborted')
  t.match(site.story, /aborted \(web in acme.production: with the change/)
})

test('completes a good rollout that has shared its canaries with a bad one', async (t) => {
  const { site, traffic } = await siteWith(4)
  traffic.style.effect = ({ trial }) => ({ failed: rolloutsIn(trial).includes(1) ? 0.3 : 0 })
  await site.start()
  await site.pass(3)
  const other = await site.rollouts.startOther([{ ring: '5%', seconds: 120 }])
  await site.until(() => resultOf(other()) !== 'undecided')
  t.strictSame([await site.end(), resultOf(other())], ['aborted', 'completed'])
})

test('undoes a change that a person finishes during its second try', async (t) => {
  const { site, web } = await siteWith(2, { effect: failsWithChange })
  await site.start()
  await site.until(() => site.story.includes('resumed') && web.canary?.isReady)
  await site.rollouts.finish([{ tenant: production, name: 'web', with: nothing, without: nothing }])
  t.equal(await site.end(), 'undone')
})

test('completes although the machine of the canary breaks while it starts', async (t) => {
  const { site, web, traffic } = await siteWith(4, { servesUnready: true })
  await site.start()
  await site.until(() => web.canary)
  const broken = Object.assign(web.canary!, { isBroken: true })
  traffic.style.effect = (host) => ({ failed: Number(host === broken) })
  t.strictSame([await site.end(), countAlarms(site)], ['completed', 1], site.story)
})
