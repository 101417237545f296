/* Finds out whether an import, such as that of a `git revert`, has the same effect as undos. */
import { Slices } from '../../lib/pacing/slices.ts'
import { normalizedJson } from '../../model/json/normalized-json.ts'
import { parentOf } from '../../model/names.ts'
import type { Authored, Operation } from '../../model/types.ts'
import { readCatalogHistory } from '../read/branch.ts'
import { readPastChange, valueOf } from '../read/past-values.ts'
import { idsOf, type CollectionRow, type Mutation } from '../rows/catalog.ts'
import { tenantNameOf, type Change } from '../rows/change.ts'
import { findNewState, type FindConsumed } from './new-state.ts'
import { planUndo } from './undo.ts'
import { readWholeWrite, type WholeWrite } from './whole-write.ts'

type Database = Parameters<typeof planUndo>[0] & Parameters<typeof findNewState>[0]

export const undoneWritesMax = 10

export interface UndoJudge {
  authored: Authored
  /** Called with each name of a tenant that an undo uses. Throws to refuse the request. */
  assertAllowed: (tenant: string) => void
  findConsumed: FindConsumed
}

/**
 * Returns the writes that some operations take back in their tenants and the descendants. Returns
 * null if the operations do more or less, or if one undo is more than a return to earlier values.
 *
 * @param operations refer to tenants by name
 * @throws Problem, like `readWholeWrite` and `planUndo`
 */
export async function findUndoneWrites (
  database: Database, operations: readonly Operation[], judge: UndoJudge
): Promise<WholeWrite[] | null> {
  const tenants = [...new Set(operations.map(({ tenant }) => tenant!))]
  const select = selectorOf(database, tenants)
  const writes: WholeWrite[] = []
  const undos: Operation[][] = []
  for (const inside of await lastRevisionsOf(database, operations)) {
    if (writes.some(({ previous, revision }) => previous < inside && inside <= revision)) continue
    if (writes.length === undoneWritesMax) return null
    const write = await readWholeWrite(database, inside, select)
    const undo = await planUndo(database, write, { ...judge, needsDescendants: true })
    if (await findNewState(database, write, undo, judge.findConsumed) !== null) return null
    writes.push(write)
    undos.push(undo.changes)
  }
  const [wanted, possible] = [await effectsOf(operations), await effectsOf(undos.flat())]
  return wanted.join() === possible.join() ? writes : null
}

/** A deleted tenant keeps the name that it has in the change. */
function selectorOf ({ catalog }: Database, tenants: string[]): (change: Change) => boolean {
  const ids = new Set(tenants.map((name) => catalog.tenantByName(name)?.id))
  const deleted = new Set(tenants.filter((name) => catalog.tenantByName(name) === null))
  return (change) => {
    if (change.scope.tenants.some((id) => ids.has(id))) return true
    let name = deleted.size === 0 ? '' : tenantNameOf(change) ?? ''
    while (name !== '' && !deleted.has(name)) name = parentOf(name)
    return name !== ''
  }
}

/** Returns the revisions that the operations can take back. */
async function lastRevisionsOf (
  database: Database, operations: readonly Operation[]
): Promise<number[]> {
  const { catalog } = database
  const slices = new Slices()
  const found: Array<number | undefined> = []
  const others: Operation[] = []
  for (const operation of operations) {
    if (slices.isOver) await slices.next()
    const { type, tenant, collection = '', key } = operation
    const node = catalog.tenantByName(tenant!)
    const row = node?.collections.get(collection)
    if (type === 'tenant-delete') found.push(node?.id)
    else if (key === undefined) others.push(operation)
    else if (row !== undefined) found.push(await replacementOf(database, row, operation))
  }
  return found.concat(await lastCatalogChanges(database, others)).flatMap((each) => each ?? [])
}

/** Returns the last revision that has replaced the value which an operation gives a key. */
async function replacementOf (
  { store, revision }: Database, row: CollectionRow, { key = '', data }: Operation
): Promise<number | undefined> {
  const textOf = (json: Buffer | undefined): string | undefined => json && normalizedJson(json)
  let change = await readPastChange(store, idsOf(row), key, revision)
  for (let count = 0; change !== null && count < undoneWritesMax; count++) {
    const before = await readPastChange(store, idsOf(row), key, change.revision - 1)
    if (textOf(valueOf(before)?.data) === textOf(data)) return change.revision
    change = before
  }
  return undefined
}

/** Returns the last revision that has created, updated or deleted each tenant and collection. */
async function lastCatalogChanges (database: Database, operations: Operation[]): Promise<number[]> {
  if (operations.length === 0) return []
  const references = [...new Set(operations.map(({ tenant }) => tenant!))]
  const { steps } = await readCatalogHistory(database, { references }, database.firstRevision)
  const newest = new Map<string, number>()
  for (const { revision, mutations } of steps.toReversed()) {
    for (const mutation of mutations) newest.set(placeIn(mutation), revision)
  }
  const idOf = (name: string): number | undefined => database.catalog.tenantByName(name)?.id
  return operations.flatMap(({ tenant = '', collection }) => {
    const place = collection === undefined
      ? `tenant ${idOf(parentOf(tenant)) ?? 0} ${tenant.split('/').at(-1)}`
      : `collection ${idOf(tenant)} ${collection}`
    return newest.get(place) ?? []
  })
}

/** Returns the kind, the id of the parent and the name. */
function placeIn (mutation: Mutation): string {
  if (mutation.kind === 'collection') return `collection ${mutation.tenant} ${mutation.name}`
  return `tenant ${mutation.row?.parent} ${mutation.row?.segment}`
}

/** Returns sorted texts. A deleted collection loses its schemas, with or without a change. */
async function effectsOf (operations: readonly Operation[]): Promise<string[]> {
  const placeOf = ({ tenant, collection }: Operation): string => `${tenant}\n${collection}`
  const deleted = new Set(operations.filter(({ type }) => type === 'collection-delete').map(placeOf))
  const slices = new Slices()
  const effects: string[] = []
  for (const operation of operations) {
    if (slices.isOver) await slices.next()
    const { type, key, data, ring, ttlSeconds, lease } = operation
    if (type === 'collection-update' && deleted.has(placeOf(operation))) continue
    const value = data && normalizedJson(data)
    effects.push(JSON.stringify([type, placeOf(operation), key, value, ring, ttlSeconds, lease]))
  }
  return effects.sort()
}
