import { isRejection, type ChangewellError } from './error.ts'
import type { State } from './status.ts'
import { warn } from './warn.ts'

/** A restart of a node or an election takes less time, and needs no attention. */
const outageMs = 5000

/** Returns true for an error that remains until someone corrects the options, the permissions or the values. */
export function isLasting (problem: ChangewellError | null): boolean {
  return problem !== null && (isRejection(problem) || problem.code === 'REJECTED')
}

/** Prints the start and the end of each problem of a replica once, because reads succeed in spite of it. */
export class ProblemLog {
  readonly #tenant: string
  /** The codes that were printed since the replica was current. All errors of an outage have the empty code. */
  readonly #printed = new Set<string>()
  #problem: ChangewellError | null = null
  #timer: NodeJS.Timeout | undefined
  #hasStorageProblem = false

  constructor (tenant: string) {
    this.#tenant = tenant
  }

  setState (state: State, problem: ChangewellError | null): void {
    this.#problem = problem
    const isBehind = state === 'stale' || state === 'gone'
    if (isBehind && !isLasting(problem)) {
      this.#timer ??= setTimeout(() => this.#printOnce(''), outageMs).unref()
      return
    }
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (isBehind) this.#printOnce(problem!.code)
    if (state !== 'current' || this.#printed.size === 0) return
    this.#printed.clear()
    this.#print('is current again.')
  }

  /** Prints an outage at once, because a short program can end before the timer. */
  flush (): void {
    if (this.#timer !== undefined && this.#problem !== null) this.#printOnce('')
  }

  setStorageProblem (problem: string | null): void {
    if (this.#hasStorageProblem === (problem !== null)) return
    this.#hasStorageProblem = problem !== null
    this.#print(problem === null ? 'is saved again.' : `is not saved. ${problem}`)
  }

  rejectTrial (reason: string): void {
    this.#print(`continues without a trial that the program rejects: ${reason}`)
  }

  #printOnce (code: string): void {
    if (this.#printed.has(code)) return
    this.#printed.add(code)
    const problem = this.#problem
    this.#print(`is not current. ${problem === null ? 'No node has responded.' : `${problem.code}: ${problem.message}`}`)
  }

  /** A message can quote a value or the page of a proxy, which must not add lines to the log. */
  #print (text: string): void {
    warn(`The replica of tenant "${this.#tenant}" ${text}`.replace(/\p{Cc}+/gu, ' '))
  }
}
