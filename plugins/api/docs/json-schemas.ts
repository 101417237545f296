import type { FastifySchema } from 'fastify'

/**
 * Returns the schema of a plugin's route without the parts from a library such as Zod or Joi. Swagger would describe
 * the members of such an object as parameters.
 */
export function onlyJsonSchemas ({ response, ...parts }: FastifySchema = {}): FastifySchema {
  const responses = withoutForeign(response ?? {})
  return { ...withoutForeign(parts), ...Object.keys(responses).length > 0 && { response: responses } }
}

function withoutForeign (parts: object): object {
  return Object.fromEntries(Object.entries(parts).filter(([, part]) => !isForeign(part)))
}

/** These libraries share the interface of https://standardschema.dev. `content` has a schema for each media type. */
function isForeign (part: unknown): boolean {
  const { '~standard': standard, content = {} } = Object(part)
  return standard !== undefined || Object.values<{ schema?: unknown }>(content).some(({ schema }) => isForeign(schema))
}
