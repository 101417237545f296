import { hiddenText } from './sealed/format.ts'
import { looksSecret } from './sealed/looks-secret.ts'

/** A part of a value that breaks a rule of a schema. */
export interface Fault {
  /** JSON pointer into the value. */
  pointer: string
  /** The keyword of the schema, `false` or `duplicateMember`. */
  rule: string
  message: string
  /** The part at `pointer`. Absent if `excerpt` is set. */
  value?: unknown
  /** The start of the JSON text of a part that is long, or that has a number that a double cannot hold. */
  excerpt?: string
}

export interface Violation extends Fault {
  tenant: string
  collection: string
  key: string
  /** The key pattern of the schema. */
  pattern: string
  /** The tenant that has the schema. */
  from: string
}

export interface Violations {
  violations: Violation[]
  /** The list may be incomplete. */
  truncated?: boolean
}

export const violationsMax = 100

/** Returns one line, such as `acme/config http: /timeoutMs must be integer (type), found "25O"`. */
export function describeViolation (violation: Violation): string {
  const { tenant, collection, key, pointer, rule, message, value, excerpt } = violation
  const part = pointer === '' ? 'the value' : JSON.stringify(pointer).slice(1, -1)
  const found = excerpt ?? JSON.stringify(value)
  const isSecret = looksSecret(pointer === '' ? key : pointer.replace(/.*\//s, ''), found ?? '')
  return `${tenant}/${collection.replaceAll('/', '%2F')} ${key}: ${part} ${message} (${rule}), found ${isSecret ? hiddenText : found}`
}
