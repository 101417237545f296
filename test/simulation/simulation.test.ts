import t from 'tap'
import { seeds } from '../support/seed.ts'
import { currentCode } from './environment/code-under-test.ts'
import { Counts, faultKinds } from './environment/counts.ts'
import { replayCommand, simulate } from './simulation.ts'

t.test('keeps all invariants under faults and recovers afterwards', async (t) => {
  const counts = new Counts()
  const failed: string[] = []
  for (const seed of seeds(120)) {
    const result = await simulate(seed, { code: currentCode })
    counts.addAll(result.counts)
    const { violation } = result
    if (violation !== null) failed.push(`${violation.invariant}: ${violation.message}; to repeat: ${replayCommand(seed)}`)
  }
  t.strictSame(failed, [], 'no violations')
  t.ok(counts.all.reverts! > 0, 'some writes were reverts')
  t.ok(counts.all['access changes']! > 0, 'some runs changed tokens')
  for (const name of ['expired keys', 'ended leases', 'renewals']) t.ok(counts.all[name]! > 0, `some runs had ${name}`)
  for (const type of ['paused', 'aborted', 'finished']) t.ok(counts.all[`rollout steps: ${type}`]! > 0, `some rollouts ${type}`)
  for (const name of ['waves', 'trials', 'ended processes']) t.ok(counts.all[name]! > 0, `some runs had ${name}`)
  t.strictSame(faultKinds.filter((kind) => counts.all[kind] === undefined), [], 'every kind of fault occurred')
})

// Few runs reach a last write, so these seeds are fixed.
t.test('keeps a good last write of a rollout, and undoes a harmful one', async (t) => {
  for (const [seed, end] of [[10, 'good'], [46, 'undone']] as const) {
    const { violation, counts } = await simulate(seed, { code: currentCode })
    t.equal(violation, null)
    t.ok(counts[`last writes: ${end}`]! > 0, `seed ${seed} has a last write that is ${end}`)
  }
})

t.test('withdraws a trial and the overrides of a ring for a second attempt', async (t) => {
  const { violation, counts } = await simulate(431, { code: currentCode })
  t.equal(violation, null)
  t.ok(counts['rollout steps: retried']! > 0, 'seed 431 has a retry')
})

t.test('runs a seed identically each time, with or without a trace', async (t) => {
  const first = await simulate(7, { code: currentCode })
  const second = await simulate(7, { code: currentCode, trace: true })
  const other = await simulate(8, { code: currentCode })
  t.equal(second.fingerprint, first.fingerprint)
  t.equal(second.steps, first.steps)
  t.strictSame(second.counts, first.counts)
  t.ok(second.trace.length > 0, 'collects a trace on request')
  t.strictSame(first.trace, [], 'collects no trace by default')
  t.not(other.fingerprint, first.fingerprint, 'another seed gives another run')
  // Repeats the run with seed 8, because only this run uses receipts.
  t.equal((await simulate(8, { code: currentCode })).fingerprint, other.fingerprint)
  // Seed 4 lets keys and leases expire.
  const expiring = await simulate(4, { code: currentCode })
  t.equal((await simulate(4, { code: currentCode })).fingerprint, expiring.fingerprint)
  // Seed 10 has rollouts.
  const rolling = await simulate(10, { code: currentCode })
  t.equal((await simulate(10, { code: currentCode })).fingerprint, rolling.fingerprint)
  // Seed 17 has trials.
  const trying = await simulate(17, { code: currentCode })
  t.equal((await simulate(17, { code: currentCode })).fingerprint, trying.fingerprint)
})
