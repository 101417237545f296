/* Workloads that must not have an extra pod get the rolling update and the undo. */
import tap, { test } from 'tap'
import {
  assertArrives, assertUndone, command, exitCodes, installStore, livesOf, shortTimeout, Team, type AppOptions, type Fault,
} from '../support/controller.ts'

const store = await installStore()
const shop = await Team.install(store, 'shop')
tap.jobs = 8

const noSurge = { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } }
/** `untouched` is the number of pods that Kubernetes keeps when its rolling update stops. */
const cases: Record<string, AppOptions & { fault: Fault, untouched: number }> = {
  statefulset: { kind: 'StatefulSet', replicas: 3, fault: 'crash', untouched: 2 },
  'unready-statefulset': { kind: 'StatefulSet', replicas: 2, source: 'keys', annotations: shortTimeout, fault: 'unready', untouched: 1 },
  daemonset: { kind: 'DaemonSet', source: 'files', fault: 'crash', untouched: 0 },
  recreate: { strategy: { type: 'Recreate' }, fault: 'leak', untouched: 0 },
  'no-surge': { strategy: noSurge, replicas: 3, source: 'files', fault: 'crash', untouched: 2 },
  'opted-out': { annotations: { 'changewell.io/canary': 'false' }, replicas: 3, fault: 'crash', untouched: 3 },
}

for (const [name, { fault, untouched, ...options }] of Object.entries(cases)) {
  test(`undoes the last write of a bad rollout, and delivers the next value: ${name}`, async (t) => {
    const app = await shop.deploy(name, options)
    const before = livesOf(app.pods)
    await assertUndone(t, app, fault, () => app.rollOut('FAULT', fault))
    t.equal(livesOf(app.pods).filter((life) => before.includes(life)).length, untouched, 'the pods without the value stay')
    await assertArrives(t, app)
    t.strictSame(app.extraPodsEver, [])
  })
}

test('undoes a bad write without stages for --revert-on-failure', async (t) => {
  const app = await shop.deploy('plain-write', { replicas: 3 })
  const before = livesOf(app.pods)
  await assertUndone(t, app, 'crash', () => (
    command(store, ['put', app.collection, 'FAULT', '--text', 'crash', '--wait', '3m', '--revert-on-failure'])), exitCodes.failedWait)
  t.strictSame(livesOf(app.pods), before, 'the pods stay')
})
