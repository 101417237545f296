/* Workloads that must not have an extra pod get the rolling update and the undo. */
import tap, { test } from 'tap'
import { until } from '../support/commands.ts'
import {
  assertArrives, assertUndone, command, exitCodes, installStore, shortTimeout, Team, type AppOptions, type Fault,
} from '../support/controller.ts'

const store = await installStore()
const shop = await Team.install(store, 'shop')
tap.jobs = 8

const noSurge = { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } }
const cases: Record<string, AppOptions & { fault: Fault }> = {
  statefulset: { kind: 'StatefulSet', replicas: 3, fault: 'crash' },
  'unready-statefulset': { kind: 'StatefulSet', replicas: 2, source: 'keys', annotations: shortTimeout, fault: 'unready' },
  daemonset: { kind: 'DaemonSet', source: 'files', fault: 'crash' },
  recreate: { strategy: { type: 'Recreate' }, fault: 'leak' },
  'no-surge': { strategy: noSurge, replicas: 3, source: 'files', fault: 'crash' },
  'opted-out': { annotations: { 'changewell.io/canary': 'false' }, replicas: 3, fault: 'crash' },
}

for (const [name, { fault, ...options }] of Object.entries(cases)) {
  test(`undoes the last write of a bad rollout, and delivers the next value: ${name}`, async (t) => {
    const app = await shop.deploy(name, options)
    await assertUndone(t, app, fault, () => app.rollOut('FAULT', fault))
    await assertArrives(t, app)
    t.strictSame(app.extraPodsEver, [])
  })
}

test('undoes a bad write without stages for --revert-on-failure', async (t) => {
  const app = await shop.deploy('plain-write', { replicas: 3 })
  await assertUndone(t, app, 'crash', () => (
    command(store, ['put', app.collection, 'FAULT', '--text', 'crash', '--wait', '3m', '--revert-on-failure'])), exitCodes.failedWait)
})

test('leaves no pod with an undone value, although the old ReplicaSet has started one with it', async (t) => {
  const app = await shop.deploy('evicted')
  await shop.kubectl('patch', app.workload, '--patch', '{"spec":{"minReadySeconds":300}}')
  const [old] = app.pods
  const [revision] = await Promise.all([store.changewell('put', app.collection, 'GREETING', '--text', 'wrong'), app.untilUpdating()])
  await shop.kubectl('delete', 'pod', old!.metadata.name)
  await until(async () => (await app.greetings()).join() === 'wrong,wrong', 'both ReplicaSets to have the value')

  const undone = command(store, ['undo', /\d+/.exec(revision)![0], '--yes', '--wait', '3m'])
  await until(async () => (await app.configMap()).data.GREETING === 'hello', 'the undo')
  await shop.kubectl('patch', app.workload, '--patch', '{"spec":{"minReadySeconds":0}}')
  t.equal((await undone).status, exitCodes.applied)
  t.strictSame(await app.greetings(), ['hello'])
})
