import t from 'tap'
import type { Command, Settings } from '../../model/types.ts'
import { nextTrim } from '../../plugins/retention/history-limits.ts'
import { Database } from '../../storage/database/database.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import { applyAll } from '../support/database/filled-database.ts'
import fc from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const dayMs = 86_400_000
const limit = (max: number) => fc.option(fc.integer({ min: 1, max }))

interface Step {
  ageDays: number
  bytes: number
}

/** Applies commands until the history is within its limits. Returns the number of commands. */
async function trimAll (database: Database, now: number): Promise<number> {
  for (let count = 0; ; count++) {
    const draft = await nextTrim(database, now)
    if (draft === null) return count
    await applyAll(database, [{ ...draft, timestamp: now } as Command])
  }
}

async function rowBytes (database: Database): Promise<number[]> {
  const sizes: number[] = []
  for await (const { value } of database.store.scan('changes', allKeys)) sizes.push(value.length)
  return sizes
}

t.test('keeps the longest history that is within all limits', async (t) => {
  await fc.assert(fc.asyncProperty(
    fc.array(fc.record<Step>({ ageDays: fc.nat({ max: 20 }), bytes: fc.nat({ max: 500 }) }), { maxLength: 30 }),
    fc.record({ historyDays: limit(20), historyChanges: limit(30), historyBytes: limit(5000) }),
    async (steps, settings: Partial<Settings>) => {
      const now = 1000 * dayMs
      const database = await Database.open(new MemoryStore())
      const ages = steps.map(({ ageDays }) => ageDays).sort((a, b) => b - a)
      await applyAll(database, steps.map(({ bytes }, at) => ({
        kind: 'write', timestamp: now - ages[at]! * dayMs, compare: [], then: [{ type: 'put', data: Buffer.from(`"${'x'.repeat(bytes)}"`) }],
      })))
      const sizes = await rowBytes(database)
      await applyAll(database, [{ kind: 'settings', timestamp: 1, settings }])
      await trimAll(database, now)

      const { historyDays, historyChanges, historyBytes } = settings
      const isWithin = (from: number): boolean => (
        ages.slice(from).every((age) => age <= (historyDays ?? Infinity)) &&
        sizes.length - from <= (historyChanges ?? Infinity) &&
        sizes.slice(from).reduce((sum, bytes) => sum + bytes, 0) <= (historyBytes ?? Infinity))
      const first = Array.from({ length: steps.length + 1 }, (_, at) => at).find(isWithin)!
      t.equal(database.firstRevision, first + 1)
      t.strictSame(await rowBytes(database), sizes.slice(first))
    }
  ), { numRuns: 200 })
})

t.test('deletes the history in small steps if it contains many or large changes', async (t) => {
  for (const [changes, bytes, steps] of [[2500, 1, 3], [20, 1024 * 1024, 7]] as const) {
    const database = await Database.open(new MemoryStore())
    const data = Buffer.from(`"${'x'.repeat(bytes)}"`)
    await applyAll(database, [{ kind: 'write', timestamp: 1, compare: [], then: new Array(changes).fill({ type: 'put', data }) }])
    await applyAll(database, [{ kind: 'settings', timestamp: 1, settings: { historyChanges: 1 } }])
    t.equal(await trimAll(database, 1), steps)
    t.equal(database.usage.total().historyChanges, 1)
  }
})
