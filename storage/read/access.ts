import type { AuditRecord } from '../../model/access.ts'
import { AccessRecords } from '../rows/access-records.ts'
import { accessRows, auditBefore, auditRows, decodeAccessItem, lastAuditId } from '../rows/access.ts'
import { firstRow, type View } from '../rows/store.ts'

type Rows = Pick<View, 'scan' | 'scanChunks'>

export async function readAccessRecords (view: Rows): Promise<AccessRecords> {
  const records = new AccessRecords()
  for await (const rows of view.scanChunks('catalog', accessRows)) {
    for (const { value } of rows) records.put(decodeAccessItem(value))
  }
  return records
}

/** Returns the id of the newest audit record, or 0. */
export async function readLastAuditId (view: Rows): Promise<number> {
  return lastAuditId(await firstRow(view, 'catalog', auditRows, { reverse: true }))
}

/** Yields the audit records before the record with this id, newest first. */
export async function * readAudit (view: Rows, before = Number.MAX_SAFE_INTEGER): AsyncGenerator<AuditRecord> {
  for await (const { value } of view.scan('catalog', auditBefore(before), { reverse: true })) {
    yield (decodeAccessItem(value) as { audit: AuditRecord }).audit
  }
}
