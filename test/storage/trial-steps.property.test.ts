import assert from 'node:assert/strict'
import { test } from 'tap'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import { picksOf } from '../../model/trial.ts'
import type { Command, CommandDraft, Operation } from '../../model/types.ts'
import { Database, type CommittedEntry } from '../../storage/database/database.ts'
import { checksumOf } from '../../storage/rows/checksum.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { createRing, trialAction, trialStep, trialVersion, type TrialAction } from '../support/database/arbitrary-proposals.ts'
import { allRows } from '../support/database/filled-database.ts'
import { assertUsage } from '../support/database/usage.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'

const places: Operation[] = [{ type: 'tenant-create', tenant: 'b' }, { type: 'collection-create', tenant: 'b', collection: 'c' }]
const setupFor = (version: CommandDraft): CommandDraft[] => (
  [{ kind: 'bootstrap', clusterId: 'a' }, version, { kind: 'write', compare: [], then: places }, createRing])

const steps = fc.array(fc.record({
  action: trialAction,
  isRepeated: fc.boolean(),
  then: fc.constantFrom('continue', 'continue', 'restart', 'image'),
}), { maxLength: 25, size: 'max' })

/** One rollout after the other. */
class Model {
  isActive = false
  hasOverride = false
  /** The revision of the first wave, and the number of waves. */
  trial: { revision: number, steps: number } | undefined
  /** The number of places that still have the values of an aborted rollout. */
  returning = 0

  /** Returns the changes of keys and the events of a step. */
  step (action: TrialAction, nextRevision: number, version: number): string[] {
    if (this.returning > 0) {
      this.returning--
      return ['event']
    }
    const wasActive = this.isActive
    this.isActive = !wasActive || (!action.startsWith('abort') && action !== 'finish')
    if (!wasActive || action === 'progress') return []
    if (action === 'wave') {
      this.trial = { revision: this.trial?.revision ?? nextRevision, steps: (this.trial?.steps ?? 0) + 1 }
      return ['event']
    }
    const { hasOverride, trial } = this
    this.hasOverride = action === 'ring'
    if (action === 'ring') return hasOverride ? [] : ['put b/canary']
    this.trial = undefined
    if (action === 'abort' && version >= 5) this.returning = trial?.steps ?? 0
    return [trial && this.returning === 0 && 'event', action === 'finish' && 'put b', hasOverride && 'delete b/canary'].flatMap((each) => each || [])
  }
}

test('matches a model of trials, retries and withdrawals, also after restarts and snapshots', async (t) => {
  await holds(t, fc.asyncProperty(trialVersion, steps, async (raise, list) => {
    const rows = new MemoryRows()
    const model = new Model()
    const log: CommittedEntry[] = []
    const changes: string[] = []
    let database = await open(rows, changes)
    const apply = async (draft: CommandDraft): Promise<boolean> => {
      const command = decodeCommand(encodeCommand({ ...draft, timestamp: 1000 + log.length } as Command))
      log.push({ index: log.length + 1, term: 1, command })
      return (await database.apply(log.slice(-1)))[0]!.ok
    }
    for (const draft of setupFor(raise)) assert.ok(await apply(draft))
    for (const { action, isRepeated, then } of list) {
      const write = await trialStep(database, action)
      const canRepeat = model.isActive || model.returning > 0
      const expected = model.step(action, database.revision + 1, raise.version)
      assert.ok(await apply(write))
      if (isRepeated && canRepeat) assert.equal(await apply(write), false)
      assert.deepEqual(changes.splice(0), expected)
      if (then === 'image') await installImage(database, (await createImage(await database.store.view())).chunks)
      if (then === 'restart') database = await database.close().then(() => open(rows, changes))
      const [record] = database.proposals.active.values()
      const { trial, overrides = 0 } = record?.rollout ?? {}
      assert.deepEqual(trial && { revision: trial.revision, steps: trial.steps }, model.trial)
      const [aborted] = database.proposals.withdrawing.values()
      assert.equal(picksOf(aborted?.rollout!.withdrawal).size, model.returning)
      assert.equal(record !== undefined, model.isActive)
      for (const count of [overrides, database.leases.keyCount]) assert.equal(count, Number(model.hasOverride))
      await assertUsage(database.store, database.usage)
    }
    const follower = await Database.open(new MemoryStore())
    await follower.apply(log)
    assert.deepEqual(await contentsOf(follower), await contentsOf(database))
  }), { numRuns: 60 })
})

async function open (rows: MemoryRows, changes: string[]): Promise<Database> {
  const database = await Database.open(new MemoryStore(rows))
  database.onChanges((batch) => {
    for (const { type, tenant, key } of batch.map(({ text }) => JSON.parse(text.toString()))) {
      if (tenant === undefined) changes.push('event')
      else if (key !== undefined) changes.push(`${type} ${tenant}`)
    }
  })
  return database
}

async function contentsOf (database: Database): Promise<unknown> {
  await database.flush()
  return [database.checksum, await checksumOf(await database.store.view()), await allRows(database.store)]
}
