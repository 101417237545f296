import type { FastifyInstance } from 'fastify'
import type { Limits } from '../../http/limits.ts'

/** Returns a copy of the schema. Replaces each `limits` function with the keywords that the function returns. */
export function applyLimits (schema: unknown, config: FastifyInstance['config']): unknown {
  if (Array.isArray(schema)) return schema.map((item) => applyLimits(item, config))
  if (typeof schema !== 'object' || schema === null) return schema
  return Object.fromEntries(Object.entries(schema).flatMap(([name, value]) => (
    name === 'limits' && typeof value === 'function'
      ? Object.entries((value as Limits)(config))
      : [[name, applyLimits(value, config)]])))
}
