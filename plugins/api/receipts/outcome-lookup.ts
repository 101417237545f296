import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Problem } from '../../../model/problem.ts'
import type { DecodedReceipt } from '../../../model/receipt.ts'
import { readSharedOutcome, type ReceiptOutcome } from '../../../storage/read/receipts.ts'

type App = Pick<FastifyInstance, 'database' | 'raft' | 'config' | 'responses'>

/** Looks up the outcome of writes in the local database, then in the cluster. */
export class OutcomeLookup {
  readonly #app: App
  /** The pending `forget` command, shared by concurrent lookups. */
  #advancing: Promise<unknown> | null = null

  constructor (app: App) {
    this.#app = app
  }

  /**
   * Returns the outcome of the write, or null if it is not known yet.
   *
   * @throws Problem RECEIPT_GONE, SHARE_EXCEEDED
   */
  async find (request: FastifyRequest, receipt: DecodedReceipt): Promise<ReceiptOutcome | null> {
    const { database, raft, responses } = this.#app
    // A receipt can make the node search all stored outcomes.
    const read = (): Promise<ReceiptOutcome | null> => (
      responses.inTurn(request, () => readSharedOutcome(database, receipt)))
    const local = await read()
    // The state `expired` is not final, because this node may not have applied a successful retry yet.
    if (local !== null && local.state !== 'expired') return local
    try {
      await raft.readBarrier()
      const found = await read()
      if (found !== null || raft.receipts.clock <= receipt.deadline) return this.#assertKeyIsKept(receipt, found)
      await this.#advanceClock()
    } catch (error) {
      if (isTemporary(error)) return null
      throw error
    }
    return this.#assertKeyIsKept(receipt, await read())
  }

  /**
   * Throws an error if the outcome is `expired` but the database may already have removed the idempotency key of the
   * write. The write may then have been applied, and a retry could apply it a second time.
   */
  #assertKeyIsKept ({ deadline, isDeduplicated }: DecodedReceipt, outcome: ReceiptOutcome | null): typeof outcome {
    const { database, config: { idempotencySeconds, queueSeconds, writeTimeoutSeconds } } = this.#app
    const timeoutSeconds = isDeduplicated ? Math.min(queueSeconds, idempotencySeconds) : writeTimeoutSeconds
    const keptUntil = deadline + (idempotencySeconds - timeoutSeconds) * 1000
    if (outcome?.state !== 'expired' || database.timestamp <= keptUntil) return outcome
    throw new Problem('RECEIPT_GONE', { keptUntil: new Date(keptUntil).toISOString() })
  }

  /** Advances the clock of the database with an empty command, because an idle cluster has no other commands. */
  #advanceClock (): Promise<unknown> {
    this.#advancing ??= this.#app.raft.propose({ kind: 'forget' }).finally(() => { this.#advancing = null })
    return this.#advancing
  }
}

/** Errors after which the outcome is still unknown. A later lookup can find the outcome. */
const temporaryErrors: readonly string[] = ['NO_LEADER', 'NOT_READY', 'WRITE_TIMEOUT', 'OUTCOME_UNKNOWN', 'TOO_MUCH_UNCOMMITTED', 'DRAINING']

function isTemporary (error: unknown): boolean {
  return error instanceof Problem && temporaryErrors.includes(error.code)
}
