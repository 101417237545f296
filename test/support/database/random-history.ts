import { encodeCollectionUpdate } from '../../../model/collection-update.ts'
import type { Command, Operation } from '../../../model/types.ts'
import { Database } from '../../../storage/database/database.ts'
import { readChanges } from '../../../storage/read/history.ts'
import fc from '../fast-check.ts'
import { MemoryStore } from '../store/memory-store.ts'
import { beginning } from './arbitrary-commands.ts'

export const tenantNames = ['a', 'b', 'a/x', 'a/y', 'a/x/z']
const tenant = fc.constantFrom(...tenantNames)
const place = { tenant, collection: fc.constantFrom('c', 'c', 'd') }
/** The last two keys have another order in UTF-8 than in UTF-16. */
const key = fc.constantFrom('k', 'kk', '\uff21', '\u{1f511}')

const operationOf = (type: Operation['type'], weight: number, rest: Record<string, fc.Arbitrary<unknown>>) => (
  { weight, arbitrary: fc.record({ type: fc.constant(type), ...rest }) as fc.Arbitrary<Operation> })

const step = fc.oneof(
  operationOf('put', 40, { ...place, key, data: fc.nat({ max: 2 }).map((value) => Buffer.from(String(value))) }),
  operationOf('delete', 15, { ...place, key }),
  operationOf('tenant-create', 6, { tenant }),
  operationOf('tenant-rename', 6, { tenant, name: tenant }),
  operationOf('tenant-delete', 2, { tenant, recursive: fc.constant(true) }),
  operationOf('collection-create', 8, place),
  operationOf('collection-delete', 3, { ...place, recursive: fc.constant(true) }),
  operationOf('collection-update', 5, { ...place, data: fc.boolean().map((shared) => encodeCollectionUpdate({ shared })) }),
  { weight: 1, arbitrary: fc.record({ trim: fc.integer({ min: 1, max: 30 }) }) },
  { weight: 1, arbitrary: fc.record({ gapIn: tenant }) }
)

/** Histories with deletions, renames, shared collections, a trimmed start and gaps. */
export const randomHistory = fc.array(step, { minLength: 20, maxLength: 80, size: 'max' })

type Steps = typeof randomHistory extends fc.Arbitrary<infer Value> ? Value : never

/** Returns a database with some tenants and collections, in which the steps were executed. */
export async function databaseWith (steps: Steps): Promise<Database> {
  const database = await Database.open(new MemoryStore())
  const apply = (command: Command) => database.apply([{ index: database.applied.index + 1, term: 1, command }])
  await apply(beginning)
  await apply({ kind: 'cluster-version', timestamp: database.timestamp, version: 2 })
  const start = ['a', 'a/x', 'a/x/z'].flatMap((tenant): Operation[] => [
    { type: 'tenant-create', tenant },
    { type: 'collection-create', tenant, collection: 'c' },
    { type: 'collection-update', tenant, collection: 'c', data: encodeCollectionUpdate({ shared: true }) },
  ])
  for (const step of [...start, ...steps]) {
    const { timestamp } = database
    if ('trim' in step) {
      await apply({ kind: 'trim', timestamp, firstRevision: step.trim })
    } else if ('gapIn' in step) {
      const id = database.catalog.tenant(step.gapIn)?.id
      const own = (await readChanges(database.store, 1, database.revision))
        .filter(({ scope }) => scope.tenants.at(-1) === id)
      await apply({ kind: 'trim-tenants', timestamp, revisions: own.slice(0, 4).map(({ revision }) => revision) })
    } else {
      await apply({ kind: 'write', timestamp, compare: [], then: [step] })
    }
  }
  return database
}
