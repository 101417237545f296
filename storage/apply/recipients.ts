import type { RecipientChange } from '../../model/access.ts'
import { Problem } from '../../model/problem.ts'
import { recipientsMax, tenantRecipientsMax } from '../../model/sealed/recipient.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import type { AccessItem } from '../rows/access.ts'
import type { AuditEvent } from './audit.ts'

/**
 * Returns the effects of a change of recipients. It grants no role, so it neither changes the epoch nor switches
 * authentication on.
 *
 * @throws Problem RECIPIENT_EXISTS, RECIPIENT_NOT_FOUND, RECIPIENT_LIMIT_REACHED
 */
export function recipientEffects (
  records: AccessRecords, { action, recipient, tenant }: RecipientChange
): { puts: AccessItem[], deletes: AccessItem[], events: AuditEvent[] } {
  const { name, keyId } = recipient
  const own = records.recipients.get(recipient.tenantId)
  const existing = own?.get(name)
  const events = [{ action, target: name, details: { tenant, keyId } }]
  if (action === 'recipient-delete') {
    if (existing?.keyId !== keyId) throw new Problem('RECIPIENT_NOT_FOUND', { tenant, name })
    return { puts: [], deletes: [{ recipient }], events }
  }
  if (existing?.keyId === keyId) return { puts: [], deletes: [], events: [] }
  if (existing !== undefined) throw new Problem('RECIPIENT_EXISTS', { tenant, name })
  if ((own?.size ?? 0) >= tenantRecipientsMax) throw new Problem('RECIPIENT_LIMIT_REACHED', { tenant, limit: tenantRecipientsMax })
  if (records.recipientCount >= recipientsMax) throw new Problem('RECIPIENT_LIMIT_REACHED', { limit: recipientsMax })
  return { puts: [{ recipient }], deletes: [], events }
}
