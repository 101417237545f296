import type { Problems } from '../../model/problem.ts'
import type { Authored, CollectionIds, Operation, StoredValue } from '../../model/types.ts'
import { headOf, type Change } from '../rows/change.ts'
import { isHeldBy, type Leases } from '../rows/leases.ts'
import { pastValues, readPastChange, readPastValue, valueOf } from '../read/past-values.ts'
import { changesMax, isSameValue, type CollectionNames, type KeyNames, type PlannedChanges } from './planned-changes.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import type { WholeWrite } from './whole-write.ts'

export type Conflict = Omit<Problems['UNDO_CONFLICT'], 'undone' | 'previous'>

export interface KeyPlannerOptions {
  database: Pick<ReadableDatabase, 'store'> & { readonly leases: Pick<Leases, 'byId'> }
  write: WholeWrite
  /** The revision at which the data is read. */
  current: number
  authored: Authored
  plan: PlannedChanges
  /** Returns the error for a key that a later write has changed. */
  problemOf: (conflict: Conflict) => Error
}

/** Number of keys to load together. */
const chunkSize = 64

/** Plans the part of an undo that concerns keys. */
export class KeyPlanner {
  readonly #options: KeyPlannerOptions
  readonly #plan: PlannedChanges

  constructor (options: KeyPlannerOptions) {
    this.#options = options
    this.#plan = options.plan
  }

  /** Takes back the changes of these keys. */
  async undo (place: CollectionNames, ids: CollectionIds, keys: string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += chunkSize) {
      const histories = await Promise.all(keys.slice(at, at + chunkSize).map((key) => this.#readKey(ids, key)))
      for (const history of histories) this.#undoKey(place, history)
    }
  }

  /** Writes all keys again that a collection had before the write deleted it. */
  async restoreAll (place: CollectionNames, deleted: CollectionIds): Promise<void> {
    const { database: { store }, write } = this.#options
    for await (const value of pastValues(store, deleted, write.previous)) {
      const target = { ...place, key: value.key }
      this.#setKey(target, this.#restorable(target, value, null), null)
    }
  }

  /** Returns true if the successor of a deleted collection has all its values. */
  async areRestored (place: CollectionNames, deleted: CollectionIds, successor: CollectionIds): Promise<boolean> {
    const { database: { store }, write, current } = this.#options
    let count = 0
    for await (const value of pastValues(store, deleted, write.previous)) {
      if (++count > changesMax) return false
      const existing = await readPastValue(store, successor, value.key, current)
      const wanted = this.#restorable({ ...place, key: value.key }, value, existing)
      if (!isSameValue(wanted, existing)) return false
    }
    return true
  }

  async #readKey (ids: CollectionIds, key: string): Promise<KeyHistory> {
    const { database: { store }, write: { previous, revision }, current } = this.#options
    const past = await readPastValue(store, ids, key, previous)
    const newest = await readPastChange(store, ids, key, current)
    const isWritten = (change: Change | null): boolean => (change?.revision ?? 0) <= revision
    if (isWritten(newest)) return { key, past, left: valueOf(newest), now: valueOf(newest), changedAt: null }
    const replaced = await readPastChange(store, ids, key, newest!.revision - 1)
    const [left, now] = [await readPastValue(store, ids, key, revision), valueOf(newest)]
    // The end of a time or a lease that the write has left is not a later write.
    const hasEnded = isExpiry(newest!) && isWritten(replaced)
    // A write that repeats the value, also after its expiry, takes nothing back: its author wants this value.
    const repeatsValue = isSameValue(valueOf(replaced), now)
    const isRepeated = replaced === null || isExpiry(replaced) || repeatsValue
    const isTakenBack = isSameValue(left, now) && !isRepeated
    return { key, past, left, now, repeatsValue, changedAt: hasEnded || isTakenBack ? null : newest!.revision }
  }

  #undoKey (place: CollectionNames, { key, past, left, now, changedAt, repeatsValue }: KeyHistory): void {
    if (isSameValue(past, left)) return
    const target = { ...place, key }
    const hasExpiredToo = past?.expiresAt !== undefined && past.expiresAt === left?.expiresAt && isEndOf(past, now)
    const wanted = hasExpiredToo ? now : this.#restorable(target, past, now)
    if (changedAt === null) return this.#setKey(target, wanted, now)
    if (isSameValue(wanted, now)) return
    throw this.#options.problemOf({ ...target, revision: changedAt, ...repeatsValue && { repeatsValue } })
  }

  /** Returns null for a value whose lease has ended, or belongs to another caller. */
  #restorable (target: KeyNames, value: StoredValue | null, existing: StoredValue | null): StoredValue | null {
    if (value?.lease === undefined || value.lease === existing?.lease) return value
    const lease = this.#options.database.leases.byId.get(value.lease)
    if (lease !== undefined && isHeldBy(lease, this.#options.authored)) return value
    this.#plan.note({ type: 'leased-key-not-restored', ...target })
    return null
  }

  #setKey (target: KeyNames, wanted: StoredValue | null, existing: StoredValue | null): void {
    if (isSameValue(wanted, existing)) return
    this.#plan.compare.push({ ...target, revision: existing?.revision ?? 0 })
    if (wanted !== null) {
      const kept = keptExpiry(wanted, existing)
      if (kept === null) return this.#plan.restore(target, wanted, existing)
      return this.#plan.add({ type: 'put', ...target, data: wanted.data, ...kept, before: existing!.data })
    }
    this.#plan.add({ type: 'delete', ...target, before: existing!.data })
    if (existing!.lease !== undefined) this.#plan.note({ type: 'leased-key-deleted', ...target })
  }
}

/** The values of a key before the write, after it, and now. */
interface KeyHistory {
  key: string
  past: StoredValue | null
  left: StoredValue | null
  now: StoredValue | null
  /** The revision of the newest later write of the key. Null if there is none, or if all were taken back. */
  changedAt: number | null
  /** True if the newest later write has left the value as it was. */
  repeatsValue?: boolean
}

function isExpiry ({ scope, text }: Change): boolean {
  const { expired, lease } = headOf(text)
  return expired === true || (scope.type === 'delete' && lease !== undefined)
}

/** Returns true if a key is in the state that the end of a value with a TTL leaves. */
function isEndOf ({ previousJson }: StoredValue, now: StoredValue | null): boolean {
  if (now === null || previousJson === undefined) return now === null
  return (now.ttlSeconds ?? now.lease) === undefined && now.data.toString() === previousJson
}

/** Returns the fields of a put if the write has kept the deadline or the lease of a value. Otherwise, returns null. */
function keptExpiry (
  { ttlSeconds, expiresAt, previousJson, lease }: StoredValue, existing: StoredValue | null
): Pick<Operation, 'ttlSeconds' | 'lease' | 'keepsExpiry'> | null {
  if (lease !== undefined) return lease === existing?.lease ? { lease, keepsExpiry: true } : null
  if (ttlSeconds === undefined) return null
  const isKept = expiresAt === existing?.expiresAt && previousJson === existing?.previousJson
  return isKept ? { ttlSeconds, keepsExpiry: true } : null
}
