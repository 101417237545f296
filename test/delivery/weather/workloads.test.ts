import { test } from 'tap'
import { isRolling, isWatched } from '../../../model/proposal-record.ts'
import { matches } from '../../support/matches.ts'
import { Random } from '../../support/random.ts'
import { seeds } from '../../support/seed.ts'
import { Cluster } from './cluster.ts'
import { Rollouts } from './rollouts.ts'
import { clusterWeathers } from './scene.ts'
import { Workload, type WorkloadStyle } from './workload.ts'

const minute = 60_000
const stages = [{ ring: '5%', seconds: 30 }, { ring: '50%', seconds: 30 }]
const usual = { hasSpare: true, startMs: 10_000, updateMs: 20_000, isHarmed: false }

async function sceneOf (styles: Array<Partial<WorkloadStyle>>, seed = 1) {
  const random = new Random(seed)
  const cluster = new Cluster()
  const { clock } = cluster
  const rollouts = await Rollouts.open(cluster, random)
  const all = styles.map((style, at) => new Workload(cluster, random, { ...usual, name: `web${at}`, ...style }))
  await clock.pass(2 * minute)

  async function until (isDone: () => boolean): Promise<void> {
    for (let seconds = 0; seconds < 7200 && !isDone(); seconds++) await clock.pass(1000)
  }
  const reasonOf = (type: string) => rollouts.record.events.findLast((event) => event.type === type)?.reason
  const has = (type: string): boolean => rollouts.record.events.some((event) => event.type === type)

  /** Waits for the end, and returns it with each retry and skipped stage. */
  async function result (): Promise<string> {
    await until(() => !isRolling(rollouts.record) && !isWatched(rollouts.record))
    const { state, rollout } = rollouts.record
    const skipped = state === 'applied' && rollout!.stages.some((stage) => stage.state === 'skipped')
    const end = state === 'applied' ? rollout!.outcome?.result : state
    return [end, has('retried') && 'retried', skipped && 'skipped'].filter(Boolean).join(', ')
  }

  function restartController (awayMs: number, spareDelayMs = 0): void {
    for (const each of all) each.kill()
    clock.after(awayMs, () => { for (const each of all) each.connect(spareDelayMs) })
  }

  const event = (type: string) => until(() => has(type))
  return { cluster, clock, random, rollouts, all, web: all[0]!, event, reasonOf, result, restartController }
}

/** Restarts the controller at a random time, from before the start to after the last write. */
async function runWithRestart (seed: number, styles: Array<Partial<WorkloadStyle>>, withinMs: number) {
  const scene = await sceneOf(styles, seed)
  const { clock, random, rollouts } = scene
  const restart = () => scene.restartController(random.between(15_000, minute), random.below(5000))
  clock.after(random.below(withinMs), restart)
  if (random.chance(0.5)) clock.after(random.below(withinMs), () => random.pick(Object.values(clusterWeathers))(scene))
  await clock.pass(10_000)
  await rollouts.start(stages)
  return { result: await scene.result(), all: scene.all, text: `seed ${seed}: ${rollouts.describeEvents()}` }
}

test('completes a good change across a restart of the controller', async (t) => {
  for (const seed of seeds(8)) {
    const { result, all, text } = await runWithRestart(seed, [{}, {}, { hasSpare: false }], 200_000)
    t.strictSame([result, ...all.map(({ trials }) => trials.size)], ['good', 1, 1, 0], text)
  }
})

test('gives a bad default to one spare across a restart of the controller', async (t) => {
  for (const seed of seeds(8)) {
    const { result, all, text } = await runWithRestart(seed, Array(3).fill({ isHarmed: true }), 25_000)
    const exposed = all.filter(({ trials }) => trials.size > 0).length
    t.strictSame([result, exposed, all.some(({ wasChanged }) => wasChanged)], ['aborted', 1, false], text)
  }
})

test('undoes a bad write for a workload without a spare across a restart', async (t) => {
  for (const seed of seeds(8)) {
    const { result, text } = await runWithRestart(seed, [{ hasSpare: false, isHarmed: true }], 40_000)
    t.equal(result, 'undone', text)
  }
})

