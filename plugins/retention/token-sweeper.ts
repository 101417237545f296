import { expiredTokenKeptMs, tokensMax } from '../../model/access.ts'
import type { CommandDraft } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'

/** Each search reads all tokens. */
const searchIntervalMs = 3_600_000
const crowdedIntervalMs = 10_000

/** Above this size, the table keeps no token that has ended. */
const crowdedSize = 0.9 * tokensMax

/** Limits the size of a command. */
const namesMax = 1000

/**
 * Finds the tokens that the leader should delete. A search during each refused creation would let one caller stall all
 * nodes.
 */
export class TokenSweeper {
  readonly #database: Pick<Database, 'access' | 'clusterVersion'>
  #nextSearchAt = 0
  #nextCrowdedSearchAt = 0

  constructor (database: Pick<Database, 'access' | 'clusterVersion'>) {
    this.#database = database
  }

  /** Returns the next command, or null if there is nothing to delete. */
  next (now: number): CommandDraft | null {
    const { access, clusterVersion } = this.#database
    const isCrowded = access.places.total > crowdedSize
    if (clusterVersion < 3 || now < (isCrowded ? this.#nextCrowdedSearchAt : this.#nextSearchAt)) return null
    const names: string[] = []
    for (const token of access.tokens.values()) {
      const isOld = (token.expiresAt ?? Infinity) <= now - expiredTokenKeptMs
      if (isOld || (isCrowded && access.hasEnded(token, now))) names.push(token.name)
      if (names.length === namesMax) break
    }
    if (names.length < namesMax) {
      this.#nextSearchAt = now + searchIntervalMs
      if (isCrowded) this.#nextCrowdedSearchAt = now + crowdedIntervalMs
    }
    return names.length === 0 ? null : { kind: 'access', epoch: access.epoch, change: { action: 'token-expire', names } }
  }
}
