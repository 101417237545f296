import type { Copy } from './copy.ts'
import { ChangewellError, messageOf } from './error.ts'
import type { Decrypt } from './sealed.ts'
import type { SortedEntries } from './sorted-entries.ts'
import type { Trial } from './trial.ts'
import type { Update } from './update.ts'
import { View } from './view.ts'

/** Checks a state before the program uses it. To reject the state, throw an error or return false. Can be async. */
export type Validate = (view: View) => unknown

/** A state that the program has rejected. */
export interface Rejected {
  revision: number
  reason: string
  /** The id of the trial in this state. */
  trial?: string | undefined
  /** The process has left the trial while it reached no node, and has then recovered. */
  cutOff?: true | undefined
}

/** A rejected state that stops the copy. */
export interface Rejection extends Rejected {
  tenantId: string
  /** The revision of the copy, or 0 if the rejected state may belong to another history. */
  acceptedRevision: number
  problem: ChangewellError
}

/** The copy with changes that the program has not accepted. */
interface Candidate {
  update: Update
  /** Without a trial. */
  collections: Map<string, SortedEntries>
  /** The trial with which the program has checked these changes first. */
  trial: Trial | null
}

interface Accepted {
  /** All changes since the copy. */
  update: Update
  trial: Trial | null
}

interface Refusal {
  reason: string
  cause?: unknown
}

/** Holds changes back until the program accepts the state that they produce. */
export class Validation {
  /** Null unless the program rejects the newest state of an open connection. */
  rejection: Rejection | null = null
  /** Set while the node sends a trial that the program has rejected. The copy continues without this trial. */
  rejectedTrial: Rejected | null = null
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
    const refusal = await this.#ask(this.#copy.revision, this.#copy.committedCollections(), null)
    if (refusal === null) return
    this.storedReason = refusal.reason
    this.#copy.clear()
  }

  /**
   * Returns the state to use, or null if the program rejects it with and without a trial. Calls must not overlap.
   *
   * @param sent the last trial that the node has sent
   */
  async check (revision: number, update: Update, sent: Trial | null): Promise<Accepted | null> {
    if (this.rejectedTrial?.trial !== sent?.id) this.rejectedTrial = null
    const used = this.#copy.trial
    const trial = this.rejectedTrial === null ? sent : used
    if (update.isEmpty && trial === (this.#candidate ?? this.#copy).trial) {
      return this.#candidate === null ? { update, trial } : null
    }
    const candidate = this.#add(update, trial)
    const refusal = await this.#ask(revision, candidate.collections, trial)
    if (refusal === null) return this.#accept(candidate, trial)
    const { reason, cause } = refusal
    const rejected = { revision, reason, trial: trial?.id }
    const fallbacks = trial === null ? [] : used === null || used.id === trial.id ? [null] : [used, null]
    for (const fallback of fallbacks) {
      if (await this.#ask(revision, candidate.collections, fallback) !== null) continue
      this.rejectedTrial ??= rejected
      return this.#accept(candidate, fallback)
    }
    const reloaded = candidate.update.tenant
    this.rejection = {
      ...rejected,
      tenantId: (reloaded ?? this.#copy.tenant!).id,
      acceptedRevision: reloaded === null ? this.#copy.revision : 0,
      problem: new ChangewellError({ code: 'REJECTED', message: `The program rejects revision ${revision}: ${reason}`, cause }),
    }
    return null
  }

  /** Returns true if the program accepts the copy without its trial. */
  async acceptsCommitted (): Promise<boolean> {
    return await this.#ask(this.#copy.revision, this.#copy.committedCollections(), null) === null
  }

  /** Drops the rejected changes. Each new connection continues at the revision of the copy, and sends them again. */
  forget (): void {
    this.#candidate = null
    this.rejection = null
  }

  #accept ({ update }: Candidate, trial: Trial | null): Accepted {
    this.forget()
    return { update, trial }
  }

  #add (update: Update, trial: Trial | null): Candidate {
    if (this.#candidate === null) {
      const collections = update.tenant === null ? this.#copy.committedCollections() : new Map()
      this.#candidate = { update, trial, collections }
    } else {
      this.#candidate.trial = trial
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
        if (entry !== null || this.#copy.isCommitted(name, key)) continue
        const collection = held.collections.get(name)!
        collection.entries.delete(key)
        collection.expired?.delete(key)
      }
    }
  }

  /** Returns null if the program accepts the state. */
  async #ask (revision: number, committed: Candidate['collections'], trial: Trial | null): Promise<Refusal | null> {
    const collections = trial === null ? committed : applyTo(new Map(committed), trial)
    try {
      const result = await this.#validate(new View(revision, collections, this.#decrypt, trial?.id))
      return result === false ? { reason: 'The function "validate" returned false' } : null
    } catch (cause) {
      return { reason: messageOf(cause) || String(cause), cause }
    }
  }
}

function applyTo (collections: Map<string, SortedEntries>, changes: Update | Trial): Map<string, SortedEntries> {
  for (const name of changes.collections.keys()) {
    const sorted = changes.applyTo(name, collections.get(name))
    if (sorted === undefined) collections.delete(name)
    else collections.set(name, sorted)
  }
  return collections
}
