import { test } from 'tap'
import { Database } from '../../storage/database/database.ts'
import { readPastCatalog } from '../../storage/read/past-catalog.ts'
import { readPastKeys, readPastValue } from '../../storage/read/past-values.ts'
import { planRevert } from '../../storage/plan/revert.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import type { Command, Operation, WriteCommand } from '../../model/types.ts'
import { beginning, write } from '../support/database/arbitrary-commands.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

type Step = { then: Operation } | { trim: number } | 'restart'

const place = { tenant: fc.constantFrom('a', 'b', 'a/x'), collection: fc.constantFrom('c', 'd') }
const key = fc.constantFrom('k', 'kk', 'ключ')
const operationOf = <Type extends Operation['type'], Rest>(type: Type, rest: { [Name in keyof Rest]: fc.Arbitrary<Rest[Name]> }) => (
  fc.record({ type: fc.constant(type), ...rest }))

const renaming = operationOf('tenant-rename', { tenant: place.tenant, name: place.tenant })
const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 12, arbitrary: operationOf('put', { ...place, key, data: fc.nat({ max: 9 }).map((value) => Buffer.from(String(value))) }) },
  { weight: 4, arbitrary: operationOf('delete', { ...place, key }) },
  { weight: 3, arbitrary: operationOf('tenant-create', { tenant: place.tenant }) },
  { weight: 1, arbitrary: operationOf('tenant-delete', { tenant: place.tenant, recursive: fc.constant(true) }) },
  { weight: 4, arbitrary: operationOf('collection-create', place) },
  { weight: 1, arbitrary: operationOf('collection-delete', { ...place, recursive: fc.constant(true) }) }
)

/** Each operation is a write of its own, so that an invalid operation rejects no other one. */
const stepsWith = (then: fc.Arbitrary<Operation>): fc.Arbitrary<Step[]> => fc.array(fc.oneof(
  { weight: 30, arbitrary: fc.record({ then }) },
  { weight: 2, arbitrary: fc.record({ trim: fc.integer({ min: 1, max: 40 }) }) },
  { weight: 1, arbitrary: fc.constant('restart' as const) }
), { maxLength: 60, size: 'max' })

test('reads every earlier state that the history covers', async (t) => {
  const operations = fc.oneof({ weight: 20, arbitrary: operation }, { weight: 1, arbitrary: renaming })
  await holds(t, fc.asyncProperty(stepsWith(operations), async (steps) => {
    const { database, states } = await run(steps)
    for (const [revision, state] of states) assertEqual(await stateAt(database, revision), state, `revision ${revision}`)
  }), { numRuns: 200 })
})

test('reverts tenants to an earlier state', async (t) => {
  await holds(t, fc.asyncProperty(stepsWith(operation), fc.nat(), async (steps, choice) => {
    const { database, states } = await run(steps)
    const [revision, state] = states[choice % states.length]!
    const past = await readPastCatalog(database, revision)
    const tops = [...past.tenants()].filter(({ parent }) => parent === 0).map(({ name }) => name)
    for (const tenant of tops) {
      const { changes, compare } = await planRevert(database, { tenant, descendants: true }, revision)
      const then = changes.map(({ before, ...change }) => change)
      const [outcome] = await apply(database, { kind: 'write', timestamp: database.timestamp, compare, then })
      if (outcome?.ok !== true) throw new Error(`the revert failed: ${JSON.stringify(outcome)}`)
    }
    assertEqual(contentOf(await stateAt(database, database.revision), tops), contentOf(state, tops), `revert to ${revision}`)
  }), { numRuns: 200 })
})

/** Executes the steps. Returns all states that the history still covers, by revision. */
async function run (steps: Step[]): Promise<{ database: Database, states: Array<[revision: number, state: string]> }> {
  const store = new MemoryStore()
  let database = await Database.open(store)
  const states = new Map<number, string>()
  await apply(database, beginning)
  for (const step of steps) {
    const { timestamp } = database
    if (step === 'restart') database = await Database.open(store)
    else if ('trim' in step) await apply(database, { kind: 'trim', timestamp, firstRevision: step.trim })
    else await apply(database, { kind: 'write', timestamp, compare: [], then: [step.then] })
    if (!states.has(database.revision)) states.set(database.revision, await stateAt(database, database.revision))
  }
  if (states.size === 0) states.set(database.revision, await stateAt(database, database.revision))
  return { database, states: [...states].filter(([revision]) => revision >= database.firstRevision - 1) }
}

test('builds the indexes of data from an earlier release', async (t) => {
  await holds(t, fc.asyncProperty(fc.array(write, { maxLength: 30 }), async (writes) => {
    const store = new MemoryStore()
    const original = await Database.open(store)
    for (const command of [beginning, ...writes]) await apply(original, withoutConditions(command))
    const expected = await indexRows(store)
    const batch = store.batch()
    batch.deleteRange('history', allKeys)
    await batch.write()
    await original.buildHistoryIndex()
    assertEqual(await indexRows(store), expected, 'indexes')
  }), { numRuns: 100 })
})

/** Random conditions and expected names would reject most writes. */
function withoutConditions ({ kind, timestamp, then }: WriteCommand): WriteCommand {
  const continues = [{ tenant: 1, collection: 2 }]
  const operations = then.map((one) => one.type === 'collection-create' ? { ...one, continues } : one)
  return { kind, timestamp, compare: [], then: operations }
}

function apply (database: Database, command: Command): ReturnType<Database['apply']> {
  return database.apply([{ index: database.applied.index + 1, term: 1, command }])
}

/** Returns all tenants, collections and values at a revision, one in each line. */
async function stateAt (database: Database, revision: number): Promise<string> {
  const lines: string[] = []
  const catalog = await readPastCatalog(database, revision)
  for (const tenant of catalog.tenants()) {
    lines.push(`${tenant.name} #${tenant.id} #${tenant.revision}`)
    for (const row of catalog.collections(tenant)) {
      lines.push(`${tenant.name} ${row.name} #${row.id}`)
      const ids = { tenant: tenant.id, collection: row.id }
      const { values } = await readPastKeys(database.store, ids, revision, { prefix: '', after: null, limit: 1000, bytesMax: 1e9, scanMax: 1e9 })
      for (const { key, revision: own, data } of values) {
        const single = await readPastValue(database.store, ids, key, revision)
        if (single?.revision !== own) throw new Error(`key ${key} has revision ${own} in the list, but ${single?.revision} alone`)
        lines.push(`${tenant.name} ${row.name} ${key} #${own} ${data.toString()}`)
      }
    }
  }
  return lines.join('\n')
}

/** Returns the part of a state in some top-level tenants, without ids and revisions. */
function contentOf (state: string, tops: string[]): string {
  return state.split('\n').filter((line) => tops.some((top) => line.startsWith(`${top} `) || line.startsWith(`${top}/`)))
    .map((line) => line.replace(/ #\d+/g, '')).join('\n')
}

async function indexRows (store: MemoryStore): Promise<string> {
  const rows: string[] = []
  for await (const { key, value } of store.scan('history', allKeys)) rows.push(`${key.toString('latin1')} ${value.toString('latin1')}`)
  return rows.join('\n')
}

function assertEqual (found: string, expected: string, what: string): void {
  if (found !== expected) throw new Error(`${what}: found\n${found}\nexpected\n${expected}`)
}
