import type { Change } from './step.ts'

/** The calls of all listeners for one step. */
export interface Call {
  readonly revision: number
  /** The revision that the program had applied before the step. */
  readonly applied: number
  readonly changes: readonly Change[]
}

interface Failure {
  applied: number
  revision: number
  reason: string
  /** The keys of the failed steps. One of them is the cause. */
  keys: Set<string>
}

/** After failures with more keys, each step counts as a repair. This limits the memory. */
const keysMax = 10_000

/** Tracks the steps that listeners and loops have not finished, and those with which a listener has failed. */
export class Listeners {
  failure: Failure | null = null
  /** The applied revision of each unfinished call and loop. */
  readonly #busy = new Map<object, number>()
  /** Unfinished calls whose failure would still count. Async listeners can finish in any order. */
  readonly #unrepaired = new Set<Call>()

  get isBusy (): boolean {
    return this.#busy.size > 0
  }

  /** The highest revision that a report can confirm. */
  get applied (): number {
    let applied = this.failure?.applied ?? Infinity
    for (const each of this.#busy.values()) applied = Math.min(applied, each)
    return applied
  }

  /** Keeps an earlier revision of the same loop. */
  hold (loop: object, applied: number): void {
    if (!this.#busy.has(loop)) this.#busy.set(loop, applied)
  }

  /** Returns false if the loop had no unfinished step. */
  release (loop: object): boolean {
    return this.#busy.delete(loop)
  }

  begin (call: Call): void {
    this.#busy.set(call, call.applied)
    this.#unrepaired.add(call)
  }

  fail (call: Call, reason: string): void {
    if (!this.#unrepaired.delete(call)) return
    const { applied, revision, changes } = call
    const failure = this.failure ??= { applied, revision, reason, keys: new Set() }
    failure.applied = Math.min(failure.applied, applied)
    if (revision > failure.revision) Object.assign(failure, { revision, reason })
    for (const change of changes) if (failure.keys.size < keysMax) failure.keys.add(idOf(change))
  }

  /** A success repairs earlier failures only if it changes one of their keys. A listener may ignore all other keys. */
  end (call: Call): void {
    this.#busy.delete(call)
    if (!this.#unrepaired.delete(call) || (this.failure === null && this.#unrepaired.size === 0)) return
    const keys = new Set(call.changes.map(idOf))
    for (const other of this.#unrepaired) {
      const isReplaced = other.revision < call.revision && other.changes.every((change) => keys.has(idOf(change)))
      if (isReplaced) this.#unrepaired.delete(other)
    }
    if (this.failure === null || call.revision < this.failure.revision) return
    const blamed = this.failure.keys
    if (blamed.size >= keysMax || [...keys].some((key) => blamed.has(key))) this.failure = null
  }
}

function idOf ({ collection, key }: Change): string {
  return `${collection}\n${key}`
}
