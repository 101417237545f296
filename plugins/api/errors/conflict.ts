import { count } from '../../../lib/amounts.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted } from '../../http/problems/words.ts'
import { undoConflictDetail } from './undo-words.ts'

/** The write conflicts with existing tenants, collections or later writes. */
export const conflictErrors = {
  TENANT_EXISTS: {
    status: 409,
    title: 'Tenant already exists',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} already exists. Use it, or choose another name.`,
    example: { tenant: 'acme' },
  },
  TENANT_NOT_EMPTY: {
    status: 409,
    title: 'Tenant not empty',
    detail: ({ tenant, tenants, collections }) => `Tenant ${quoted(tenant)} contains ` +
      `${tenants === undefined ? 'tenants or collections' : `${count(tenants, 'tenant')} and ${count(collections!, 'collection')}`}. ` +
      'Delete them first, or delete everything with recursive=true.',
    example: { tenant: 'acme', tenants: 1, collections: 2 },
  },
  TENANT_NAME_TOO_LONG: {
    status: 409,
    title: 'Tenant name too long',
    detail: ({ tenant, bytes, limitBytes }) => `The rename would make the name of ${tenant === undefined
      ? 'a child tenant too long'
      : `tenant ${quoted(tenant)} ${bytes} bytes long`}. The limit is ${limitBytes} bytes of UTF-8. Choose a shorter name.`,
    example: { tenant: 'acme/deployments', bytes: 513, limitBytes: 512 },
  },
  TENANT_RENAMED: {
    status: 409,
    title: 'Tenant renamed during the write',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} was renamed or created after this write was authorized. Nothing was written. ` +
      'Send the changes again as a new write.',
    example: { tenant: '7' },
  },
  TENANT_MOVED: {
    status: 409,
    title: 'Tenant parent cannot change',
    detail: ({ tenant, name }) => `Tenant ${quoted(tenant)} cannot be renamed to ${quoted(name)}, because a rename cannot change the ` +
      'parent. Change only the part after the last slash.',
    example: { tenant: 'acme/deployments', name: 'globex/deployments' },
  },
  COLLECTION_EXISTS: {
    status: 409,
    title: 'Collection already exists',
    detail: ({ tenant, collection }) => `Tenant ${quoted(tenant)} already has a collection ${quoted(collection)}. Use it, or choose ` +
      'another name.',
    example: { tenant: 'acme', collection: 'settings' },
  },
  COLLECTION_NOT_EMPTY: {
    status: 409,
    title: 'Collection not empty',
    detail: ({ tenant, collection }) => `Collection ${quoted(collection)} of tenant ${quoted(tenant)} contains keys. Delete them first, ` +
      'or delete everything with recursive=true.',
    example: { tenant: 'acme', collection: 'settings' },
  },
  UNDO_CONFLICT: {
    status: 409,
    title: 'Data changed since the write',
    detail: undoConflictDetail,
    example: { tenant: 'acme', collection: 'settings', key: 'checkout', revision: 1047, undone: 1042, previous: 1041 },
  },
} satisfies Partial<ErrorTable>
