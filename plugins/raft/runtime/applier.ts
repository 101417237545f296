import { decodeOnce } from '../../../model/command.ts'
import type { CommittedEntry, Database } from '../../../storage/database/database.ts'
import type { Outcome } from '../../../model/types.ts'
import { entryTypes, type Configuration, type Entry } from '../core/index.ts'
import { appliedConfiguration } from './configuration-row.ts'
import type { ApplyRequest } from './driver.ts'

/** Null for entries without a command. */
export type AppliedOutcome = Outcome | null

export interface ApplierOptions {
  database: Database
  onApplied?: ((event: { commands: number, seconds: number }) => void) | undefined
  /** Called after the callbacks of a batch. */
  onBatchDone: () => void
  onFailure: (error: Error) => void
}

interface QueuedRequest extends ApplyRequest {
  done: (outcomes: readonly AppliedOutcome[]) => void
}

/** Applies committed entries to the database, in order. Requests that arrive during a batch form the next batch. */
export class Applier {
  readonly #options: ApplierOptions
  #queue: QueuedRequest[] = []
  #running: Promise<void> | null = null
  #failed = false

  constructor (options: ApplierOptions) {
    this.#options = options
  }

  apply (request: ApplyRequest, done: QueuedRequest['done']): void {
    this.#queue.push({ ...request, done })
    this.#running ??= this.#run().finally(() => { this.#running = null })
  }

  /** Resolves when the queue is empty. */
  async idle (): Promise<void> {
    await this.#running
  }

  async #run (): Promise<void> {
    const { database, onApplied, onBatchDone } = this.#options
    // The driver requires that `done` is not called before `apply` returns.
    await null
    while (this.#queue.length > 0 && !this.#failed) {
      const queue = this.#queue
      this.#queue = []
      const start = performance.now()
      try {
        const batch = queue.flatMap(({ entries, configuration }) => (
          entries.map((entry) => this.#toApplied(entry, configuration))))
        const outcomes = await database.apply(batch)
        database.waitForWrites().catch((error: Error) => this.#fail(error))
        onApplied?.({ commands: batch.reduce((sum, { command }) => sum + (command?.kind === 'writes' ? command.writes.length : 1), 0), seconds: (performance.now() - start) / 1000 })
        let from = 0
        for (const { entries, done } of queue) {
          done(outcomes.slice(from, from + entries.length))
          from += entries.length
        }
        onBatchDone()
      } catch (error) {
        this.#fail(error as Error)
      }
    }
  }

  #toApplied ({ index, term, type, data }: Entry, configuration: Configuration | null): CommittedEntry {
    if (type === entryTypes.configuration) {
      return { index, term, command: null, configuration: appliedConfiguration(configuration!) }
    }
    // The first entry of a new leader is empty.
    return { index, term, command: data.length === 0 ? null : decodeOnce(data) }
  }

  #fail (error: Error): void {
    if (this.#failed) return
    this.#failed = true
    this.#options.onFailure(error)
  }
}
