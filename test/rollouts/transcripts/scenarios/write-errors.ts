/* Steps that fail. */
import { canary, parent } from '../script.ts'
import { forBoth, onlyRing, scenario, withRings, withTrials } from './scenario.ts'

const codes = ['WRITE_REJECTED', 'HOOK_FAILED', 'WRITE_TIMEOUT', 'OUTCOME_UNKNOWN'] as const

export const writeErrors = [
  ...['stage-started', 'finished'].flatMap((event) => codes.map((code) => (
    scenario(`${event} fails with ${code}`, onlyRing, async (script) => {
      script.failWrite({ event, code, times: 3 })
      await script.start('canary:0')
    })))),
  ...(['WRITE_TIMEOUT', 'OUTCOME_UNKNOWN'] as const).flatMap((code) => (
    forBoth(`each step commits after ${code}`, async (script, stage) => {
      script.failWrite({ code, times: Infinity, commits: true })
      await script.start(`${stage}:10`)
    }))),
  scenario('each kind of step is lost once', withTrials, async (script) => {
    const events = ['stage-started', 'stage-confirmed', 'progress', 'stage-passed', 'finished']
    for (const event of events) {
      script.failWrite({ event, code: 'NO_LEADER' })
    }
    await script.start('50%:10')
  }),
  scenario('the error changes', withRings, async (script) => {
    const errors = ['HOOK_FAILED', 'WRITE_TIMEOUT', 'SCHEMA_TOO_SLOW', 'QUOTA_EXCEEDED'] as const
    for (const code of errors) {
      script.failWrite({ event: 'finished', code })
    }
    await script.start('canary:0')
  }),
  scenario('a hook fails until the deadline', withRings, async (script) => {
    script.failWrite({ event: 'stage-started', code: 'HOOK_FAILED', times: Infinity })
    script.delay('write', 30)
    await script.start('canary:0')
  }),
  scenario('another write has changed the key', withRings, async (script) => {
    await script.start('canary:5')
    await script.after('stage-confirmed')
    await script.put(parent)
  }),
  scenario('a person is faster than a step', withRings, async (script) => {
    script.delay('write', 2)
    await script.start('canary:5')
    await script.pass(1)
    await script.decide('paused')
    await script.pass(5)
    await script.decide('resumed')
  }),
  scenario('the leader changes during a step', withRings, async (script) => {
    script.delay('write', 2)
    await script.start('canary:5')
    await script.pass(1)
    script.elect(0)
  }),
  ...forBoth('questions about consumers fail', async (script, stage) => {
    script.leader.failingReads = 1
    await script.start(`${stage}:10`)
    await script.after('stage-confirmed', 1)
    script.leader.failingReads = 2
    script.launch(canary)
  }),
]
