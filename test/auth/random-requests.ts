import type { DescribedRoute, Schema } from '../support/openapi.ts'
import type { Random } from '../support/random.ts'

export interface Request {
  method: string
  url: string
  headers?: Record<string, string>
  body?: unknown
}

/** Values for parameters and fields by name. An optional field with the value undefined is omitted. */
export type Values = Record<string, unknown>

/**
 * Returns a random request for a route of the OpenAPI document, and its path and query parameters.
 *
 * @throws Error if neither `values` nor the document has a value for a parameter
 */
export function randomRequest (
  random: Random, { method, path, operation }: DescribedRoute, values: Values
): Request & { parameters: Values } {
  const parameters: Values = {}
  const query = new URLSearchParams()
  const headers: Record<string, string> = {}
  let url = path
  // Requests with few options are more often valid. Requests without options can take the fast path.
  const chance = random.pick([0, 0.2, 0.5, 0.8])
  const valueOf = (name: string, schema: Schema): unknown => {
    if (name in values) return values[name]
    if (schema.enum !== undefined) return random.pick(schema.enum)
    // Beside `properties`, `anyOf` only relates the fields to each other.
    if (schema.anyOf !== undefined && schema.properties === undefined) return valueOf(name, random.pick(schema.anyOf))
    if (schema.type === 'boolean') return random.chance(0.5)
    if (schema.type === 'array') return [valueOf(name, schema.items!)]
    if (schema.properties !== undefined) {
      return Object.fromEntries(Object.entries(schema.properties)
        .filter(([field]) => schema.required?.includes(field) === true || random.chance(field === 'revision' ? 0.9 : chance))
        .map(([field, fieldSchema]) => [field, valueOf(field, fieldSchema)]))
    }
    if (schema.type === 'integer' || schema.type === 'number') return (schema.minimum ?? 0) + random.below(50)
    if (schema.type === 'null') return null
    if (schema.examples !== undefined) return random.pick(schema.examples)
    throw new Error(`${method} ${path}: add a value for "${name}" to the test, or an example to the schema`)
  }
  for (const { name, in: place, required, schema } of operation.parameters ?? []) {
    const value = valueOf(name, schema)
    if (required !== true && (value === undefined || !random.chance(place === 'header' ? chance / 4 : chance))) continue
    if (place === 'header') headers[name] = String(value)
    else parameters[name] = value
    if (place === 'path') url = url.replace(`{${name}}`, encodeURIComponent(String(value)))
    if (place === 'query') query.set(name, String(value))
  }
  const types = Object.keys(operation.responses[200]?.content ?? {})
  if (types.length > 1) headers.accept = random.pick(types)
  const content = operation.requestBody?.content
  if (content !== undefined) headers['content-type'] = random.pick(Object.keys(content))
  const media = content?.['application/json'] ?? content?.[headers['content-type']!]
  const body = media === undefined ? undefined : valueOf('', { examples: [media.example], ...media.schema })
  return { method, url: query.size === 0 ? url : `${url}?${query}`, headers, body, parameters }
}
