import type { RecipientRecord } from '../../model/sealed/recipient.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import type { Catalog, TenantNode } from '../rows/catalog.ts'

/** Returns the recipients that were registered for a tenant, sorted by name. */
export function ownRecipients (records: AccessRecords, tenant: TenantNode): RecipientRecord[] {
  const own = [...idsOf(tenant)].flatMap((id) => [...records.recipients.get(id)?.values() ?? []])
  return own.sort((a, b) => a.name < b.name ? -1 : 1)
}

/** Returns a recipient of the deleted tenant that was created first, if no tenant has restored that one. */
export function unusedRecipient (records: AccessRecords, catalog: Catalog): RecipientRecord | undefined {
  const holders = holdersOfIds(catalog)
  const unused = [...records.recipients.keys()].filter((id) => !holders.has(id))
  return records.recipients.get(Math.min(...unused))?.values().next().value
}

/** Maps current and earlier ids to the tenant that has their recipients. */
export function holdersOfIds (catalog: Catalog): Map<number, TenantNode> {
  const holders = new Map<number, TenantNode>()
  for (const tenant of catalog.unsortedTenants()) for (const id of idsOf(tenant)) holders.set(id, tenant)
  return holders
}

/** An undo or a revert gives a deleted tenant a new id. Its restored collections know the earlier ones. */
function idsOf ({ id, collections }: TenantNode): Set<number> {
  const ids = new Set([id])
  for (const { continues = [] } of collections.values()) for (const { tenant } of continues) ids.add(tenant)
  return ids
}
