import { stringOr } from '../../../model/json/json-text.ts'

const tokens = stringOr(/-?\d[\d.eE+-]*/)

/**
 * Returns a JSON Schema that accepts all values. It has their types, and requires the members that all of them have.
 *
 * @param values JSON texts, at least one
 */
export function inferSchema (values: readonly string[]): object {
  const parsed = values.map((text): unknown => JSON.parse(text.replace(tokens, keepFraction)))
  return { $schema: 'https://json-schema.org/draft/2020-12/schema', ...schemaOf(parsed) }
}

/** A number such as 1.0 shows that fractions are allowed, but would be parsed as an integer. */
function keepFraction (token: string): string {
  if (token.startsWith('"')) return token
  return /^-?\d+$/.test(token) ? '0' : '0.5'
}

function schemaOf (values: readonly unknown[]): object {
  const types = new Set(values.map(typeOf))
  if (types.has('number')) types.delete('integer')
  // Null usually stands for a setting without a value, whose type is unknown.
  if (types.size === 1 && types.has('null')) return {}
  const items = values.filter((value) => Array.isArray(value)).flat()
  const objects = values.filter((value) => typeOf(value) === 'object') as object[]
  const members = new Map<string, unknown[]>()
  for (const [name, value] of objects.flatMap((object) => Object.entries(object))) {
    if (!members.has(name)) members.set(name, [])
    members.get(name)!.push(value)
  }
  const required = [...members].filter(([, all]) => all.length === objects.length).map(([name]) => name)
  return {
    type: types.size === 1 ? [...types][0] : [...types].sort(),
    ...members.size > 0 && { properties: Object.fromEntries([...members].map(([name, all]) => [name, schemaOf(all)])) },
    ...required.length > 0 && { required },
    ...items.length > 0 && { items: schemaOf(items) },
  }
}

function typeOf (value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'array'
  return Number.isInteger(value) ? 'integer' : typeof value
}
