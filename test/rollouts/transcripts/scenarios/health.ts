/* Health checks of stages and waves. */
import { canary, healthCheck, parent } from '../script.ts'
import { forBoth, scenario, withRings, withTrials } from './scenario.ts'

export const health = [
  ...forBoth('the check is good, unknown, and fails once', async (script, stage) => {
    await script.start(`${stage}:40:errors`)
    await script.after('stage-confirmed', 8)
    script.health('unknown')
    await script.pass(20)
    script.health('good')
    await script.pass(12)
    script.health('failed', 'good')
  }),
  ...forBoth('the check fails twice', async (script, stage) => {
    await script.start(`${stage}:40:errors`)
    await script.after('stage-confirmed', 8)
    script.health('failed', 'unknown', 'failed')
  }),
  ...forBoth('the check is slow', async (script, stage) => {
    script.delay('health', 7)
    await script.start(`${stage}:10:errors`)
  }),
  scenario('the check never has a result', withRings, async (script) => {
    script.health('unknown')
    await script.start('canary:10:errors')
  }),
  scenario('the check never responds', withRings, async (script) => {
    script.delay('health', 1000)
    await script.start('canary:10:errors')
  }),
  scenario('the check is deleted and set again', withRings, async (script) => {
    await script.start('canary:20:errors')
    await script.after('stage-confirmed', 6)
    await script.setHealthChecks([])
    await script.pass(20)
    await script.setHealthChecks([healthCheck])
  }),
  scenario('the check has no instance to ask about', withTrials, async (script) => {
    await script.start('25%:20:errors')
    await script.after('stage-confirmed', 6)
    script.end('picked', 'lost', 1, 20)
    await script.pass(15)
    script.reconnect()
  }),
  scenario('the list of instances for the check fails', withRings, async (script) => {
    await script.start('canary:10:errors')
    await script.after('stage-confirmed')
    script.leader.failingReads = 2
  }),
  scenario('the check fails during a hold', withRings, async (script) => {
    await script.start('canary:20:errors')
    await script.after('stage-confirmed', 6)
    await script.decide('paused')
    script.health('failed')
  }),
  scenario('the check of a wave is unknown, and fails once', withTrials, async (script) => {
    await script.start('25%:20:errors')
    await script.after('stage-passed', 1)
    script.health('unknown')
    await script.pass(15)
    script.health('good', 'failed', 'good')
  }),
  scenario('the check of a wave fails twice', withTrials, async (script) => {
    await script.start('25%:20:errors')
    await script.after('stage-passed', 1)
    script.health('failed')
  }),
  scenario('the check of a wave waits for its processes', withTrials, async (script) => {
    await script.start('25%:20:errors')
    await script.after('stage-passed')
    script.setProcesses('unpicked', { values: 'late' })
    await script.pass(1)
    script.health('failed')
    await script.pass(20)
    script.health('good')
    script.setProcesses(parent, { values: 'applied' })
  }),
  scenario('the check of a wave never responds', withTrials, async (script) => {
    await script.start('25%:0:errors')
    await script.after('stage-passed')
    script.delay('health', 1000)
  }),
  scenario('the check of a ring continues through the waves', {
    processes: { [canary]: 1, [parent]: 4 },
  }, async (script) => {
    await script.start('canary:10:errors')
    await script.after('stage-passed')
    script.health('failed')
  }),
]
