import { invalidField } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Compare } from '../../../model/types.ts'
import { revisionPattern } from '../../http/limits.ts'
import { etag, writeHeaders } from '../../http/route-schemas.ts'

/** The second part exists only in the tags of reads with `inherit=true`. */
const tagPattern = `"${revisionPattern}(\\.[0-9]{1,10})?"`

export const writeConditions = Type.Object({
  ...writeHeaders.properties,
  'if-match': Type.Optional(Type.String({
    description: 'Writes only if the key is at this revision, given in double quotes. The revision can be that of an inherited value. `*` requires that the tenant itself has the key.',
    examples: ['"1042"'],
    limits: () => ({ pattern: `^(\\*|${tagPattern})$` }),
  })),
  'if-none-match': Type.Optional(Type.String({
    description: 'Writes only if the key does not exist. The only valid value is `*`.', examples: ['*'], limits: () => ({ enum: ['*'] }),
  })),
})

export const readConditions = Type.Object({
  'if-none-match': Type.Optional(Type.String({
    description: 'Returns 304 if the key still has this `ETag`.', examples: ['"1042"'],
  })),
})

export const notModified = Type.Unsafe<undefined>({
  type: 'null', description: 'The key has not changed since the revision in `If-None-Match`.', headers: etag,
})

const exampleListTag = '"5d41402abc4b2a76b9719d911017c592"'

export const listEtag = {
  ETag: Type.String({ description: 'Identifies the content of the page. Send it in `If-None-Match`.', examples: [exampleListTag] }),
}

export const listConditions = Type.Object({
  'if-none-match': Type.Optional(Type.String({
    description: 'Returns 304 if the page still has this `ETag`.', examples: [exampleListTag],
  })),
})

export const listNotModified = Type.Unsafe<undefined>({
  type: 'null', description: 'The page has the `ETag` in `If-None-Match`.', headers: listEtag,
})

const entityTag = new RegExp(`^${tagPattern}$`)

interface Conditions {
  'if-match'?: string | undefined
  'if-none-match'?: string | undefined
}

/**
 * Converts `If-Match` and `If-None-Match` (RFC 9110, sections 13.1.1 and 13.1.2) to conditions of the write.
 *
 * @throws Problem INVALID_FIELD for unsupported values: several tags, or a tag in `If-None-Match`
 */
export function compareOf (headers: Conditions, { tenant, collection, key }: Omit<Compare, 'revision'>): Compare[] {
  const ifMatch = headers['if-match']
  const ifNoneMatch = headers['if-none-match']
  if (ifMatch !== undefined && ifNoneMatch !== undefined) {
    throw invalidField('if-none-match', 'cannot be combined with If-Match')
  }
  if (ifNoneMatch !== undefined) {
    if (ifNoneMatch.trim() !== '*') throw invalidField('if-none-match', 'must be * on a write: the key is then written only if it does not exist')
    return [{ tenant, collection, key, revision: 0 }]
  }
  if (ifMatch === undefined) return []
  if (ifMatch.trim() === '*') return [{ tenant, collection, key, revision: 'exists' }]
  const tag = entityTag.exec(originalTag(ifMatch))?.[1]
  if (tag === undefined) throw invalidField('if-match', 'must be * or one entity tag: the revision in double quotes, such as "12"')
  return [{ tenant, collection, key, revision: Number(tag) }]
}

/** Returns true if `If-None-Match` is `*` or contains the entity tag. */
export function isKnown (ifNoneMatch: string | undefined, current: string): boolean {
  if (ifNoneMatch === undefined) return false
  return ifNoneMatch.split(',').some((tag) => {
    const value = originalTag(tag)
    return value === '*' || value === current
  })
}

/**
 * Returns the entity tag as the node sent it. A proxy that compresses a response changes the tag: nginx adds the prefix
 * `W/`, and Apache httpd adds the suffix `-gzip` or `-br`.
 */
function originalTag (tag: string): string {
  return tag.trim().replace(/^W\//, '').replace(/-(?:gzip|br)"$/, '"')
}
