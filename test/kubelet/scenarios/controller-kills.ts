/* The controller gets SIGKILL at each step of a rollout. Each case has its own namespace and controller. */
import tap, { test } from 'tap'
import {
  assertArrives, assertCaught, assertUndone, exitCodes, installStore, livesOf, signal, Team, type App, type AppOptions,
} from '../support/controller.ts'

const store = await installStore()
tap.jobs = 9

async function deploy (name: string, options: AppOptions = {}): Promise<App> {
  return await (await Team.install(store, name)).deploy(name, { replicas: 2, ...options })
}

/** Returns an action that kills the controller at this moment. */
const killAfter = (app: App, moment: () => Promise<void>) => async (): Promise<void> => {
  await moment()
  await app.team.killController()
}

/** The rollout starts when the controller has been killed, and before it is back. */
const killNow = (app: App): Promise<void> => signal(app.team.controller, 'SIGKILL')

test('delivers a good value: killed before the rollout', async (t) => {
  const app = await deploy('good-before')
  await killNow(app)
  await assertArrives(t, app)
  t.equal(app.extraPodsEver.length, 1, 'one extra pod has started')
})

test('catches a bad value: killed before the rollout', async (t) => {
  const app = await deploy('bad-before')
  await killNow(app)
  await assertCaught(t, app, 'crash')
  t.equal(app.extraPodsEver.length, 1, 'one extra pod has started')
})

test('delivers a good value: killed while the extra pod starts', async (t) => {
  const app = await deploy('good-starting')
  await assertArrives(t, app, { during: killAfter(app, () => app.untilExtraPod()) })
  t.equal(app.extraPodsEver.length, 1, 'the extra pod stays through the restart')
})

test('catches a bad value: killed while the extra pod starts', async (t) => {
  const app = await deploy('bad-starting')
  await assertCaught(t, app, 'crash', { during: killAfter(app, () => app.untilExtraPod()) })
  t.equal(app.extraPodsEver.length, 1, 'the extra pod stays through the restart')
})

test('delivers a good value: killed while the stage bakes', async (t) => {
  const app = await deploy('good-baking')
  await assertArrives(t, app, { stageSeconds: 10, during: killAfter(app, () => app.untilBaking()) })
  t.equal(app.extraPodsEver.length, 1, 'the extra pod stays through the restart')
})

test('catches a bad value: killed while the stage bakes', async (t) => {
  const app = await deploy('bad-baking')
  await assertCaught(t, app, 'late-crash', { stageSeconds: 30, during: killAfter(app, () => app.untilBaking()) })
  t.equal(app.extraPodsEver.length, 1, 'the extra pod stays through the restart')
})

test('delivers a good value: killed during the rolling update', async (t) => {
  const app = await deploy('good-updating')
  await assertArrives(t, app, { during: killAfter(app, () => app.untilUpdating()) })
  t.equal(app.extraPodsEver.length, 1, 'one extra pod has started')
})

test('undoes a bad value: killed during the rolling update', async (t) => {
  const app = await deploy('bad-updating', { annotations: { 'changewell.io/canary': 'false' } })
  await assertUndone(t, app, 'crash', async () => {
    const [result] = await Promise.all([app.rollOut('FAULT', 'crash'), killAfter(app, () => app.untilUpdating())()])
    return result
  })
})

test('removes the extra pod of a rollout that has ended while the controller was away', async (t) => {
  const app = await deploy('aborted')
  const before = livesOf(app.podsEver)
  const result = app.rollOut('GREETING', 'welcome', 600)
  await app.untilBaking()
  await signal(app.team.controller, 'SIGSTOP')
  await store.changewell('rollouts', 'abort', String((await app.rollout()).id))
  await app.team.killController()
  t.equal((await result).status, exitCodes.takenBack)
  await t.resolves(app.untilClean(), 'no extra pod or copy stays')
  t.strictSame(livesOf(app.podsEver), before, 'the pods stay')
  t.equal(await app.greeting(), 'hello')
})
