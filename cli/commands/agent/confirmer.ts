import { setTimeout as sleep } from 'node:timers/promises'
import { hasProbe, type ProbeOptions } from './probe-options.ts'
import { ProgramProbe, type ProbeHooks } from './program-probe.ts'
import type { Subscription } from './subscription.ts'

/** `nginx -s reload` returns at once, and the old workers answer for some time after it. */
const reloadMs = 1000

/** Confirms the revisions of `sync`. With a probe, a revision waits until the probe has passed with its files. */
export class Confirmer {
  readonly #subscription: Subscription
  /** Undefined without a probe, and after `stop`. */
  #probe: ProgramProbe | undefined
  #waiting: number | undefined
  /** Resolves when the probe runs again after the last reload. */
  #resumed: Promise<void> | undefined

  constructor (subscription: Subscription, options: ProbeOptions, quote: ProbeHooks['quote']) {
    this.#subscription = subscription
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

  /** Runs the step that gives new files to the program. No probe runs until it has had time to load them. */
  async reload<Result> (exec: () => Promise<Result>): Promise<Result> {
    this.cancel()
    if (this.#probe === undefined) return await exec()
    this.#resumed = undefined
    this.#probe.pause()
    const result = await exec()
    const resumed = sleep(reloadMs).then(() => {
      if (this.#resumed === resumed) this.#probe?.restart()
    })
    this.#resumed = resumed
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
    await this.#resumed
    const probe = this.#probe
    if (probe === undefined || probe.hasPassed || await probe.outcome()) return null
    return `the program was not ready (${probe.readiness.reason})`
  }

  stop (): void {
    this.#probe?.stop()
    this.#probe = undefined
  }
}
