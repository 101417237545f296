import type { FastifyInstance } from 'fastify'
import { collectionBytesMax, messageBytesMax, segmentBytesMax, segmentsMax, tenantBytesMax } from '../../model/names.ts'

/**
 * Returns JSON Schema keywords for the OpenAPI document, for example a limit from the settings. The schema of a request
 * contains this function as `limits`. The validator ignores `limits`, because the routes themselves check these rules.
 * The error of a route contains the name of the setting.
 *
 * JSON Schema counts characters, and the node counts bytes of UTF-8. Both numbers are equal for ASCII text.
 */
export type Limits = (config: FastifyInstance['config']) => Record<string, unknown>

/**
 * Pattern of a revision in text. After a restore, revisions have 16 digits. JavaScript numbers represent all these
 * integers exactly.
 */
export const revisionPattern = '(0|[1-9][0-9]{0,14}|[1-8][0-9]{15})'

const control = '\\x00-\\x1f\\x7f-\\x9f'

/** @see validateKey */
export const keyLimits: Limits = ({ keyBytesMax }) => ({
  minLength: 1, maxLength: keyBytesMax, pattern: `^(?!\\.\\.?$)[^${control}]*$`,
})

/** @see validateTag */
export const tagLimits: Limits = ({ tagBytesMax }) => ({ minLength: 1, maxLength: tagBytesMax, pattern: `^[^${control}]*$` })

/** @see validateMessage */
export const messageLimits: Limits = () => ({ minLength: 1, maxLength: messageBytesMax, pattern: `^[^${control}]*$` })

export const tagsLimits: Limits = ({ tagsMax }) => ({ maxItems: tagsMax })

/** @see validateReference */
export const referenceLimits: Limits = () => ({ minLength: 1, maxLength: tenantBytesMax })

const edge = `[^\\s/\\\\${control}]`
const inner = `[^/\\\\\\u2028\\u2029${control}]`
const noDots = '(?!(.*/)?\\.\\.?(/|$))'

/** @see validateTenantName */
export const tenantNameLimits: Limits = () => {
  const segment = `${edge}(${inner}{0,${segmentBytesMax - 2}}${edge})?`
  return {
    minLength: 1,
    maxLength: tenantBytesMax,
    pattern: `^(?!_|[0-9]+$)${noDots}${segment}(/${segment}){0,${segmentsMax - 1}}$`,
  }
}

/** @see validateCollectionName */
export const collectionNameLimits: Limits = () => {
  const segment = `${edge}(${inner}*${edge})?`
  return { minLength: 1, maxLength: collectionBytesMax, pattern: `^(?!_)${noDots}${segment}(/${segment})*$` }
}

export const pageLimits: Limits = ({ pageChangesMax }) => ({ maximum: pageChangesMax })

export const batchLimits: Limits = ({ batchChangesMax }) => ({ maxItems: batchChangesMax })

export const expiryLimits: Limits = () => ({
  not: { required: ['ttlSeconds', 'lease'] },
  anyOf: [{ required: ['ttlSeconds'] }, { properties: { keepPrevious: { const: false } } }],
})

/** States which fields a change in a batch or transaction must have. */
export const changeLimits: Limits = (config) => ({
  dependentRequired: { collection: ['tenant'], key: ['tenant', 'collection'], ttlSeconds: ['key'], lease: ['key'] },
  ...expiryLimits(config),
  if: { properties: { type: { const: 'delete' } }, required: ['type'] },
  then: { properties: { data: false, ttlSeconds: false, lease: false }, required: ['tenant', 'collection', 'key'] },
})
