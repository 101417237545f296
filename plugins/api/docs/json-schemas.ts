import type { FastifySchema } from 'fastify'

/**
 * Copies the schemas of a plugin's route, with `{}` in place of those from a library such as Zod. Swagger would
 * describe the members of such an object as parameters.
 */
export function onlyJsonSchemas (schemas: FastifySchema): FastifySchema {
  const copy = withoutForeign(schemas) as FastifySchema
  // Swagger then takes the parameters from the path.
  if (isForeign(schemas.params)) delete copy.params
  return copy
}

function withoutForeign (value: unknown): unknown {
  if (isForeign(value)) return {}
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, withoutForeign(inner)]))
}

/** JSON Schema is plain data. Zod and Joi use classes, and Valibot has the member of https://standardschema.dev. */
function isForeign (value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(value))
  return !isPlain || Object.keys(value).includes('~standard')
}
