/* People, freezes and restores stop a rollout. */
import { canary, early, parent, shop } from '../script.ts'
import { forBoth, onlyRing, scenario, withRings, withTrials } from './scenario.ts'

export const holds = [
  ...forBoth('a person pauses and resumes', async (script, stage) => {
    await script.start(`${stage}:40`)
    await script.after('stage-confirmed', 12)
    await script.decide('paused')
    await script.pass(700)
    await script.decide('resumed')
    await script.pass(8)
    await script.decide('paused')
    await script.decide('resumed')
    await script.after('stage-passed', 3)
    await script.decide('paused')
    await script.pass(20)
    await script.decide('resumed')
  }),
  scenario('a hold expires', withRings, async (script) => {
    await script.start('canary:20')
    await script.decide('paused')
    script.skipDays(6)
    await script.pass(10)
    script.skipDays(1)
  }),
  scenario('a consumer rejects the values during a hold', withRings, async (script) => {
    await script.start('canary:20')
    await script.after('stage-confirmed', 6)
    await script.decide('paused')
    await script.pass(5)
    script.setProcesses(canary, { values: 'rejected' })
  }),
  scenario('a second attempt stays held', withTrials, async (script) => {
    await script.start('25%:20')
    await script.after('stage-confirmed', 6)
    await script.decide('paused')
    script.end('picked', 'lost')
    script.end('unpicked', 'lost', 2)
    await script.after('retried', 5)
    script.reconnect()
    await script.decide('resumed')
  }),
  ...forBoth('a freeze comes, changes its reason and ends', async (script, stage) => {
    await script.start(`${stage}:40`)
    await script.after('stage-confirmed', 12)
    await script.freeze()
    await script.pass(700)
    await script.unfreeze()
    await script.freeze(parent, 'another incident')
    await script.pass(10)
    await script.unfreeze()
    await script.after('stage-passed')
    await script.freeze()
    await script.pass(20)
    await script.unfreeze()
  }),
  scenario('a freeze outlasts the hold', withRings, async (script) => {
    await script.start('canary:20')
    await script.freeze(early)
    await script.pass(10)
    script.skipDays(7)
  }),
  scenario('a freeze does not concern the write', withRings, async (script) => {
    await script.put(shop)
    await script.freeze(shop)
    await script.start('canary:5')
  }),
  scenario('a freeze overtakes the last write', onlyRing, async (script) => {
    await script.start('canary:5')
    await script.after('stage-passed')
    script.delay('write', 1)
    await script.pass(0.5)
    await script.freeze()
    await script.pass(10)
    await script.unfreeze()
  }),
  scenario('a freeze ends right after it has refused a write', withRings, async (script) => {
    script.failWrite({ event: 'stage-started', code: 'TENANT_FROZEN', times: 2 })
    await script.start('canary:5')
  }),
  ...forBoth('the cluster is restored', async (script, stage) => {
    await script.start(`${stage}:20`)
    await script.after('stage-confirmed', 12)
    script.restore()
    await script.pass(20)
    await script.decide('resumed')
  }),
  scenario('the author loses the right to write', withRings, async (script) => {
    await script.start('canary:20')
    await script.after('stage-confirmed', 6)
    script.refuseAuthor()
  }),
]
