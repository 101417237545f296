import type { TokenRecord } from '../../../model/access.ts'
import type { TokensUsedCommand } from '../../../model/types.ts'
import type { AccessRecords } from '../../../storage/rows/access-records.ts'

/** The stored time of the last use is at most about this much too old. */
export const usePrecisionMs = 3_600_000

const reportedMax = 1000

/** The times at which this node has last accepted each token. */
export class TokenUses {
  readonly #times = new Map<string, number>()

  add (name: string, time: number): void {
    this.#times.set(name, time)
  }

  /** Returns the last use that this node knows of, or null. */
  lastOf ({ name, createdAt, lastUsedAt }: TokenRecord): number | null {
    const time = this.#times.get(name) ?? 0
    return time >= (lastUsedAt ?? createdAt) ? time : lastUsedAt ?? null
  }

  /** Returns some of the uses that the cluster must store, and forgets the uses of revoked tokens. */
  due ({ tokens }: AccessRecords): TokensUsedCommand['uses'] {
    const uses: TokensUsedCommand['uses'] = []
    for (const [name, usedAt] of this.#times) {
      const token = tokens.get(name)
      if (token === undefined || usedAt < token.createdAt) this.#times.delete(name)
      else if (usedAt - (token.lastUsedAt ?? 0) >= usePrecisionMs && uses.push({ name, usedAt }) === reportedMax) break
    }
    return uses
  }
}
