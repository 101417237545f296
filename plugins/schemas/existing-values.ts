import { performance } from 'node:perf_hooks'
import { prefixOfPattern } from '../../model/key-pattern.ts'
import { Problem } from '../../model/problem.ts'
import { violationsMax, type Violation, type Violations } from '../../model/schema-violation.ts'
import { Slices } from '../../model/slices.ts'
import type { Database } from '../../storage/database/database.ts'
import { readKeys, type KeysPage } from '../../storage/read/values.ts'
import type { TenantNode } from '../../storage/rows/catalog.ts'
import type { BoundValue } from './bindings.ts'
import type { SchemaChecker } from './checker.ts'

/** A schema that a write sets. */
export interface NewSchema {
  tenant: TenantNode
  collection: string
  pattern: string
  text: string
}

const page = { limit: 1000, bytesMax: 1024 * 1024, scanMax: 2000 }

/**
 * Checks the stored values that a new schema would bind, in its tenant and in all descendants.
 *
 * @throws Problem SCHEMA_VIOLATED; SCHEMA_TOO_SLOW after `seconds`; the problems of `SchemaChecker.check`
 */
export async function assertExistingValues (
  database: Database, checker: SchemaChecker, schema: NewSchema, seconds: number, isWanted: () => boolean
): Promise<void> {
  const deadline = performance.now() + seconds * 1000
  const violations: Violation[] = []
  let truncated: Violations['truncated']
  for await (const values of pagesOf(database, schema)) {
    if (performance.now() > deadline || !isWanted()) {
      const { tenant, collection, pattern } = schema
      if (violations.length === 0) throw new Problem('SCHEMA_TOO_SLOW', { from: tenant.name, collection, pattern, existingSeconds: seconds })
      truncated = true
      break
    }
    const found = await checker.check(values, isWanted)
    violations.push(...found.violations)
    truncated ??= found.truncated
    if (violations.length <= violationsMax) continue
    truncated = true
    break
  }
  if (violations.length === 0) return
  throw new Problem('SCHEMA_VIOLATED', { violations: violations.slice(0, violationsMax), ...truncated && { truncated }, existing: true })
}

/** Combines the values of small collections, because each job of a worker has a fixed cost. */
async function * pagesOf (
  database: Database, { tenant, collection, pattern, text }: NewSchema
): AsyncGenerator<BoundValue[]> {
  const sources = [{ from: tenant.name, schemas: [{ pattern, revision: 0, text }] }]
  const prefix = prefixOfPattern(pattern)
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
      for (const { key, data } of found.values) {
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
