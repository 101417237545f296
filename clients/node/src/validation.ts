import type { Copy } from './copy.ts'
import { ChangewellError, messageOf } from './error.ts'
import type { Decrypt } from './sealed.ts'
import { SortedEntries } from './sorted-entries.ts'
import type { Update } from './update.ts'
import { View } from './view.ts'

/** Checks a state before the program uses it. To reject the state, throw an error or return false. Can be async. */
export type Validate = (view: View) => unknown

/** A state that the program has rejected. */
export interface Rejection {
  tenantId: string
  revision: number
  reason: string
  /** The revision of the copy, or 0 if the rejected state may belong to another history. */
  acceptedRevision: number
  problem: ChangewellError
}

/** The copy with changes that the program has not accepted. */
interface Candidate {
  update: Update
  collections: Map<string, SortedEntries>
}

/** Holds changes back until the program accepts the state that they produce. */
export class Validation {
  /** Null unless the program rejects the newest state of an open connection. */
  rejection: Rejection | null = null
  /** The reason why the program has rejected the copy on disk, or null. */
  storedReason: string | null = null
  readonly #copy: Copy
  readonly #validate: Validate
  readonly #decrypt: Decrypt | undefined
  #candidate: Candidate | null = null

  constructor (copy: Copy, validate: Validate, decrypt: Decrypt | undefined) {
    if (typeof validate !== 'function') throw new TypeError('The option "validate" must be a function')
    this.#copy = copy
    this.#validate = validate
    this.#decrypt = decrypt
  }

  /** Empties the copy from the disk if the program rejects it. Another version of the program may have stored it. */
  async checkStored (): Promise<void> {
    if (this.#copy.tenant === null) return
    const refusal = await this.#ask(this.#copy.revision, this.#copy.sortedCollections())
    if (refusal === null) return
    this.storedReason = refusal.reason
    this.#copy.clear()
  }

  /** Returns all changes since the copy, or null if the program rejects them. Calls must not overlap. */
  async check (revision: number, update: Update): Promise<Update | null> {
    if (update.isEmpty) return this.#candidate === null ? update : null
    const candidate = this.#add(update)
    const refusal = await this.#ask(revision, candidate.collections)
    if (refusal === null) {
      this.forget()
      return candidate.update
    }
    const { reason, cause } = refusal
    const reloaded = candidate.update.tenant
    this.rejection = {
      tenantId: (reloaded ?? this.#copy.tenant!).id,
      revision,
      reason,
      acceptedRevision: reloaded === null ? this.#copy.revision : 0,
      problem: new ChangewellError({ code: 'REJECTED', message: `The program rejects revision ${revision}: ${reason}`, cause }),
    }
    return null
  }

  /** Drops the rejected changes. Each new connection continues at the revision of the copy, and sends them again. */
  forget (): void {
    this.#candidate = null
    this.rejection = null
  }

  #add (update: Update): Candidate {
    if (this.#candidate === null) {
      this.#candidate = { update, collections: update.tenant === null ? this.#copy.sortedCollections() : new Map() }
    } else {
      this.#candidate.update.merge(update)
      this.#dropNeedlessDeletions(this.#candidate.update, update)
    }
    applyTo(this.#candidate.collections, update)
    return this.#candidate
  }

  /** During a long rejection, short-lived keys such as locks would otherwise use unlimited memory. */
  #dropNeedlessDeletions (held: Update, latest: Update): void {
    for (const [name, { entries }] of latest.collections) {
      for (const [key, entry] of entries) {
        if (entry !== null || this.#copy.tables.get(name)?.entries.get(key) !== undefined) continue
        const collection = held.collections.get(name)!
        collection.entries.delete(key)
        collection.expired?.delete(key)
      }
    }
  }

  /** Returns null if the program accepts the state. */
  async #ask (revision: number, collections: Candidate['collections']): Promise<{ reason: string, cause?: unknown } | null> {
    try {
      const result = await this.#validate(new View(revision, collections, this.#decrypt))
      return result === false ? { reason: 'The function "validate" returned false' } : null
    } catch (cause) {
      return { reason: messageOf(cause) || String(cause), cause }
    }
  }
}

function applyTo (collections: Map<string, SortedEntries>, update: Update): void {
  for (const [name, { exists, isWhole, entries }] of update.collections) {
    let sorted = isWhole ? undefined : collections.get(name)
    if (sorted === undefined) {
      sorted = SortedEntries.from([...entries].flatMap(([key, found]) => update.entryOf(key, found) ?? []))
    } else {
      for (const [key, found] of entries) sorted = sorted.with(key, update.entryOf(key, found))
    }
    if (exists) collections.set(name, sorted)
    else collections.delete(name)
  }
}
