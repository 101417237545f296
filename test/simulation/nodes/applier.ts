import type { Outcome } from '../../../model/types.ts'
import type { ApplyRequest } from '../../../plugins/raft/runtime/driver.ts'

export type ApplyCallback = (outcomes: readonly (Outcome | null)[]) => void

interface PendingRequest {
  request: ApplyRequest
  done: ApplyCallback
}

/** Applies committed entries to the state machine, one request at a time, with a simulated delay for each. */
export class Applier {
  readonly #schedule: (action: () => Promise<void>) => void
  readonly #apply: (request: ApplyRequest) => Promise<Array<Outcome | null>>
  readonly #queue: PendingRequest[] = []
  #isBusy = false
  #whenIdle: (() => Promise<void>)[] = []

  constructor (
    schedule: (action: () => Promise<void>) => void, apply: (request: ApplyRequest) => Promise<Array<Outcome | null>>
  ) {
    this.#schedule = schedule
    this.#apply = apply
  }

  add (request: ApplyRequest, done: ApplyCallback): void {
    this.#queue.push({ request, done })
    if (!this.#isBusy) this.#startNext()
  }

  /** Calls `callback` when no request is pending. */
  whenIdle (callback: () => Promise<void>): void | Promise<void> {
    if (!this.#isBusy) return callback()
    this.#whenIdle.push(callback)
  }

  #startNext (): void {
    this.#isBusy = true
    this.#schedule(async () => {
      const { request, done } = this.#queue.shift()!
      done(await this.#apply(request))
      if (this.#queue.length > 0) {
        this.#startNext()
        return
      }
      this.#isBusy = false
      const callbacks = this.#whenIdle
      this.#whenIdle = []
      for (const callback of callbacks) await callback()
    })
  }
}
