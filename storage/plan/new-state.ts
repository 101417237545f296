/* Decides whether an undo only returns to values that were in effect (docs/decisions/0132). */
import { Slices } from '../../lib/pacing/slices.ts'
import type { NewState } from '../../model/plan-note.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import { idsOf, type CollectionRow, type TenantNode } from '../rows/catalog.ts'
import { versionKeyName } from '../rows/keys.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { ChangedKeys } from '../read/changed-keys.ts'
import { oldestStateOf } from '../read/history-gaps.ts'
import { allChanges } from '../read/history.ts'
import { readPastValue, versionsAt } from '../read/past-values.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { ownRecipients } from '../read/recipients.ts'
import { UndoStates, type Layer } from './undo-states.ts'
import type { Undo } from './undo.ts'
import type { WholeWrite } from './whole-write.ts'

type Database = ReadableDatabase & { readonly access: AccessRecords }

/** Returns the id of one of these tenants that has a consumer, or null. Returns undefined if that is not known. */
export type FindConsumed = (tenants: Set<number>) => Promise<number | null | undefined>

/** Limits the reads, the listed keys and the compared collections together. */
const workMax = 250_000

/** Thrown if the work exceeds its limit, or if a needed part of the history is trimmed. */
class UnknownError extends Error {}

/**
 * Returns null if each effective value that an undo changes becomes what it was just before the write, for all present
 * and future tenants, and if the undo hides no later key and deletes nothing that is in use. Otherwise, returns the
 * first reason. It names only the changed tenants, their descendants, and keys that these get.
 *
 * @param undo planned with `needsDescendants`
 */
export async function findNewState (
  database: Database, write: WholeWrite, undo: Undo, findConsumed: FindConsumed
): Promise<NewState | null> {
  if (undo.changes.length === 0) return null
  if (write.isUndo) return { type: 'redo' }
  const search = new Search(database, write, undo)
  try {
    return await search.inValues() ?? await search.inEnds() ??
      await search.inSharing() ?? await search.inPlaces(findConsumed)
  } catch (error) {
    if (error instanceof UnknownError) return { type: 'unknown' }
    throw error
  }
}

class Search {
  readonly #database: Database
  readonly #write: WholeWrite
  readonly #undo: Undo
  readonly #states: UndoStates
  readonly #changedKeys: ChangedKeys
  readonly #undoneKeys = new Map<Layer, Set<string>>()
  readonly #slices = new Slices()
  #work = 0

  constructor (database: Database, write: WholeWrite, undo: Undo) {
    this.#database = database
    this.#write = write
    this.#undo = undo
    this.#states = new UndoStates(database, write, undo)
    this.#changedKeys = new ChangedKeys(database.store, write.previous, undo.current)
  }

