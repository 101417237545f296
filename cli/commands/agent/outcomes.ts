import type { Ending } from '../../../clients/node/src/reporter.ts'
import type { ExplainedError } from '../../../lib/explained-error.ts'
import { stopSignals } from '../../processes/process-group.ts'
import type { Exit } from '../../processes/program.ts'
import type { Failure, Fallback, Values } from './fallback.ts'
import type { LastEnd } from './last-end.ts'
import { causeOf, type End, type Service } from './service.ts'
import type { OpenedValues } from './variables.ts'

/** The values for one start or reload of the program. */
export interface Attempt extends Values, OpenedValues {
  /** As in `State`. */
  trial: string | null
  /** The newest revision with these values. Undefined if they replace rejected ones, and so get no report. */
  confirms?: number | undefined
  /** True if the program has got these values as a trial. */
  wasTrial?: boolean
}

/** How `run` ends. With a failure and without `endedBy`, it blames the values. */
export interface Outcome extends Ending {
  /** An error if the program could not start. */
  exit: Exit | ExplainedError
  /** Undefined if the program has ended normally. */
  failure?: Failure & { isTrial?: boolean }
  /** True if the next start can have other values, so that a restart does not only repeat the failure. */
  canRestart?: boolean
}

/** Decides what the end of a program means, and notes it for the next start. */
export class Outcomes {
  readonly #service: Service
  readonly #fallback: Fallback
  readonly #lastEnd: LastEnd

  constructor (service: Service, fallback: Fallback, lastEnd: LastEnd) {
    this.#service = service
    this.#fallback = fallback
    this.#lastEnd = lastEnd
  }

  /**
   * Returns true if an end during the start is a failure.
   *
   * @param hasWorked true after an earlier good start. Without one, the program can be a job, which must not run twice.
   */
  failsStart ({ code, isRequested }: End, hasWorked: boolean): boolean {
    if (isRequested) return false
    return code !== 0 || this.#service.hasProbe || (hasWorked && this.#lastEnd.hasFinished !== true)
  }

  /** @param suspect a trial with which the previous start has failed */
  async of (end: End, attempt: Attempt, suspect: Failure | undefined): Promise<Outcome> {
    const fallback = this.#fallback
    const service = this.#service
    const hasFinished = !end.isRequested && !this.#isFailure(end, attempt)
    await this.#lastEnd.note(hasFinished)
    if (end.isRequested) {
      await fallback.stopped()
      return { exit: end, endedBy: 'request' }
    }
    if (hasFinished) {
      // The next run of a job must not get the values of this one.
      await fallback.clear()
      // The cluster forgets the previous run after an hour, and would take this end for a new one.
      return this.#lastEnd.hasFinished === true ? { exit: end } : { exit: end, endedBy: 'program' }
    }
    const reason = service.explain(`${service.name} failed (${causeOf(end)})`)
    // A crash withdraws no confirmation.
    const crash = { revision: attempt.confirms ?? attempt.revision, reason }
    if (suspect !== undefined || attempt.trial !== null) {
      await fallback.left()
      const failure = { ...crash, ...suspect && { revision: suspect.revision }, isTrial: true }
      return { exit: end, endedBy: 'program', failure, canRestart: suspect === undefined }
    }
    // Such a signal comes from another process, and says nothing about the values.
    const wasStopped = stopSignals.some((signal) => signal === end.signal)
    await (wasStopped ? fallback.stopped() : fallback.failed(attempt, reason))
    if (service.hasStarted && !fallback.hasBlame) return { exit: end, endedBy: 'program', failure: crash }
    return { exit: end, failure: { revision: attempt.revision, reason }, canRestart: fallback.hasBlame }
  }

  #isFailure (end: End, { trial }: Attempt): boolean {
    const { hasStarted, hasProbe } = this.#service
    if (end.code !== 0 || (!hasStarted && hasProbe)) return true
    // A worker can end after a number of tasks. Without a cache, only the leader can compare its ends.
    const mayBeNormal = this.#lastEnd.hasFinished ?? hasStarted
    return trial !== null && !mayBeNormal
  }
}
