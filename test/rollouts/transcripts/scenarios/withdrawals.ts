/* The way back after an abort, and before a second attempt. */
import { parent, type Script, type Setup } from '../script.ts'
import { scenario } from './scenario.ts'

const eight: Setup = { processes: { [parent]: 8 } }

const unready = { state: 'unready', unreadyAt: -Infinity, recoveredAt: -Infinity, readyAt: -Infinity } as const

async function tryEverywhere (script: Script, stages = '100%:60'): Promise<void> {
  await script.start(stages)
  await script.after('stage-confirmed', 1)
}

/** The processes do not confirm the end of their trial. */
function stick (script: Script, isStuck = true): void {
  script.note(isStuck ? 'the processes stop confirming' : 'the processes confirm again')
  for (const process of script.leader.processes.all) {
    process.stuckWith = isStuck ? process.trial : undefined
  }
}

/** `play` starts while the second wave waits for the first. */
function duringWithdrawal (title: string, play: (script: Script) => Promise<void> | void) {
  return scenario(title, eight, async (script) => {
    await tryEverywhere(script)
    stick(script)
    await script.abort()
    await script.pass(5)
    await play(script)
  })
}

export const withdrawals = [
  duringWithdrawal('a wave waits for the one before it, under a new leader', async (script) => {
    script.elect()
    await script.pass(10)
    stick(script, false)
  }),
  duringWithdrawal('no process ever confirms', () => {}),
  duringWithdrawal('the deadline ends the waves', (script) => script.skipDays(1)),
  duringWithdrawal('a write to the key ends the waves', (script) => script.put(parent)),
  duringWithdrawal('a restore ends the waves', (script) => script.restore()),
  duringWithdrawal('a new rollout of the key waits', async (script) => {
    await script.start('100%:4')
    await script.pass(10)
    stick(script, false)
  }),
  ...[3, 5].map((count) => scenario(`${count} of 8 processes are unready`, eight, async (script) => {
    await tryEverywhere(script)
    stick(script)
    for (const process of script.leader.processes.all.slice(0, count)) process.probe = unready
    await script.abort()
    await script.pass(5)
    stick(script, false)
  })),
  scenario('a node is silent', eight, async (script) => {
    await tryEverywhere(script)
    script.setCluster({ isNodeSilent: true })
    script.end('picked', 'missing', 3)
    await script.abort()
    await script.pass(10)
    script.reconnect()
    script.setCluster({ isNodeSilent: false })
  }),
  scenario('a health check fails', eight, async (script) => {
    await tryEverywhere(script, '100%:60:errors')
    script.health('failed')
  }),
  scenario('a second attempt follows the waves', eight, async (script) => {
    await script.start('100%:20')
    await script.start('100%:20', 'OTHER')
    await script.after('stage-confirmed', 1)
    script.leader.processes.all[0]!.values = 'rejected'
    await script.after('retried', 0.1)
    script.setProcesses(parent, { values: 'applied' })
  }),
  scenario('cluster version 4 has no waves', { ...eight, clusterVersion: 4 }, async (script) => {
    await tryEverywhere(script)
    await script.abort()
  }),
]
