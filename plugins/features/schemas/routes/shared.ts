import type { FastifyInstance } from 'fastify'
import type { Static } from 'typebox'
import { schemaBytesMax, schemasMax } from '../../../../model/collection-update.ts'
import { timestampText } from '../../../../model/json/raw-json.ts'
import { patternBytesMax } from '../../../../model/key-pattern.ts'
import { Type } from '../../../../lib/schema-type.ts'
import { violationsMax } from '../../../../model/schema-violation.ts'
import { keyLimits } from '../../../http/limits.ts'
import { collectionParams, type written } from '../../../http/route-schemas.ts'
import type { SuccessfulOutcome } from '../../../writes/index.ts'

export type Written = Static<typeof written>

export const collectionRoute = '/tenants/:tenant/collections/:collection'
export const schemaRoute = `${collectionRoute}/schemas/:pattern`

export const patternPurpose = 'Selects the keys. `*` matches any characters.'

export const schemaParams = (example: string) => Type.Object({
  ...collectionParams().properties,
  pattern: Type.String({
    description: patternPurpose, examples: [example], limits: (config: FastifyInstance['config']) => ({ ...keyLimits(config), maxLength: patternBytesMax }),
  }),
})

export const jsonSchema = Type.Unsafe<unknown>({
  type: ['object', 'boolean'],
  description: `A JSON Schema of version 2020-12, or of draft-07 if \`$schema\` says so. A collection can have ${schemasMax} schemas with ${schemaBytesMax / 1024} KiB in total.`,
})

export const exampleSchema = { type: 'object', properties: { retries: { type: 'integer', maximum: 10 } } }

export const from = Type.String({ description: 'Name of the tenant that has the schema.' })

export const violations = Type.Array(Type.Object({
  tenant: Type.String({ description: 'Name of the tenant of the value.' }),
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
  pointer: Type.String({ description: 'JSON pointer to the invalid part of the value. Empty for the whole value.' }),
  rule: Type.String({ description: 'The keyword of the schema, `false` or `duplicateMember`.' }),
  message: Type.String({ description: 'The requirement of the rule.' }),
  value: Type.Optional(Type.Any({ description: 'The invalid part. Absent if `excerpt` is set.' })),
  excerpt: Type.Optional(Type.String({ description: 'The start of the JSON text of a part that is long, or that has a number that a double cannot hold. For the rule `x-sealed`, a description that reveals nothing of the value.' })),
  pattern: Type.String({ description: 'Key pattern of the schema.' }),
  from,
}), { maxItems: violationsMax, description: 'The broken rules. The error `SCHEMA_VIOLATED` has the same list.' })

export const truncated = Type.Optional(Type.Boolean({ description: 'True if `violations` may be incomplete.' }))

export const fields = { tenant: 'tenant', collection: 'collection', message: '/message' }

export function toWritten ({ written: [change] }: SuccessfulOutcome): Written {
  return { revision: change!.revision, timestamp: timestampText(change!.timestamp) }
}
