import { Probe, type ProbeOptions, type Readiness } from './readiness.ts'

export interface ConsumerProbeOptions extends Pick<ProbeOptions, 'check' | 'timeoutMs'> {
  /** Returns the revision that the program has applied. */
  applied: () => number
  /** `hasConfirmed` is true if a report can now confirm another change. */
  onUpdate: (readiness: Readiness, hasConfirmed: boolean) => void
}

/** Runs the option `consumer.ready`, and tracks the revision with which it has passed. */
export class ConsumerProbe {
  readonly #probe: Probe
  readonly #applied: () => number
  /** Revision of the last step that concerns the program. */
  #step = 0
  /** The applied revision at the start of the last check. */
  #started = 0
  #passed = 0

  constructor ({ check, timeoutMs, applied, onUpdate }: ConsumerProbeOptions) {
    this.#applied = applied
    this.#probe = new Probe({
      timeoutMs,
      check: (signal) => {
        this.#started = applied()
        return check(signal)
      },
      onUpdate: (readiness, hasPassed) => {
        const { limit } = this
        if (hasPassed) this.#passed = this.#started
        onUpdate(readiness, this.limit > limit)
      },
    })
  }

  /** The highest revision that a report can confirm. */
  get limit (): number {
    return this.#passed >= this.#step ? Infinity : this.#passed
  }

  start (): void {
    this.#probe.restart()
  }

  stop (): void {
    this.#probe.stop()
  }

  /**
   * Call this method before the program sees a step.
   *
   * @param applied the revision that the program has applied before it
   */
  add (revision: number, applied: number): void {
    // The revisions since the previous step have changed nothing, so they need no check.
    const moved = (checked: number): number => checked >= this.#step ? applied : Math.min(checked, applied)
    this.#started = moved(this.#started)
    this.#passed = moved(this.#passed)
    this.#step = revision
  }

  /** Starts a check if the program has applied a change since the start of the last one. */
  checkChange (): void {
    if (this.#started < Math.min(this.#step, this.#applied())) this.#probe.changed()
  }
}
