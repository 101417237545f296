/* Consumers that are late, absent or unknown. */
import { canary, early, parent } from '../script.ts'
import { forBoth, scenario, withRings, withTrials } from './scenario.ts'

export const waiting = [
  ...forBoth('the confirmation comes after a pause', async (script, stage) => {
    script.setProcesses('unpicked', { values: 'late' })
    await script.start(`${stage}:10`)
    await script.after('paused', 40)
    script.setProcesses('unpicked', { values: 'applied' })
    script.setProcesses('picked', { values: 'applied' })
  }),
  scenario('no confirmation comes, under three leaders', withRings, async (script) => {
    script.setProcesses(canary, { values: 'late' })
    await script.start('canary:10')
    await script.pass(200)
    script.elect(100)
    await script.pass(200)
    script.stall(100)
    await script.pass(300)
    script.elect()
  }),
  scenario('a long stage has a later deadline', withRings, async (script) => {
    await script.start('canary:350')
    await script.after('stage-confirmed', 12)
    script.setProcesses(canary, { values: 'late' })
  }),
  scenario('a person restarts the deadline', withRings, async (script) => {
    script.setProcesses(canary, { values: 'late' })
    await script.start('canary:5')
    await script.pass(100)
    await script.decide('paused')
    await script.pass(10)
    await script.decide('resumed')
    await script.pass(40)
    script.setProcesses(canary, { values: 'applied' })
  }),
  scenario('reconnecting consumers delay the deadline', withRings, async (script) => {
    await script.start('canary:20')
    await script.after('stage-confirmed', 6)
    script.setCluster({ isNodeSilent: true, isReturning: true })
  }),
  ...forBoth('a node is silent in each phase', async (script, stage) => {
    await script.start(`${stage}:20`)
    for (const next of ['stage-started', 'stage-confirmed', 'stage-passed', 'finished']) {
      script.setCluster({ isNodeSilent: true })
      await script.pass(8)
      script.setCluster({ isNodeSilent: false })
      await script.after(next)
    }
  }),
  scenario('the processes of a ring were on a lost node', withRings, async (script) => {
    await script.start('canary:20')
    await script.after('stage-confirmed', 6)
    script.end(canary, 'missing')
    await script.pass(20)
    script.reconnect()
  }),
  scenario('a program reconnects before its first canary', withTrials, async (script) => {
    script.end(parent, 'missing', 4, 30)
    await script.start('25%:5')
    await script.pass(10)
    script.reconnect()
  }),
  scenario('a ring becomes empty during its stage and after it', withRings, async (script) => {
    await script.start('canary:20 early:20')
    await script.after('stage-confirmed', 6)
    script.forget(canary)
    await script.pass(20)
    script.launch(canary)
    await script.after('stage-passed', 6)
    script.forget(canary)
  }),
  scenario('a ring has no consumer at first', { processes: {} }, async (script) => {
    await script.start('canary:5 early:5')
    await script.pass(40)
    script.launch(early)
  }),
  scenario('the list is incomplete in cluster version 3', {
    processes: {}, clusterVersion: 3,
  }, async (script) => {
    script.setCluster({ isNodeSilent: true })
    await script.start('canary:5')
    await script.pass(10)
    script.setCluster({ isNodeSilent: false })
    await script.pass(10)
    script.launch(canary)
  }),
  scenario('a stage is healthy in only every other look', withRings, async (script) => {
    await script.start('canary:20')
    await script.after('stage-confirmed', 6)
    const { asked, processes } = script.leader
    script.note('the consumers are late in every other look')
    const looksMax = asked.verdicts + 2000
    while (!script.hasEnded && asked.verdicts < looksMax) {
      const { verdicts } = asked
      for (const process of processes.all) process.values = verdicts % 2 ? 'applied' : 'late'
      await script.leader.run(60_000, () => asked.verdicts > verdicts)
    }
    script.setProcesses(canary, { values: 'applied' })
  }),
  scenario('the rollout pauses too often', withRings, async (script) => {
    await script.start('canary:600')
    await script.after('stage-confirmed')
    const { processes } = script.leader
    script.note('a node is silent for half of the time')
    while (!script.hasEnded) {
      processes.isNodeSilent = !processes.isNodeSilent
      await script.pass(processes.isNodeSilent ? 6 : 3)
    }
  }),
]
