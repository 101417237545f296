import type { AuditRecord } from '../../model/access.ts'
import { accessKey, accessRows, auditRows, decodeAccessItem, encodeAccessItem, type AccessItem } from '../rows/access.ts'
import { AuditIndex } from '../rows/audit-index.ts'
import type { Batch, View } from '../rows/store.ts'
import type { BackupLine } from './lines.ts'

const lineFeed = Buffer.from('\n')

/**
 * Yields the pieces of the lines with all access records, and with the audit log. Each line is one row.
 *
 * @param since omits the audit records that were certainly written before this revision
 */
export async function * accessLines (view: View, since: number): AsyncGenerator<Buffer[]> {
  const isNew = (item: AccessItem): boolean => !('audit' in item) || item.audit.revision >= since
  for (const range of [accessRows, auditRows]) {
    for await (const rows of view.scanChunks('catalog', range)) {
      const wanted = range === accessRows ? rows : rows.filter(({ value }) => isNew(decodeAccessItem(value)))
      yield wanted.map(({ value }) => Buffer.concat([value, lineFeed]))
    }
  }
}

/** Collects these lines during a restore. */
export class RestoredAccess {
  #records: AccessItem[] = []
  readonly #audit = new Map<number, AccessItem>()
  readonly #auditIndex = new AuditIndex()

  /** Only the records of the last part count, because an earlier part can contain revoked tokens. */
  startPart (): void {
    this.#records = []
  }

  /** Ignores other lines. */
  add (line: BackupLine): void {
    if ('audit' in line) {
      this.#addAudit(line)
    } else if ('access' in line || 'token' in line || 'rule' in line || 'issuer' in line || 'loginKey' in line || 'recipient' in line) {
      this.#records.push(line)
    }
  }

  #addAudit (item: { audit: AuditRecord }): void {
    // A part can repeat the last records of the previous one.
    if (item.audit.id <= this.#auditIndex.lastId) return
    for (const id of this.#auditIndex.displacedBy(1)) {
      this.#auditIndex.delete(id)
      this.#audit.delete(id)
    }
    this.#auditIndex.add(item.audit)
    this.#audit.set(item.audit.id, item)
  }

  write (batch: Batch): void {
    for (const item of [...this.#records, ...this.#audit.values()]) batch.put('catalog', accessKey(item), encodeAccessItem(item))
  }
}
