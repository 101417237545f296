/* The order of the waves, and the budget of each program. */
import { early, parent, shop } from '../script.ts'
import { scenario, withTrials } from './scenario.ts'

const starting = { state: 'starting', unreadyAt: -Infinity, recoveredAt: -Infinity, readyAt: -Infinity } as const

export const pace = [
  scenario('an unprotected tenant goes first', {
    processes: { [shop]: 4, [early]: 1 },
  }, async (script) => {
    await script.protect(shop, '25%:20')
    await script.start('25%:20')
    await script.after('stage-started', 1)
    script.note(`the trial is in ${script.leader.processes.all.find(({ trial }) => trial)!.tenant}`)
  }),
  scenario('the first instance outlasts a short stage', {
    processes: { [parent]: 1, [shop]: 1 },
  }, (script) => script.start('5%:2 100%:40')),
  scenario('the first wave waits for a process that starts', withTrials, async (script) => {
    script.leader.processes.all[3]!.probe = starting
    await script.start('25%:5')
    await script.pass(30)
    script.setProcesses(parent, { probe: undefined })
  }),
  scenario('a process never finishes its start', withTrials, async (script) => {
    script.leader.processes.all[3]!.probe = starting
    await script.start('25%:5')
    await script.after('stage-started', 1)
    script.setProcesses(parent, { probe: undefined })
  }),
  scenario('a slow start does not pause the rollout', withTrials, async (script) => {
    script.setProcesses(parent, { values: 'late' })
    await script.start('25%:5')
    await script.after('stage-started')
    script.setProcesses('picked', { probe: starting })
    await script.pass(100)
    script.setProcesses(parent, { values: 'applied', probe: undefined })
  }),
  scenario('a wave waits for the wave of another rollout', withTrials, async (script) => {
    script.leader.processes.all[1]!.values = 'late'
    await script.start('25%:8')
    await script.after('stage-passed', 1)
    await script.start('25%:8', 'OTHER')
    await script.pass(20)
    script.setProcesses(parent, { values: 'applied' })
  }),
  scenario('new processes keep coming', withTrials, async (script) => {
    await script.start('25%:8')
    await script.after('stage-passed')
    while (script.record.state === 'running') {
      script.leader.processes.add(parent)
      await script.pass(2)
    }
  }),
]
