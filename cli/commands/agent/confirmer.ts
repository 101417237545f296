import { hasProbe, type ProbeOptions } from './probe-options.ts'
import { ProgramProbe, type ProbeHooks } from './program-probe.ts'
import type { Subscription } from './subscription.ts'

/** Confirms the revisions of `sync`. With a probe, a revision waits until the probe has passed with its files. */
export class Confirmer {
  readonly #subscription: Subscription
  readonly #hasExec: boolean
  /** Undefined without a probe, and after `stop`. */
  #probe: ProgramProbe | undefined
  #waiting: number | undefined

  constructor (subscription: Subscription, options: ProbeOptions & { exec?: string }, quote: ProbeHooks['quote']) {
    this.#subscription = subscription
    this.#hasExec = options.exec !== undefined
    if (!hasProbe(options)) return
    this.#probe = new ProgramProbe(options, {
      quote,
      onUpdate: (readiness) => {
        subscription.reportReadiness(readiness)
        if (this.#waiting !== undefined) this.confirm(this.#waiting)
      },
    })
  }

  start (): void {
    this.#probe?.restart()
  }

  /** Runs the step that gives new files to the program. `--exec` can restart it, so no probe runs meanwhile. */
  async reload<Result> (exec: () => Promise<Result>): Promise<Result> {
    this.cancel()
    if (this.#hasExec) this.#probe?.pause()
    const result = await exec()
    if (this.#hasExec) this.#probe?.restart()
    else this.#probe?.changed()
    return result
  }

  confirm (revision: number): void {
    const hasPassed = this.#probe?.hasPassed ?? true
    this.#waiting = hasPassed ? undefined : revision
    if (hasPassed) this.#subscription.confirm(revision)
  }

  /** Forgets the revision that waits for the probe. */
  cancel (): void {
    this.#waiting = undefined
  }

  /** Returns null after a pass or without a probe, and a reason after the timeout. */
  async waitForProbe (): Promise<string | null> {
    const probe = this.#probe
    if (probe === undefined || probe.hasPassed || await probe.outcome()) return null
    return `the program was not ready (${probe.readiness.reason})`
  }

  stop (): void {
    this.#probe?.stop()
    this.#probe = undefined
  }
}
