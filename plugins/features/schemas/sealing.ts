import { matchesPattern } from '../../../model/key-pattern.ts'
import type { Violation } from '../../../model/schema-violation.ts'
import { isSealed, isSealedFor, readEnvelope } from '../../../model/sealed/format.ts'
import type { SchemaRow } from '../../../storage/rows/catalog.ts'
import type { BoundValue } from './bindings.ts'

const known = new WeakMap<SchemaRow, boolean>()

/** Returns true for a schema with `"x-sealed": true`. */
export function requiresSealing (schema: SchemaRow): boolean {
  let isRequired = known.get(schema)
  if (isRequired === undefined) {
    isRequired = (JSON.parse(schema.text) as { 'x-sealed'?: unknown })['x-sealed'] === true
    known.set(schema, isRequired)
  }
  return isRequired
}

/** Returns null unless a schema requires a sealed value, and the value is none. Never contains a part of the value. */
export function sealingViolation (value: BoundValue): Violation | null {
  const { tenant, collection, key } = value
  for (const { from, schemas } of value.sources) {
    const schema = schemas.find((each) => requiresSealing(each) && matchesPattern(each.pattern, key))
    if (schema === undefined) continue
    const excerpt = faultOf(value)
    if (excerpt === null) return null
    const fault = { pointer: '', rule: 'x-sealed', message: 'must be sealed', excerpt }
    return { tenant, collection, key, ...fault, pattern: schema.pattern, from }
  }
  return null
}

function faultOf (value: BoundValue): string | null {
  if (!isSealed(value.data)) return 'plain text'
  const envelope = readEnvelope(value.data.toString())
  if (envelope === null) return 'a damaged sealed value'
  return isSealedFor(envelope, value) ? null : 'a value that was sealed for another key'
}
