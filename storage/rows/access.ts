import type { AuditRecord, IssuerRecord, RuleRecord, TokenRecord } from '../../model/access.ts'
import { writeU64 } from '../../lib/binary.ts'
import type { RecipientRecord } from '../../model/sealed/recipient.ts'
import { prefixRange } from './keys.ts'
import type { Range } from './store.ts'

/* The rows of tokens, rules, issuers, recipients and the audit log. They are JSON in the family `catalog`. */

/** Exists since the first change of access. Authentication is then on for the whole cluster. */
export interface AccessHead {
  /** Counts the changes that can reduce the rights of a caller. */
  epoch: number
  /** The epoch after the last change of a rule or an issuer. Set from cluster version 3. */
  rulesEpoch?: number | undefined
  /** Since cluster version 6: true in permissive mode, and false after it. Absent if the cluster has skipped it. */
  isPermissive?: boolean | undefined
}

/** The content of one row. */
export type AccessItem =
  { access: AccessHead } | { token: TokenRecord } | { rule: RuleRecord } | { issuer: IssuerRecord } |
  { loginKey: string } | { recipient: RecipientRecord } | { audit: AuditRecord }

export const accessRows = prefixRange(Buffer.from('a'))
export const tokenRows = prefixRange(Buffer.from('at'))
export const auditRows = prefixRange(Buffer.from('l'))

export function accessKey (item: AccessItem): Buffer {
  if ('token' in item) return Buffer.from(`at${item.token.name}`)
  if ('rule' in item) return Buffer.from(`ar${item.rule.subject}`)
  if ('issuer' in item) return Buffer.from(`ai${item.issuer.name}`)
  if ('recipient' in item) return Buffer.from(`as${item.recipient.tenantId}/${item.recipient.name}`)
  if ('loginKey' in item) return Buffer.from('ak')
  return 'audit' in item ? auditKey(item.audit.id) : Buffer.from('a')
}

export function auditKey (id: number): Buffer {
  const key = Buffer.alloc(9, 'l')
  writeU64(key, id, 1)
  return key
}

/** The audit records before the record with this id. */
export function auditBefore (id: number): Range {
  return { start: auditRows.start, end: auditKey(id) }
}

export function encodeAccessItem (item: AccessItem): Buffer {
  return Buffer.from(JSON.stringify(item))
}

export function decodeAccessItem (value: Buffer): AccessItem {
  return JSON.parse(value.toString()) as AccessItem
}
