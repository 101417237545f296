import { performance } from 'node:perf_hooks'
import { prefixOfPattern } from '../../../model/key-pattern.ts'
import { Problem } from '../../../model/problem.ts'
import { violationsMax, type Violation, type Violations } from '../../../model/schema-violation.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import type { Operation, StoredValue } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readKeys, type KeysPage } from '../../../storage/read/values.ts'
import type { Catalog, SchemaRow, TenantNode } from '../../../storage/rows/catalog.ts'
import type { BoundValue } from './bindings.ts'
import { newRevision, schemaEditsOf } from './edits.ts'

/** A schema that a write sets. */
export interface NewSchema {
  tenant: TenantNode
  collection: string
  row: SchemaRow
}

export interface ExistingCheck {
  check: (values: readonly BoundValue[]) => Promise<Violations>
  isWanted: () => boolean
  /** Time for all schemas of the write. */
  seconds: number
  /** The violations of the values that the write puts. */
  found: Violations
}

const page = { limit: 1000, bytesMax: 1024 * 1024, scanMax: 2000 }

/** Omits tenants that the write creates. They have no values, and their locks hold other writes back. */
export function newSchemasOf (catalog: Catalog, operations: readonly Operation[]): NewSchema[] {
  const schemas: NewSchema[] = []
  for (const [collection, byTenant] of schemaEditsOf(catalog, operations) ?? []) {
    for (const [name, rows] of byTenant) {
      const tenant = catalog.tenantByName(name)
      if (tenant === null) continue
      for (const row of rows) if (row.revision === newRevision) schemas.push({ tenant, collection, row })
    }
  }
  return schemas
}

/**
 * Checks the stored values that the new schemas of a write would bind, in their tenants and in all descendants. Leaves
 * out the values that the write replaces or deletes.
 *
 * @throws Problem SCHEMA_VIOLATED, also for `found`; SCHEMA_TOO_SLOW after `seconds`; the problems of `check`
 */
export async function assertExistingValues (
  database: Database, operations: readonly Operation[], { check, isWanted, seconds, found }: ExistingCheck
): Promise<void> {
  const deadline = performance.now() + seconds * 1000
  const violations: Violation[] = [...found.violations]
  let { truncated } = found
  for await (const { schema, values } of remainingValues(database, operations)) {
    if (performance.now() > deadline || !isWanted()) {
      const { tenant, collection, row: { pattern } } = schema
      if (violations.length === 0) throw new Problem('SCHEMA_TOO_SLOW', { from: tenant.name, collection, pattern, existingSeconds: seconds })
      truncated = true
      break
    }
    const more = await check(values)
    violations.push(...more.violations)
    truncated ??= more.truncated
    if (violations.length <= violationsMax) continue
    truncated = true
    break
  }
  if (violations.length === 0) return
  throw new Problem('SCHEMA_VIOLATED', {
    violations: violations.slice(0, violationsMax),
    ...truncated && { truncated },
    ...found.violations.length === 0 && { existing: true },
  })
}

async function * remainingValues (
  database: Database, operations: readonly Operation[]
): AsyncGenerator<{ schema: NewSchema, values: BoundValue[] }> {
  const { catalog } = database
  const schemas = newSchemasOf(catalog, operations)
  if (schemas.length === 0) return
  const written = new Set(operations.flatMap(({ tenant, collection, key, keepPrevious }) => (
    key === undefined || keepPrevious ? [] : JSON.stringify([catalog.tenant(tenant!)?.id, collection, key]))))
  const remains = ({ path, collection, key }: BoundValue): boolean => (
    !written.has(JSON.stringify([path.at(-1), collection, key])))
  const slices = new Slices()
  for (const schema of schemas) {
    if (slices.isOver) await slices.next()
    for await (const values of pagesOf(database, schema)) yield { schema, values: values.filter(remains) }
  }
}

/** A previous value returns without a check, so it must fit the new schema too. */
function withPrevious (value: StoredValue): Array<Pick<StoredValue, 'key' | 'data'>> {
  const { key, previousJson } = value
  return previousJson === undefined ? [value] : [value, { key, data: Buffer.from(previousJson) }]
}

/** Combines the values of small collections, because each job of a worker has a fixed cost. */
async function * pagesOf (
  database: Database, { tenant, collection, row: schema }: NewSchema
): AsyncGenerator<BoundValue[]> {
  const sources = [{ from: tenant.name, schemas: [schema] }]
  const prefix = prefixOfPattern(schema.pattern)
  const slices = new Slices()
  let values: BoundValue[] = []
  let [bytes, reads] = [0, 0]
  for (const { id, name, path, collections } of [...database.catalog.tenants(tenant)]) {
    const row = collections.get(collection)
    if (row === undefined || database.usage.collection(id, row.id).keys === 0) continue
    let after: string | null = null
    do {
      if (slices.isOver) await slices.next()
      const found: KeysPage = await readKeys(database.store, id, row.id, { ...page, prefix, after })
      for (const { key, data } of found.values.flatMap(withPrevious)) {
        values.push({ tenant: name, path, collection, key, data, sources })
        bytes += data.length
      }
      after = found.next
      if (after === null && values.length < page.limit && bytes < page.bytesMax && ++reads < 100) continue
      yield values
      values = []
      bytes = reads = 0
    } while (after !== null)
  }
  if (values.length > 0) yield values
}
