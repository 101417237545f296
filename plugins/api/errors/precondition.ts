import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, sentence } from '../../http/problems/words.ts'

/** The data is not as the request expects it. */
export const preconditionErrors = {
  PLAN_OUTDATED: {
    status: 412,
    title: 'Data changed since the preview',
    detail: ({ revision }) => `The data has changed since the preview and is now at revision ${revision}, so the request would make ` +
      'different changes. Nothing was written. Repeat the dry run, check the changes, and send the new `plan`.',
    example: { revision: 1050 },
  },
  PRECONDITION_FAILED: {
    status: 412,
    title: 'Precondition failed',
    detail: ({ tenant, collection, key, revision }) => `Key ${quoted(key)} in collection ${quoted(collection)} of tenant ` +
      `${quoted(tenant)} ${revision === 0 ? 'does not exist' : `is at revision ${revision}`}. Nothing was written. Read the key again, ` +
      'then retry with its current revision.',
    example: { tenant: 'acme', collection: 'settings', key: 'checkout', revision: 12 },
  },
  SETTINGS_CHANGED: {
    status: 412,
    title: 'Cluster settings changed',
    detail: () => 'The cluster settings no longer have the entity tag in If-Match. Nothing was changed. Read the settings again, ' +
      'then retry with their current ETag.',
    example: { expectedHash: '5f1d3a9c0b7e42d68a31c4f09e2b7d55' },
  },
  PATCH_FAILED: {
    status: 409,
    title: 'Patch does not fit the value',
    detail: ({ op, reason }) => `The ${op === undefined ? 'patch' : `operation ${quoted(op)} of the patch`} failed: ${sentence(reason)} ` +
      'Nothing was written. Read the key, and adapt the patch to its current value.',
    example: { op: 'replace', reason: '"/retries" does not exist' },
  },
  VALUE_NOT_TEXT: {
    status: 409,
    title: 'Value is not a text',
    detail: ({ key }) => `The value of key ${quoted(key)} is not a JSON string, or contains an unpaired surrogate. To read it as ` +
      'JSON, remove /text from the URL.',
    example: { key: 'checkout' },
  },
} satisfies Partial<ErrorTable>
