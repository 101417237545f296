import type { FastifyInstance } from 'fastify'
import type { Static } from 'typebox'
import { schemaBytesMax, schemasMax } from '../../../../model/collection-update.ts'
import { timestampText } from '../../../../model/json/raw-json.ts'
import { patternBytesMax } from '../../../../model/key-pattern.ts'
import { Type } from '../../../../lib/schema-type.ts'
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

export const fields = { tenant: 'tenant', collection: 'collection', message: '/message' }

export function toWritten ({ written: [change] }: SuccessfulOutcome): Written {
  return { revision: change!.revision, timestamp: timestampText(change!.timestamp) }
}
