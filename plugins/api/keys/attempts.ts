import type { FastifyInstance } from 'fastify'
import type { Outcome, WriteDraft } from '../../../model/types.ts'
import { requestOf } from '../../../storage/engine/row-cache.ts'
import { decodeRequest } from '../../../storage/rows/outcomes.ts'

type Idempotency = NonNullable<WriteDraft['idempotency']>

/**
 * The idempotency keys of the attempts of one patch. The database stores a conflict under the key of its attempt, so
 * the next attempt needs another key. This key follows from the stored conflict. All retries of a request therefore use
 * the same sequence of keys, on any node, and only the last key can succeed (docs/decisions/0042).
 */
export class Attempts {
  readonly #app: Pick<FastifyInstance, 'database' | 'raft'>
  readonly #first: Idempotency
  #next: Idempotency

  constructor (app: Pick<FastifyInstance, 'database' | 'raft'>, first: Idempotency) {
    this.#app = app
    this.#first = this.#next = first
  }

  /** The key for the next attempt. */
  get next (): Idempotency {
    return this.#next
  }

  /** Call this method if the attempt with the key `next` had a conflict. */
  skip (conflict: Outcome): void {
    // The key of a client contains no tab.
    this.#next = { ...this.#first, key: `${conflict.revision}\t${this.#first.key}` }
  }

  /** Skips the conflicts that this node has stored. Returns the final outcome, or null if there is none yet. */
  async findOutcome (): Promise<Outcome | null> {
    const { database, raft } = this.#app
    for (;;) {
      const { key, fingerprint } = this.#next
      const row = await database.cache.load(requestOf(key))
      const known = row === null ? null : decodeRequest(row)
      if (known === null || known.expiresAt <= database.retentionTimeAt(raft.receipts.clock)) return null
      if (!known.fingerprint.equals(fingerprint)) {
        return { ok: false, code: 'IDEMPOTENCY_KEY_REUSED', params: { key: this.#first.key }, revision: database.revision }
      }
      if (!isConflict(known.outcome)) return known.outcome
      this.skip(known.outcome)
    }
  }
}

/** Returns true if another write has changed the key since the attempt read it. */
export function isConflict (outcome: Outcome): boolean {
  return !outcome.ok && outcome.code === 'PRECONDITION_FAILED'
}
