import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { forwardSignals } from '../../processes/forward-signals.ts'
import type { Exit, Program } from '../../processes/program.ts'

/** A signal for all processes can end the program this long before this process notices the signal. */
const signalDelayMs = 50

/** A service manager kills this process too if the program takes too long. Docker waits for ten seconds. */
const goodbyeMs = 8000

const drainPollMs = 50

const requests: NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP']

export interface StopOptions {
  /** In seconds. A program that survives SIGINT or SIGQUIT for this time was not asked to stop. */
  stopTimeout: number
  /** Called if this process still runs some seconds after SIGTERM. */
  onSlowStop: () => void
}

/** Passes on signals to a program, and knows whether they have asked it to stop. */
export class StopRequests {
  readonly #options: StopOptions
  readonly #endForwarding: () => void
  #program: Program | undefined
  /** The signals that the program has got, except in a restart or a reload. */
  readonly #sent = new Set<NodeJS.Signals>()
  /** Until this time, as in `performance.now()`, the program is expected to end because of a signal. */
  #stoppingUntil = 0

  constructor (options: StopOptions) {
    this.#options = options
    this.#endForwarding = forwardSignals((signal) => {
      this.#note(signal)
      return this.#program
    })
  }

  get isStopping (): boolean {
    return performance.now() < this.#stoppingUntil
  }

  /** Sends later signals to this program, and also a request that has come while no program was running. */
  follow (program: Program): void {
    this.#program = program
    this.#sent.clear()
    if (this.isStopping) program.signal('SIGTERM')
  }

  /** Sends a signal that may end the program without a failure. */
  send (signal: NodeJS.Signals): void {
    this.#sent.add(signal)
    this.#program!.signal(signal)
  }

  /**
   * Stops the program. Returns false if a signal has asked for a stop in the meantime.
   *
   * @param drainSeconds time for which the program first keeps serving
   */
  async stopForRestart (drainSeconds: number): Promise<boolean> {
    const before = this.#stoppingUntil
    const end = performance.now() + drainSeconds * 1000
    while (performance.now() < end && this.#program!.isRunning) await sleep(drainPollMs)
    // The program has got SIGTERM from outside, and a second one makes many programs exit at once.
    if (this.#stoppingUntil === Infinity) return false
    await this.#program!.stop(this.#options.stopTimeout)
    if (this.#stoppingUntil !== before) this.#stoppingUntil = Infinity
    return !this.isStopping
  }

  /** Call this when the main process has exited. Waits for the end of all processes. */
  async end (): Promise<Exit & { isRequested: boolean }> {
    const wasStopping = this.isStopping
    const { code, signal } = await this.#program!.ended
    if (!wasStopping) await sleep(signalDelayMs)
    const isCause = (sent: NodeJS.Signals): boolean => (
      signal === sent || code === 128 + constants.signals[sent] || (code === 0 && requests.includes(sent)))
    return { code, signal, isRequested: wasStopping || this.isStopping || [...this.#sent].some(isCause) }
  }

  /** Leaves the signals to the next start. Returns false if a signal has asked for a stop. */
  release (): boolean {
    if (this.isStopping) return false
    this.#endForwarding()
    return true
  }

  #note (signal: NodeJS.Signals): void {
    if (signal !== 'SIGWINCH') this.#sent.add(signal)
    if (signal === 'SIGTERM') {
      this.#stoppingUntil = Infinity
      setTimeout(this.#options.onSlowStop, goodbyeMs).unref()
    }
    // Many programs survive these signals. Java prints its threads, and a debugger shows its prompt.
    if (signal === 'SIGINT' || signal === 'SIGQUIT') {
      this.#stoppingUntil = Math.max(this.#stoppingUntil, performance.now() + this.#options.stopTimeout * 1000)
    }
  }
}
