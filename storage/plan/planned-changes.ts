import { encodeCollectionUpdate, type CollectionUpdate } from '../../model/collection-update.ts'
import { notesMax, type PlanNote, type PlanNotes, type PlanNoteType } from '../../model/plan-note.ts'
import { Problem } from '../../model/problem.ts'
import type { Compare, Operation, StoredValue } from '../../model/types.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { holdersOfIds } from '../read/recipients.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import { idsOf, type Catalog, type CollectionRow, type TenantNode } from '../rows/catalog.ts'

/** Limits of one revert or undo. All its changes are one entry of the Raft log. */
export const changesMax = 20_000
export const bytesMax = 32 * 1024 * 1024

export type PlanDatabase = ReadableDatabase & { readonly access: Pick<AccessRecords, 'recipients'> }

export interface PlannedOperation extends Operation {
  /** The current value of the key. */
  before?: Buffer
  /** Only for a promotion or an undo: the value that the key inherits, and the tenant that shares it. */
  inherited?: { from: string, data?: Buffer }
  /** The revision of the newest change in a tenant or collection that the operation deletes. */
  newest?: number
}

/** The current names of a collection and its tenant. */
export interface CollectionNames {
  tenant: string
  collection: string
}

export interface KeyNames extends CollectionNames {
  key: string
}

/** Collects the changes of a revert or an undo, within the limits of one write. */
export class PlannedChanges {
  readonly changes: PlannedOperation[] = []
  /** The keys must still be at these revisions when the changes are made. */
  readonly compare: Compare[] = []
  readonly notes: PlanNotes = { notes: [] }
  readonly #noteCounts = new Map<PlanNoteType, number>()
  readonly #tooLarge: 'REVERT_TOO_LARGE' | 'UNDO_TOO_LARGE'
  readonly #database: PlanDatabase
  #holders: Map<number, TenantNode> | undefined
  #bytes = 0

  /** @param tooLarge the code of the problem that a change beyond the limits causes */
  constructor (database: PlanDatabase, tooLarge: 'REVERT_TOO_LARGE' | 'UNDO_TOO_LARGE') {
    this.#database = database
    this.#tooLarge = tooLarge
  }

  add (change: PlannedOperation): void {
    this.changes.push(change)
    this.#bytes += (change.data?.length ?? 0) + (change.before?.length ?? 0)
    if (this.changes.length > changesMax) throw new Problem(this.#tooLarge, { limit: `${changesMax} changes` })
    if (this.#bytes > bytesMax) throw new Problem(this.#tooLarge, { limit: `${bytesMax / 1024 / 1024} MiB of values` })
  }

  /**
   * Adds the puts that restore a value with its whole TTL. If the key has lost the previous value that it kept, a
   * first put restores that one, so that hooks check both values.
   */
  restore (place: KeyNames, wanted: StoredValue, existing: StoredValue | null): void {
    const { data, ttlSeconds, previousJson, lease } = wanted
    const permanent = permanentValueOf(existing)
    let before = existing?.data
    const put = (fields: Partial<Operation>): void => {
      this.add({ type: 'put', ...place, ...fields, ...before !== undefined && { before } })
      before = fields.data
    }
    if (ttlSeconds === undefined && lease === undefined) return put({ data })
    if (previousJson !== undefined) {
      const previous = Buffer.from(previousJson)
      if (permanent?.equals(previous) !== true) put({ data: previous })
      return put({ data, ttlSeconds: ttlSeconds!, keepPrevious: true })
    }
    if (permanent !== undefined) this.note({ type: 'permanent-value-replaced', ...place })
    put(lease === undefined ? { data, ttlSeconds: ttlSeconds! } : { data, lease })
  }

  /** Creates a deleted tenant again. */
  createTenant (tenant: string, { id, ring }: TenantNode): void {
    this.add({ type: 'tenant-create', tenant, ...ring && { ring }, continues: [{ tenant: id, collection: 0 }] })
  }

  /**
   * Creates a deleted collection again. Its tenant gets the recipients of all tenants in `continues`, so this list
   * omits those whose recipients are meant for another tenant (docs/decisions/0161).
   *
   * @param isSameTenant false if the tenant only has a name that the tenant of `row` once had
   */
  createCollection (place: CollectionNames, row: CollectionRow, { isSameTenant }: { isSameTenant: boolean }): void {
    const { access, catalog } = this.#database
    const continues = [idsOf(row), ...row.continues ?? []].filter(({ tenant }) => {
      if (!access.recipients.has(tenant)) return true
      this.#holders ??= holdersOfIds(catalog)
      const holder = this.#holders.get(tenant)
      return holder === undefined ? isSameTenant : holder.name === place.tenant
    })
    this.add({ type: 'collection-create', ...place, ...continues.length > 0 && { continues } })
  }

  update (place: CollectionNames, update: CollectionUpdate): void {
    this.add({ type: 'collection-update', ...place, data: encodeCollectionUpdate(update) })
  }

  /** Returns false if the plan has no room for a note of this type. */
  note (note: PlanNote): boolean {
    const count = this.#noteCounts.get(note.type) ?? 0
    if (count === notesMax) {
      this.notes.notesTruncated = true
      return false
    }
    this.#noteCounts.set(note.type, count + 1)
    this.notes.notes.push(note)
    return true
  }
}

/** Returns the value that a key has after its TTL or lease, if any, has ended. */
function permanentValueOf (value: StoredValue | null): Buffer | undefined {
  if (value?.previousJson !== undefined) return Buffer.from(value.previousJson)
  return (value?.ttlSeconds ?? value?.lease) === undefined ? value?.data : undefined
}

export function isSameValue (a: StoredValue | null, b: StoredValue | null): boolean {
  if (a === null || b === null) return a === b
  return a.data.equals(b.data) && a.ttlSeconds === b.ttlSeconds &&
    a.previousJson === b.previousJson && a.lease === b.lease
}

/** Returns the current name of an earlier tenant, or the name for a deleted tenant. Its parents can have new names. */
export function nameNow (catalogs: { now: Catalog, past: Catalog }, { id, parent, segment }: TenantNode): string {
  const existing = catalogs.now.tenantById(id)
  if (existing !== null) return existing.name
  return parent === 0 ? segment : `${nameNow(catalogs, catalogs.past.tenantById(parent)!)}/${segment}`
}
