import type { AuditRecord } from '../../model/access.ts'
import { AccessRecords } from '../rows/access-records.ts'
import { accessRows, auditBefore, auditRows, decodeAccessItem } from '../rows/access.ts'
import { AuditIndex } from '../rows/audit-index.ts'
import type { View } from '../rows/store.ts'

type Rows = Pick<View, 'scan' | 'scanChunks'>

export async function readAccessRecords (view: Rows): Promise<AccessRecords> {
  const records = new AccessRecords()
  for await (const rows of view.scanChunks('catalog', accessRows)) {
    for (const { value } of rows) records.put(decodeAccessItem(value))
  }
  return records
}

export async function readAuditIndex (view: Rows): Promise<AuditIndex> {
  const index = new AuditIndex()
  for await (const rows of view.scanChunks('catalog', auditRows)) {
    for (const { value } of rows) index.add((decodeAccessItem(value) as { audit: AuditRecord }).audit)
  }
  return index
}

/** Yields the audit records before the record with this id, newest first. */
export async function * readAudit (view: Rows, before = Number.MAX_SAFE_INTEGER): AsyncGenerator<AuditRecord> {
  for await (const { value } of view.scan('catalog', auditBefore(before), { reverse: true })) {
    yield (decodeAccessItem(value) as { audit: AuditRecord }).audit
  }
}