test('pauses a new rollout until the workload and its spare are back', async (t) => {
  const { clock, rollouts, reasonOf, result, restartController } = await sceneOf([{}])
  restartController(3 * minute, 3 * minute)
  await rollouts.start(stages)
  await clock.pass(5 * minute)
  t.equal(rollouts.record.state, 'paused')
  t.match(reasonOf('paused'), 'web0 in acme cannot try the change now: its controller does not report')
  t.equal(await result(), 'good')
})

test('confirms no write while the controller is away, for 15 minutes', async (t) => {
  const { clock, rollouts, web } = await sceneOf([{}])
  web.kill()
  await clock.pass(3 * minute)
  const judge = await rollouts.write('other')
  await clock.pass(11 * minute)
  const suspects = { instances: [{ instance: 'web0-workload', problem: 'its controller does not report' }] }
  matches(t, await judge(), { result: 'unknown', cause: 'incomplete', suspects })
  await clock.pass(2 * minute)
  matches(t, await judge(), { result: 'good', expected: 0 })
})

test('waits for no workload that has said goodbye, and tries it again after its return', async (t) => {
  const { clock, rollouts, web, result } = await sceneOf([{}])
  web.leave()
  await rollouts.start(stages)
  t.equal(await result(), 'good, skipped')
  await rollouts.write('old')
  web.connect()
  await clock.pass(minute)
  await rollouts.start(stages)
  t.equal(await result(), 'good')
})

for (const roles of [['spare'], ['workload', 'spare']] as const) {
  test(`continues after the goodbye of ${roles.join(' and ')} during the start of a trial`, async (t) => {
    const { clock, rollouts, all, event, result } = await sceneOf([{}, {}])
    await rollouts.start(stages)
    await event('stage-started')
    await clock.pass(3000)
    all.find(({ trials }) => trials.size > 0)!.leave([...roles])
    t.match(await result(), /^good/, rollouts.describeEvents())
  })
}

for (const event of ['stage-started', 'stage-confirmed']) {
  test(`pauses for a spare that is blocked after ${event}, and resumes`, async (t) => {
    const scene = await sceneOf([{}])
    await scene.rollouts.start(stages)
    await scene.event(event)
    scene.web.isBlocked = true
    await scene.event('paused')
    t.equal(scene.reasonOf('paused'), 'no confirmation from web0 (web0-spare) in acme: is blocked: no quota')
    scene.web.isBlocked = false
    t.equal(await scene.result(), 'good')
  })
}

test('aborts at the deadline if a spare stays blocked', async (t) => {
  const { rollouts, web, reasonOf, result } = await sceneOf([{}])
  web.isBlocked = true
  await rollouts.start(stages)
  t.equal(await result(), 'aborted')
  t.match(reasonOf('aborted'), /^no progress for 10 minutes: .* is blocked: no quota$/)
})

test('undoes a write with which a long update fails', async (t) => {
  const { rollouts, reasonOf, result } = await sceneOf([{ hasSpare: false, isHarmed: true, updateMs: 8 * minute }])
  await rollouts.start(stages)
  t.equal(await result(), 'undone')
  t.equal(reasonOf('undone'), 'web0 (web0-workload) in acme: is not ready: exit code 1')
})

test('undoes a write with which a workload fails after its confirmation', async (t) => {
  const { clock, rollouts, web, event, result } = await sceneOf([{ hasSpare: false }])
  await rollouts.start(stages)
  await event('finished')
  await clock.pass(usual.updateMs + 25_000)
  web.isBroken = true
  t.equal(await result(), 'undone')
})

test('undoes a second bad write while the workload still recovers from the first', async (t) => {
  for (const seed of seeds(4)) {
    const style = { hasSpare: false, isHarmed: true, updateMs: 3 * minute }
    const { clock, rollouts, result, restartController } = await sceneOf([style], seed)
    await rollouts.start(stages)
    t.equal(await result(), 'undone')
    if (seed % 2 === 0) restartController(15_000)
    await clock.pass(90_000)
    await rollouts.start(stages)
    t.equal(await result(), 'undone', rollouts.describeEvents())
  }
})

test('keeps a write for a workload that was unready before it, also across a restart', async (t) => {
  for (const seed of seeds(4)) {
    const { clock, rollouts, web, event, result, restartController } = await sceneOf([{ hasSpare: false }], seed)
    web.isBroken = true
    await clock.pass(2 * minute)
    await rollouts.start(stages)
    await event('finished')
    restartController(15_000)
    t.equal(await result(), 'unknown, skipped', rollouts.describeEvents())
  }
})
