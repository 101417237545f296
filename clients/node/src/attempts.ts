import { ChangewellError, isUncertain } from './error.ts'

/** After a 401, a 403 or a proxy error, an earlier attempt may still have been applied. */
const deniedStatuses: ReadonlyArray<number | null> = [401, 403]

/** The attempts to send one request. */
export class Attempts {
  readonly #isWrite: boolean
  #last: ChangewellError | null = null
  /** True while a node may be processing the request. */
  #isSent = false
  /** True if an earlier attempt may have been applied. */
  #isUncertain = false
  /** The newest receipt of an attempt with an unknown outcome. */
  #receipt: unknown

  constructor (isWrite: boolean) {
    this.#isWrite = isWrite
  }

  /** Call this method when the request is sent. Before that, a failed attempt cannot change any data. */
  sent (): void {
    this.#isSent = true
  }

  /** @param mayBeApplied false if the node has reported that it did not apply the request */
  failed (problem: ChangewellError, mayBeApplied = isUncertain(problem)): void {
    this.#last = problem
    if (this.#isWrite && this.#isSent && mayBeApplied) {
      this.#isUncertain = true
      this.#receipt = problem.details.receipt ?? this.#receipt
    }
    this.#isSent = false
  }

  /** Returns the error for the caller after a permanent error. */
  rejection (problem: ChangewellError): ChangewellError {
    const isDenied = deniedStatuses.includes(problem.status) || problem.code === 'INVALID_RESPONSE'
    return this.#isUncertain && isDenied ? this.#unknownOutcome(problem) : problem
  }

  /**
   * Returns the error for the end of the time limit.
   *
   * @param other the problem of another request, for the case that this request was never sent
   */
  timeout (other: ChangewellError | null = null): ChangewellError {
    const reason = this.#last ?? other
    if (this.#isWrite && (this.#isSent || this.#isUncertain)) return this.#unknownOutcome(reason)
    // After codes such as WRITE_TIMEOUT, the caller would assume that this write may have been applied.
    if (reason !== null && !(this.#isWrite && isUncertain(reason))) return reason
    const message = reason?.message ?? 'No node has responded in time'
    return new ChangewellError({ code: 'UNREACHABLE', message, cause: reason })
  }

  #unknownOutcome (reason: ChangewellError | null): ChangewellError {
    return new ChangewellError({
      code: 'OUTCOME_UNKNOWN',
      message: `No node has confirmed the write${reason === null ? ' in time' : ` (${reason.message})`}. It may still be ` +
        'applied. Read the data before you repeat the write, or repeat it with the same idempotencyKey.',
      details: this.#receipt === undefined ? {} : { receipt: this.#receipt },
      cause: reason,
    })
  }
}
