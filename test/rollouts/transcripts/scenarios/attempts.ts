/* Second attempts, and rollouts that wait for each other. */
import { canary, parent } from '../script.ts'
import { scenario, withRings, withTrials } from './scenario.ts'

export const attempts = [
  ...(['applied', 'doubt'] as const).map((values) => (
    scenario(`two rollouts share a ring, and retry with ${values}`, withRings, async (script) => {
      await script.start('canary:20')
      await script.start('canary:20', 'OTHER')
      await script.after('stage-confirmed', 6)
      script.setProcesses(canary, { values: 'doubt' })
      await script.after('retried', 0.1)
      script.setProcesses(canary, { values })
    }))),
  scenario('a rollout waits for another one that is held', withRings, async (script) => {
    await script.start('canary:5')
    await script.start('canary:5', 'OTHER')
    await script.after('stage-confirmed', 1)
    script.setProcesses(canary, { values: 'doubt' })
    await script.after('retried', 0.1)
    script.setProcesses(canary, { values: 'applied' })
    await script.after('stage-started')
    await script.decide('paused')
    await script.pass(700)
    script.skipDays(1)
    await script.pass(30)
    await script.decide('resumed')
  }),
  scenario('two rollouts share a canary that rejects both', withTrials, async (script) => {
    await script.start('25%:10')
    await script.start('25%:10', 'OTHER')
    await script.after('stage-confirmed', 1)
    script.setProcesses('picked', { values: 'rejected' })
    await script.after('retried', 0.1)
    script.setProcesses(parent, { values: 'applied' })
  }),
  scenario('a ring is in doubt without another rollout', withRings, async (script) => {
    script.setProcesses(canary, { values: 'doubt' })
    await script.start('canary:10')
  }),
  ...[false, true].map((failsAgain) => (
    scenario(`all processes crash ${failsAgain ? 'twice' : 'once'}`, withTrials, async (script) => {
      await script.start('25%:60')
      await script.after('stage-confirmed', 6)
      script.end('picked', 'lost')
      script.end('unpicked', 'lost')
      await script.after('retried', 10)
      script.launch(parent, 4)
      await script.after('stage-confirmed', 6)
      if (failsAgain) script.end(parent, 'lost')
    }))),
  scenario('a retry withdraws a passed ring too', {
    processes: { [canary]: 1, [parent]: 2 },
  }, async (script) => {
    await script.start('canary:5 50%:40')
    await script.after('stage-passed', 8)
    script.end('picked', 'left')
    await script.after('retried', 10)
  }),
]
