/* The budget of a program and the wait for a withdrawal, with the real driver in virtual time. */
import t from 'tap'
import { trialLimits } from '../../model/trial.ts'
import { containing, matches } from '../support/matches.ts'
import { parent, Script, shop, type Setup } from './transcripts/script.ts'
import { Transcript } from './transcripts/transcript.ts'

const open = (processes: Setup['processes']) => Script.open(new Transcript(), { processes })
const recordsOf = ({ leader }: Script) => [...leader.database.proposals.byId.values()]

/** Until `release`, each process needs endless time for a restart. */
function holdRestarts ({ leader: { processes } }: Script) {
  for (const process of processes.all) Object.assign(process, { stuckWith: process.trial, values: 'late' })
  return {
    count: () => processes.running.filter(({ trial, stuckWith }) => trial !== stuckWith).length,
    release () {
      for (const process of processes.all) Object.assign(process, { stuckWith: undefined, values: 'applied' })
    },
  }
}

for (const [when, seconds] of [['one after the other', 1], ['at the same moment', 0]] as const) {
  t.test(`restarts one of four processes if two rollouts look ${when}`, async (t) => {
    const script = await open({ [parent]: 4 })
    await script.start('25%:8')
    await script.after('stage-passed')
    // The first rollout now wants a second process, and the second one wants the canary.
    const restarts = holdRestarts(script)
    if (seconds > 0) await script.pass(seconds)
    await script.start('25%:8', 'OTHER')
    await script.pass(30)
    t.equal(restarts.count(), 1)
    restarts.release()
    await script.finish()
    matches(t, recordsOf(script), [{ state: 'applied' }, { state: 'applied' }])
  })
}

t.test('lets a withdrawal and a rollout restart one of four processes together', async (t) => {
  const script = await open({ [parent]: 4 })
  await script.start('100%:600')
  await script.after('stage-confirmed')
  await script.start('25%:8', 'OTHER')
  await script.leader.run(60_000, () => recordsOf(script)[1]!.events.at(-1)!.type === 'stage-passed')
  const restarts = holdRestarts(script)
  await script.abort()
  await script.pass(30)
  t.equal(restarts.count(), 1)
  restarts.release()
  await script.finish()
  matches(t, recordsOf(script), [{ state: 'aborted' }, { state: 'applied' }])
})

t.test('moves the trial of a lost canary only when its program has room', async (t) => {
  const script = await open({ [parent]: 7 })
  await script.start('5%:600 25%:8')
  await script.after('stage-confirmed')
  script.end('picked', 'lost')
  await script.pass(1)
  const [starting] = script.leader.processes.running.slice(-1)
  starting!.probe = { state: 'starting', unreadyAt: -Infinity, recoveredAt: -Infinity, readyAt: -Infinity }
  await script.pass(120)
  t.strictSame(script.leader.processes.running.filter(({ trial }) => trial !== undefined), [])
  starting!.probe = undefined
  await script.finish()
  t.equal(script.record.state, 'applied')
  t.equal(script.record.rollout!.retry, undefined)
})

t.test('says in the last write that the trial has reached a limit', async (t) => {
  const limits = { ...trialLimits }
  t.afterEach(() => Object.assign(trialLimits, limits))
  for (const [limit, text] of [[{ waves: 2 }, '2 waves'], [{ places: 2 }, '2 instances']] as const) {
    await t.test(text, async (t) => {
      Object.assign(trialLimits, limit)
      const script = await open({ [parent]: 8 })
      await script.start('100%:4')
      await script.finish()
      const reason = `the trial has reached its limit of ${text}, ` +
        'so the other instances get the values together, with the last write'
      matches(t, script.record.events.at(-1), { type: 'finished', reason })
    })
  }
})

t.test('names the unready program for which a rollout waits', async (t) => {
  const script = await open({ [parent]: 2 })
  const probe = { state: 'unready', unreadyAt: script.leader.now(), recoveredAt: -Infinity, readyAt: -Infinity } as const
  script.setProcesses(parent, { probe, wasUnwell: true })
  await script.start('50%:4')
  await script.pass(1)
  const reason = 'web in acme cannot try the change now: its instances are not ready'
  matches(t, script.record.events.at(-1), { type: 'paused', pauseCause: 'recovering', reason })
  script.setProcesses(parent, { probe: undefined, wasUnwell: false })
  await script.finish()
  matches(t, script.record, { state: 'applied', rollout: { stages: [{ state: 'passed' }] } })
})

t.test('waits for a withdrawal only in a program that it reaches, and says so', async (t) => {
  const script = await open({ [parent]: 4, [shop]: 1 })
  await script.start('100%:600')
  await script.after('stage-confirmed')
  const restarts = holdRestarts(script)
  await script.abort()
  await script.put(shop, 'FIRST')
  await script.start('100%:600', 'OTHER', [shop])
  await script.start('100%:600')
  await script.pass(10)
  const [, apart, waiting] = recordsOf(script)
  t.equal(apart!.events.at(-1)!.type, 'stage-started')
  const reason = containing('still have the values of a failed rollout')
  matches(t, waiting!.events.at(-1), { type: 'paused', pauseCause: 'other-rollout', reason })
  restarts.release()
  await script.pass(30)
  t.strictSame(recordsOf(script)[2]!.events.map(({ type }) => type), ['started', 'paused', 'stage-started'])
})