  /** A tenant without a collection of some name reads it like its parent, or like a new child of its parent. */
  async inValues (): Promise<NewState | null> {
    const { catalog, past } = this.#undo
    const names = new Set([...this.#states.changed.values()].flatMap((layers) => [...layers.keys()]))
    for (const tenant of catalog.unsortedTenants()) {
      if (this.#slices.isOver) await this.#slices.next()
      if (!tenant.path.some((id) => this.#states.changed.has(id))) continue
      for (const collection of new Set([...namesIn(tenant), ...namesIn(past.tenantById(tenant.id))])) {
        if (!names.has(collection)) continue
        const line = this.#states.lineOf(tenant, collection)
        for (const key of await this.#keysToCompare(line)) {
          if (await this.#isNew(line, key, true)) return { type: 'value', tenant: tenant.name, collection, key }
        }
      }
    }
    return null
  }

  /** The end of a restored temporary value uncovers the inherited one, which a later write can have changed. */
  async inEnds (): Promise<NewState | null> {
    for (const { tenant: name, collection, key, ttlSeconds, lease, keepPrevious, keepsExpiry } of this.#undo.changes) {
      if ((ttlSeconds ?? lease) === undefined || keepPrevious === true || keepsExpiry === true) continue
      await this.#spend(1)
      const tenant = this.#states.tenantNamed(name!)
      const above = this.#states.lineOf(tenant, collection!).slice(1)
      const past = await this.#states.valueOf('past', tenant, above, key!)
      const after = await this.#states.valueOf('after', tenant, above, key!)
      if (!isSame(after, past)) return { type: 'value', tenant: tenant.name, collection: collection!, key: key! }
    }
    return null
  }

  /** The end of sharing also hides the keys of later writes, which readers may need by now. */
  async inSharing (): Promise<NewState | null> {
    for (const [collection, layer] of [...this.#states.changed.values()].flatMap((layers) => [...layers])) {
      if (layer.now?.shared !== true || layer.after?.shared === true) continue
      const ids = idsOf(layer.now)
      for (const key of await this.#keysUndoneIn(layer)) {
        if (layer.written.has(key)) continue
        await this.#spend(2)
        const now = await readPastValue(this.#database.store, ids, key, this.#undo.current)
        if (now === null || now.revision <= this.#write.revision) continue
        const left = await readPastValue(this.#database.store, ids, key, this.#write.revision)
        if (!isSame(left, now)) return { type: 'later-key', tenant: layer.tenant.name, collection, key }
      }
    }
    return null
  }

  /** Examines the tenants and collections that appear, disappear or get another name. */
  async inPlaces (findConsumed: FindConsumed): Promise<NewState | null> {
    const places = this.#undo.changes.filter(({ type }) => type.startsWith('tenant-') || type === 'collection-delete')
    const moved = new Set(places.filter(({ collection }) => collection === undefined).map(({ tenant }) => tenant!))
    const ended = new Set<number>()
    for (const { type, tenant: name, collection } of places) {
      await this.#spend(1)
      const tenant = this.#states.tenantNamed(name!)
      const inUse: NewState = { type: 'in-use', tenant: tenant.name }
      const isTop = !moved.has(tenant.name.slice(0, -tenant.segment.length - 1))
      if (collection !== undefined) {
        if (!moved.has(tenant.name) && await this.#hasHadOtherKeys(tenant, collection)) return { ...inUse, collection }
      } else if (type === 'tenant-create') {
        if (isTop && await this.#inheritsOtherValues(tenant)) return { type: 'inheritance', tenant: tenant.name }
      } else {
        if (type === 'tenant-delete' && ownRecipients(this.#database.access, tenant).length > 0) return inUse
        if (!isTop) continue
        if (await this.#hasLaterChanges(tenant) || await this.#inheritsOtherValues(tenant)) return inUse
        for (const { id } of this.#undo.now.unsortedTenants(tenant)) ended.add(id)
      }
    }
    const consumed = ended.size === 0 ? null : await findConsumed(ended)
    if (consumed === null) return null
    if (consumed === undefined || !ended.has(consumed)) throw new UnknownError()
    return { type: 'in-use', tenant: this.#undo.now.tenantById(consumed)!.name }
  }

  /** Omits a key that is the same in the first layer in all states: the layer hides it, or passes it on as it is. */
  async #keysToCompare (line: Layer[]): Promise<Set<string>> {
    await this.#spend(1)
    const [own, ...above] = line as [Layer, ...Layer[]]
    const keys = new Set(await this.#keysUndoneIn(own))
    const inherited: Array<Set<string>> = []
    for (const layer of above) {
      const undone = await this.#keysUndoneIn(layer)
      if (undone.size > 0) inherited.push(undone)
    }
    if (inherited.length === 0) return keys
    const candidates = this.#isTrimmed(own) ? inherited.flatMap((each) => [...each]) : await this.#keysChangedIn(own)
    for (const key of candidates) if (inherited.some((each) => each.has(key))) keys.add(key)
    return keys
  }

  /**
   * Returns true if the first tenant of a line, or a new child of it, gets another value than before the write.
   *
   * @param mustChange ignores a value that the undo leaves as it is now
   */
  async #isNew (line: Layer[], key: string, mustChange: boolean): Promise<boolean> {
    await this.#spend(1)
    const states = this.#states
    for (const reader of [line[0]!.tenant, null]) {
      let isKnown = true
      const after = await states.valueOf('after', reader, line, key)
      // Trimming keeps the last value of each key.
      const past = await states.valueOf('past', reader, line, key, (layer, revision = Infinity) => {
        isKnown &&= revision <= this.#write.previous || !this.#isTrimmed(layer)
      })
      if (isKnown && isSame(after, past)) continue
      if (mustChange && isSame(after, await states.valueOf('now', reader, line, key))) continue
      if (isKnown) return true
      throw new UnknownError()
    }
    return false
  }

  async #inheritsOtherValues (tenant: TenantNode): Promise<boolean> {
    const { past, now } = this.#undo
    const ancestors = tenant.path.slice(0, -1).flatMap((id) => [past.tenantById(id), now.tenantById(id)])
    for (const collection of new Set(ancestors.flatMap(namesIn))) {
      await this.#spend(1)
      const line = this.#states.lineOf(tenant, collection)
      for (const layer of line.slice(1)) {
        if (tenant.ring !== true && (layer.past?.shared ?? layer.after?.shared) !== true) continue
        for (const key of await this.#keysChangedIn(layer)) if (await this.#isNew(line, key, false)) return true
      }
    }
    return false
  }

  /** Programs can use an empty collection, such as one for locks. An inherited collection remains for them. */
  async #hasHadOtherKeys (tenant: TenantNode, collection: string): Promise<boolean> {
    const [own, ...above] = this.#states.lineOf(tenant, collection) as [Layer, ...Layer[]]
    if (above.some(({ after }) => after?.shared === true)) return false
    return (await this.#keysChangedIn(own)).some((key) => !own.written.has(key))
  }

  /** Includes the changes of descendants. */
  async #hasLaterChanges ({ id }: TenantNode): Promise<boolean> {
    const { revision: written } = this.#write
    const range = tenantListRange(id, written + 1, this.#undo.current + 1)
    for await (const row of this.#database.store.scan('history', range)) {
      if (decodeTenantList(row).some(({ revision }) => revision > written)) return true
    }
    return false
  }

  /** Returns the keys that the undo writes, shows or hides in one layer. */
  async #keysUndoneIn (layer: Layer): Promise<Set<string>> {
    const known = this.#undoneKeys.get(layer)
    if (known !== undefined) return known
    const reshared = layer.now?.shared === layer.after?.shared ? [] : await this.#allKeys(layer.now)
    const keys = new Set([...layer.written.keys(), ...reshared])
    if (keys.size > 0) this.#undoneKeys.set(layer, keys)
    return keys
  }

  /** Returns the keys that can differ in one layer between the state before the write and now. */
  async #keysChangedIn (layer: Layer): Promise<string[]> {
    const { tenant, past, now } = layer
    const isAlike = now !== undefined && past?.id === now.id && past.shared === now.shared
    const changed = isAlike ? await this.#changedKeys.find(tenant.path[0]!, [idsOf(now)]) : null
    await this.#spend(changed?.length ?? 0)
    const keys = changed ?? [...await this.#allKeys(now), ...past?.id === now?.id ? [] : await this.#allKeys(past)]
    if (this.#isTrimmed(layer)) throw new UnknownError()
    return keys
  }

  /** Includes deleted keys. */
  async #allKeys (row: CollectionRow | undefined): Promise<string[]> {
    const keys: string[] = []
    if (row === undefined) return keys
    for await (const versions of versionsAt(this.#database.store, idsOf(row), this.#undo.current)) {
      await this.#spend(versions.length)
      for (const { key } of versions) keys.push(versionKeyName(key))
    }
    return keys
  }

  #isTrimmed ({ tenant, past }: Layer): boolean {
    if (past === undefined) return false
    return oldestStateOf(this.#database, { ...allChanges, tenant: tenant.id }) > this.#write.previous
  }

  async #spend (work: number): Promise<void> {
    this.#work += work
    if (this.#work + this.#states.reads > workMax) throw new UnknownError()
    if (this.#slices.isOver) await this.#slices.next()
  }
}

function namesIn (tenant: TenantNode | null): string[] {
  return [...tenant?.collections.keys() ?? []]
}

function isSame (a: { data: Buffer } | null, b: { data: Buffer } | null): boolean {
  return a === null || b === null ? a === b : a.data.equals(b.data)
}
