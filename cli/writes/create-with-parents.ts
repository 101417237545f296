import { Option } from 'commander'
import { isDecimal, parentOf } from '../../model/names.ts'
import type { Import } from '../../presentation/responses.ts'
import { isRejection, openCall, type Call } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { explainMissingRings, explainOldNode } from '../api/old-node.ts'
import { tenantPath } from '../api/paths.ts'
import { printCreations } from '../api/print-creations.ts'
import { ChangeSender } from './change-sender.ts'

/**
 * Not the default: a typo such as acme/prodution/web would create a tenant outside the protection
 * of production.
 */
export function parentsOption (): Option {
  return new Option('-p, --parents', 'Also create the missing tenants above it, in the same write')
}

/**
 * Creates a tenant or a collection together with the missing tenants above it, in one atomic write.
 *
 * @returns null, without a write, if no tenant above it is missing
 */
export async function createWithParents (url: string, creation: Change): Promise<Import | null> {
  const call = await openCall(url)
  const changes = [creation]
  let tenant = creation.type === 'tenant-create' ? parentOf(creation.tenant) : creation.tenant
  while (await isMissing(call, tenant)) {
    changes.unshift({ type: 'tenant-create', tenant })
    tenant = parentOf(tenant)
  }
  if (changes.length === 1) return null
  const written = await new ChangeSender({ url }).post(changes, {})
    .catch(explainMissingRings)
    .catch(explainOldNode('--parents'))
  printCreations(changes)
  return written
}

/** A tenant that the caller cannot read may exist. An id cannot be created. */
async function isMissing (call: Call, tenant: string): Promise<boolean> {
  if (tenant === '' || isDecimal(tenant)) return false
  return await call('GET', tenantPath(tenant)).then(() => false, (error: unknown) => {
    if (!isRejection(error, 'TENANT_NOT_FOUND', 'FORBIDDEN')) throw error
    return error.code === 'TENANT_NOT_FOUND'
  })
}
