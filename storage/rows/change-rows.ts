import type { StoredChange } from './change.ts'
import { expiryIndexKey } from './expiry.ts'
import { renameTag, tagKey, tenantChangeKey, valueKey } from './keys.ts'
import type { RowOperation } from './store.ts'
import { encodeValue } from './value.ts'
import { versionKeyOf } from './versions.ts'

type ChangeFamily = 'changes' | 'tags' | 'history' | 'tenant_changes' | 'entries' | 'catalog'

const emptyValue = Buffer.alloc(0)

/** Adds a result of `encodeChange` to the feed of its tenant. The store can combine such rows into blocks. */
export class TenantChangeRow {
  readonly family = 'tenant_changes'
  readonly tenant: number
  readonly revision: number
  readonly change: StoredChange

  constructor (tenant: number, change: StoredChange) {
    this.tenant = tenant
    this.revision = change.revision
    this.change = change
  }

  get key (): Buffer {
    return tenantChangeKey(this.tenant, this.revision)
  }

  get value (): Buffer {
    return this.change.row
  }
}

/**
 * Adds the rows of a change in the given families. Writes, crash recovery, restore and salvage all use this function,
 * so they store the same bytes. The caller deletes the rows that the change replaces.
 *
 * @returns the row for the family `entries`, or null if none was added
 */
export function putChange (to: RowOperation[], change: StoredChange, families: readonly ChangeFamily[]): Buffer | null {
  const { revision, scope } = change
  const { type, collection, key, tags } = scope
  const tenant = scope.tenants.at(-1)
  let value: Buffer | null = null
  for (const family of families) {
    if (family === 'changes') {
      to.push(change.isRecord ? change : { family, key: change.key, value: change.row })
    } else if (family === 'tags') {
      for (const tag of tags) to.push({ family, key: tagKey(tag, revision), value: emptyValue })
      if (type === 'tenant-rename') to.push({ family, key: tagKey(renameTag, revision), value: emptyValue })
    } else if (family === 'history') {
      const version = versionKeyOf(scope, revision)
      if (version !== null) to.push({ family, key: version, value: emptyValue })
    } else if (family === 'tenant_changes') {
      if (tenant === undefined) continue
      const row = new TenantChangeRow(tenant, change)
      to.push(change.isRecord ? row : { family, key: row.key, value: row.value })
    } else if (family === 'catalog') {
      if (scope.expiry === undefined) continue
      const ids = { tenant: tenant!, collection, key: key! }
      to.push({ family, key: expiryIndexKey(scope.expiry, ids), value: emptyValue })
    } else if (key !== null) {
      value = encodeValue(change)
      to.push({ family, key: valueKey(tenant!, collection, key), value })
    }
  }
  return value
}
