import { count } from '../../../lib/amounts.ts'
import { describeViolation } from '../../../model/schema-violation.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter, sentence } from '../../http/problems/words.ts'

export const schemaErrors = {
  SCHEMA_NOT_FOUND: {
    status: 404,
    title: 'Schema not found',
    detail: ({ tenant, collection, pattern }) => `Collection ${quoted(collection)} of tenant ${quoted(tenant)} has no schema for the pattern ` +
      `${quoted(pattern)}. List its schemas to see their patterns, and the tenants to which they belong.`,
    example: { tenant: 'acme', collection: 'config', pattern: 'db.*' },
  },
  INVALID_SCHEMA: {
    status: 422,
    title: 'Invalid schema',
    detail: ({ reason }) => `The schema is invalid: ${sentence(reason)}`,
    example: { reason: '/properties/retries/minimum must be number' },
  },
  SCHEMA_VIOLATED: {
    status: 422,
    title: 'Schema violation',
    detail: ({ violations: [first, ...others], existing }) => `${existing ? 'Existing values violate the new' : 'The write violates a'} schema` +
      `${first === undefined ? '' : `: ${describeViolation(first)}`}${others.length === 0 ? '' : `, and ${others.length} more in \`violations\``}. ` +
      `Nothing was written. Correct the values${existing ? ', or set the schema with force=true' : ' or the schema'}.`,
    example: {
      violations: [{
        tenant: 'acme', collection: 'config', key: 'http', pointer: '/timeoutMs', rule: 'type', message: 'must be integer', value: '25O', pattern: 'http', from: 'acme',
      }],
    },
  },
  SCHEMA_TOO_SLOW: {
    status: 422,
    title: 'Schema check too slow',
    detail: ({ from, collection, pattern, existingSeconds }) => `The check against the schema ${quoted(pattern)} of collection ${quoted(collection)} ` +
      `of tenant ${quoted(from)} takes too long. Nothing was written. ${existingSeconds === undefined
        ? 'Simplify its patterns, references and alternatives, or write a smaller value.'
        : `The existing values need more than ${count(existingSeconds, 'second')}. Check them with a dry run, which has more time, then force the schema.`}`,
    example: { from: 'acme', collection: 'config', pattern: 'db.*' },
  },
  SCHEMA_CHECKS_BUSY: {
    status: 503,
    title: 'Too many schema checks',
    detail: ({ waitSeconds }) => `No worker was available for a schema check within ${count(waitSeconds, 'second')}. Nothing was written. ` +
      'Retry shortly. If the error persists, simplify the slow schemas.',
    headers: () => retryAfter(1),
    example: { waitSeconds: 5 },
  },
} satisfies Partial<ErrorTable>
