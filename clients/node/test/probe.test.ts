import { mock } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { test, type Test } from 'tap'
import { Probe, type ProbeOptions } from '../src/readiness.ts'

async function pass (ms: number): Promise<void> {
  for (let left = ms; left >= 0; left -= 100) {
    mock.timers.tick(left === ms ? 1 : 100)
    await turn()
  }
}

/** Starts a probe with a clock that only `pass` advances. */
function start (t: Test, check: ProbeOptions['check']): Probe {
  mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const probe = new Probe({ check, timeoutMs: 30_000, onUpdate: () => {} })
  t.teardown(() => {
    probe.stop()
    mock.timers.reset()
  })
  probe.restart()
  return probe
}

test('passes with a true value or nothing, and fails with other values', async (t) => {
  let result: unknown
  const probe = start(t, () => result)
  const states = []
  for (result of [true, undefined, 1, false, null, 0]) {
    probe.restart()
    await pass(0)
    states.push(probe.readiness.state)
  }
  t.strictSame(states, ['ready', 'ready', 'ready', 'starting', 'starting', 'starting'])
})

test('has an outcome only from a check that has started after the change', async (t) => {
  const checks: Array<(result: boolean) => void> = []
  const probe = start(t, () => new Promise((resolve) => checks.push(resolve)))
  await pass(0)
  probe.changed()
  let outcome
  void probe.outcome().then((result) => { outcome = result })
  checks[0]!(true)
  await pass(100)
  t.strictSame([probe.readiness.state, checks.length, outcome], ['ready', 2, undefined])
  checks[1]!(true)
  await pass(0)
  t.equal(outcome, true)
})

test('restarts the timeout for a restart, but not for a change', async (t) => {
  const probe = start(t, () => { throw new Error('status 500') })
  await pass(20_000)
  probe.restart()
  const outcome = probe.outcome()
  await pass(20_000)
  t.strictSame(probe.readiness, { state: 'starting', reason: 'status 500' })
  probe.changed()
  await pass(11_000)
  t.strictSame(probe.readiness, { state: 'unready', reason: 'status 500' })
  t.equal(await outcome, false)
})

test('ignores a check from before a restart', async (t) => {
  const checks: Array<(result: boolean) => void> = []
  const probe = start(t, () => new Promise((resolve) => checks.push(resolve)))
  await pass(0)
  probe.restart()
  checks[0]!(true)
  await pass(100)
  t.strictSame([probe.readiness.state, checks.length], ['starting', 2])
})

test('starts no second check while one ignores its signal', async (t) => {
  const signals: AbortSignal[] = []
  const probe = start(t, (signal) => signals.push(signal) === 1 || new Promise(() => {}))
  await pass(18_000)
  t.strictSame(probe.readiness, { state: 'unready', reason: 'No result within 5 seconds' })
  t.strictSame(signals.map(({ aborted }) => aborted), [false, true])
})

test('ends a wait and its checks when it stops', async (t) => {
  let checks = 0
  const probe = start(t, () => ++checks < 0)
  const outcome = probe.outcome()
  await pass(0)
  probe.stop()
  await pass(40_000)
  t.strictSame([await outcome, checks, probe.readiness.state], [false, 1, 'starting'])
})
