import type { FastifyInstance } from 'fastify'
import type { Static } from 'typebox'
import { timestampText } from '../../../model/json/raw-json.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Operation, OperationResult } from '../../../model/types.ts'
import { consistency, newMessage, newTags, type writtenKey } from '../../http/route-schemas.ts'
import { inheritQuery } from '../inherit.ts'
import { pastQuery } from '../past-revision.ts'

/** Definitions that the routes of a single key share. */

export const keyRoute = '/tenants/:tenant/collections/:collection/keys/:key'

/** The names of the parameters, for errors. */
export const namesInPath = { tenant: 'tenant', collection: 'collection', key: 'key' }
export const namesInUrl = {
  ...namesInPath, tags: 'tag', message: 'message', ttlSeconds: 'ttlSeconds', keepPrevious: 'keepPrevious', lease: 'lease',
}

export const readQuery = Type.Object({ ...inheritQuery, ...pastQuery, consistency }, { additionalProperties: false })

/** For writes whose body has no room for tags and a message. Some clients can send only ASCII in a header. */
export const notesQuery = {
  tag: Type.Optional({ ...newTags, description: 'Label for filtering the feed. Repeat the parameter for several tags.', examples: [['release']] }),
  message: Type.Optional({ ...newMessage, examples: ['Retry more often'] }),
}

/** Converts the parameters of `notesQuery` to the fields of an operation. */
export function notesOf ({ tag, message }: { tag?: string[], message?: string }): Pick<Operation, 'tags' | 'message'> {
  return { ...(tag === undefined ? {} : { tags: tag }), ...(message === undefined ? {} : { message }) }
}

/** Copies the members or parameters of `newExpiry` to the fields of an operation. */
export function expiryOf (
  { ttlSeconds, keepPrevious, lease }: Pick<Operation, 'ttlSeconds' | 'keepPrevious' | 'lease'>
): Pick<Operation, 'ttlSeconds' | 'keepPrevious' | 'lease'> {
  return {
    ...(ttlSeconds !== undefined && { ttlSeconds }),
    ...(keepPrevious === true && { keepPrevious }),
    ...(lease !== undefined && { lease }),
  }
}

/** Returns the response to a put, for the schema `writtenKey`. */
export function writtenKeyOf (
  { revision, timestamp }: OperationResult, { ttlSeconds }: Operation
): Static<typeof writtenKey> {
  const written = { revision, timestamp: timestampText(timestamp) }
  if (ttlSeconds === undefined) return written
  return { ...written, expiresAt: new Date(timestamp + ttlSeconds * 1000).toISOString() }
}

/** Returns the size of the largest value that a PUT can write. A client could not write a larger value back. */
export function valueBytesMax ({ bodyBytesMax }: FastifyInstance['config']): number {
  return bodyBytesMax - '{"data":}'.length
}
