import { markLimits, noTenantId, type MarkName, type MarkRecord } from '../../model/mark.ts'
import type { Catalog } from './catalog.ts'
import { prefixRange } from './keys.ts'
import { Tally } from './tally.ts'

/* The rows of marks are in the family `catalog`. A record is JSON, and a content is text. */

export const markRows = prefixRange(Buffer.from('m'))
export const markRecordRows = prefixRange(Buffer.from('mr'))

export function markRecordKey (name: MarkName): Buffer {
  return Buffer.from(`mr${markId(name)}`)
}

export function markContentKey (name: MarkName): Buffer {
  return Buffer.from(`mc${markId(name)}`)
}

export function markId ({ kind, tenant }: MarkName): string {
  return `${kind}:${tenant}`
}

/** The records of all marks, in memory. */
export class Marks {
  /** By owner. */
  readonly bytes = new Tally()
  readonly #records = new Map<string, MarkRecord>()

  /** The order can differ between nodes. */
  get all (): MarkRecord[] {
    return [...this.#records.values()]
  }

  get (name: MarkName): MarkRecord | undefined {
    return this.#records.get(markId(name))
  }

  /** @param record undefined deletes the record */
  set (name: MarkName, record: MarkRecord | undefined): void {
    const before = this.get(name)
    if (before !== undefined) this.bytes.add(before.owner, -bytesOfMark(before))
    if (record === undefined) return void this.#records.delete(markId(name))
    this.bytes.add(record.owner, bytesOfMark(record))
    this.#records.set(markId(name), record)
  }
}

export function bytesOfMark ({ contentBytes }: MarkRecord): number {
  return markLimits.recordBytes + contentBytes
}

/** Returns true if the mark belongs to a tenant that does not have its name now. Such a mark counts as missing. */
export function isLeftBehind ({ tenant, tenantId }: MarkRecord, catalog: Catalog): boolean {
  return tenantId !== undefined && tenantId !== (catalog.tenantByName(tenant)?.id ?? noTenantId.notCreated)
}
