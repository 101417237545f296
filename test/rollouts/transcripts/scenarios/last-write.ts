/* The watch of the last write. */
import { canary, parent, shop, type Script } from '../script.ts'
import type { Run } from '../transcript.ts'
import { scenario } from './scenario.ts'

const undoErrors = ['WRITE_REJECTED', 'HOOK_FAILED', 'PLAN_OUTDATED', 'OUTCOME_UNKNOWN'] as const

const setup = { processes: { [canary]: 1, [parent]: 2, [shop]: 2 } }

/** Plays right after the last write. The processes accept no trial, so no wave comes before it. */
function watch (title: string, play: (script: Script) => Promise<void> | void): Run {
  return scenario(title, setup, async (script) => {
    for (const process of script.leader.processes.all) process.acceptsTrials = false
    await script.start('canary:10')
    await script.after('finished')
    await play(script)
  })
}

function reject (script: Script, tenant = parent): void {
  script.setProcesses(tenant, { values: 'rejected' })
}

export const lastWrite = [
  watch('good after a late confirmation', async (script) => {
    script.setProcesses(parent, { values: 'late' })
    await script.pass(20)
    script.setProcesses(parent, { values: 'applied' })
  }),
  watch('undone at once', (script) => reject(script)),
  watch('undone near the end of the watch', async (script) => {
    await script.pass(9)
    reject(script)
  }),
  watch('undone after a loss', (script) => script.end(parent, 'lost')),
  watch('overdue', (script) => script.setProcesses(parent, { values: 'late' })),
  watch('overdue after a confirmation, with a stall and a new leader', async (script) => {
    await script.pass(5)
    script.setProcesses(parent, { values: 'late' })
    await script.pass(50)
    script.elect()
    await script.pass(50)
    script.stall(100)
  }),
  watch('overdue while consumers reconnect', (script) => {
    script.setCluster({ isNodeSilent: true, isReturning: true })
  }),
  watch('replaced', async (script) => {
    await script.put(parent)
    script.setProcesses('unpicked', { values: 'superseded' })
  }),
  watch('kept, because the earlier values were bad too', (script) => {
    script.setProcesses(parent, { values: 'rejected', wasUnwell: true })
  }),
  watch('restored', (script) => script.restore()),
  watch('the undo conflicts with a later write', async (script) => {
    await script.put(parent)
    reject(script)
  }),
  ...undoErrors.map((code) => (
    watch(`the undo fails with ${code}`, (script) => {
      script.failWrite({ event: 'undone', code, times: 2 })
      reject(script)
    }))),
  watch('the undo times out until the deadline', async (script) => {
    script.failWrite({ event: 'undone', code: 'WRITE_TIMEOUT', times: Infinity })
    script.setProcesses(parent, { values: 'late' })
    await script.pass(205)
    reject(script)
  }),
  ...[shop, parent].flatMap((tenant) => [
    watch(`a failure in ${tenant}, with a protection of ${shop}`, async (script) => {
      await script.protect(shop, 'canary:10')
      reject(script, tenant)
    }),
    watch(`a failure in ${tenant}, with a freeze of ${shop} in a protection`, async (script) => {
      await script.protect(parent, 'canary:10')
      await script.freeze(shop)
      reject(script, tenant)
    }),
  ]),
  watch('a failure outside a protection that the undo does not reach', async (script) => {
    await script.put(shop)
    await script.protect(shop, 'canary:10')
    reject(script)
  }),
  watch('a failure outside a protection whose consumers are late', async (script) => {
    await script.protect(shop, 'canary:10')
    script.setProcesses(shop, { values: 'late' })
    reject(script)
  }),
  watch('the undo conflicts inside a protection', async (script) => {
    await script.put(parent)
    await script.protect(shop, 'canary:10')
    reject(script)
  }),
]
