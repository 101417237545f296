import type { Review } from '../../model/access.ts'
import type { ShownResult } from '../../presentation/program-results.ts'
import type { ProposalDetails } from '../../presentation/responses.ts'
import { reviewText, type UndoneKind } from '../terminal/review-text.ts'
import { RejectedError, type StreamCall } from './call.ts'
import { readJson } from './raw-json.ts'

type Reviewed = Review & { revision: number }
type Facts = Pick<ProposalDetails<unknown>, 'needsApproval' | 'events' | 'results'>

/** Adds the facts about changes that only the records of their proposals and rollouts have. Reads each record once. */
export class ReviewRecords {
  readonly #send: StreamCall
  /** Null for a record that is hidden or deleted. */
  readonly #records = new Map<number, Facts | null>()

  constructor (send: StreamCall) {
    this.#send = send
  }

  /** Returns the change with `skippedBy`, which changes of cluster version 3 lack. */
  async complete<Change extends Reviewed> (change: Change): Promise<Change> {
    const { rollout, skippedBy, revision } = change
    if (rollout === undefined || skippedBy !== undefined) return change
    const finished = (await this.#read(rollout))?.events.find(({ type }) => type === 'finished')
    if (finished?.identity === undefined || revision <= (finished.previous ?? Infinity)) return change
    return revision > finished.revision ? change : { ...change, skippedBy: finished.identity }
  }

  /** Returns the programs that have not tried a change, if it is part of the last write of a rollout. */
  async untriedOf ({ rollout, revision }: Reviewed): Promise<ShownResult[]> {
    const record = rollout === undefined ? null : await this.#read(rollout)
    const finished = record?.events.find(({ type }) => type === 'finished')
    if (finished === undefined || revision <= (finished.previous ?? Infinity) || revision > finished.revision) return []
    return record!.results?.programs.filter(({ result }) => result === 'untried') ?? []
  }

  /** Returns the `reviewText` of a change. */
  async describe (change: Reviewed): Promise<string | undefined> {
    const { undoneProposal } = change
    const kind = undoneProposal === undefined ? undefined : await this.#kindOf(undoneProposal)
    return reviewText(await this.complete(change), kind)
  }

  async #kindOf (id: number): Promise<UndoneKind> {
    const record = await this.#read(id)
    return record === null ? 'proposal or rollout' : record.needsApproval ? 'proposal' : 'rollout'
  }

  async #read (id: number): Promise<Facts | null> {
    if (!this.#records.has(id)) {
      const record = await readJson<Facts>(this.#send, `/proposals/${id}`).catch((error: unknown) => {
        if (error instanceof RejectedError && error.problem.status === 404) return null
        throw error
      })
      this.#records.set(id, record && factsOf(record))
    }
    return this.#records.get(id)!
  }
}

/** Drops the changes, which can be large. */
function factsOf ({ needsApproval, events, results }: Facts): Facts {
  return { needsApproval, events, ...results && { results } }
}
