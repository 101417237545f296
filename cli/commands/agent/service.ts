import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Readiness } from '../../../clients/node/src/readiness.ts'
import { environmentWith } from '../../../app/config.ts'
import { CapturedOutput } from '../../processes/captured-output.ts'
import type { OutputTail } from '../../processes/output-tail.ts'
import { Program, type Exit } from '../../processes/program.ts'
import { errorLine } from './error-line.ts'
import { hasProbe, type ProbeOptions } from './probe-options.ts'
import { ProgramProbe } from './program-probe.ts'
import { ReadyMark } from './ready-mark.ts'
import type { RequestMeter } from './requests/meter.ts'
import { StopRequests } from './stop-requests.ts'
import type { Subscription } from './subscription.ts'
import { secretsOf, type OpenedValues } from './variables.ts'
import { withoutSecrets } from './without-secrets.ts'

export interface ServiceOptions extends ProbeOptions {
  signal?: NodeJS.Signals
  reportOutput?: true
  markReady?: string
  meter?: RequestMeter | undefined
  /** In seconds, like the next two. */
  drain: number
  stopTimeout: number
  startTime: number
}

export interface End extends Exit {
  /** True after a signal from outside. */
  isRequested: boolean
}

/**
 * - `started`: the program has run for the start time, and its probe has passed
 * - `timeout`: the probe has not passed in time. `started` can still follow.
 * - `changed`: there is a newer state
 * - `exited`: the main process has ended
 */
export type Event = 'started' | 'timeout' | 'changed' | 'exited'

const stoppingPollMs = 100

/** Starts, probes and stops the program of `run`. It does not decide which values the program gets. */
export class Service {
  readonly name: string
  readonly stops: StopRequests
  readonly #subscription: Subscription
  readonly #words: string[]
  readonly #options: ServiceOptions
  readonly #probe: ProgramProbe | undefined
  readonly #mark: ReadyMark | undefined
  #program: Program | undefined
  #output: CapturedOutput | undefined
  #secrets: string[] = []
  #phase: 'starting' | 'overdue' | 'started' = 'starting'
  #hasReloaded = false
  #followsReady = false
  /** Runs during the start time. */
  #startTimer: NodeJS.Timeout | undefined
  #wake = (): void => {}

  constructor (subscription: Subscription, words: string[], options: ServiceOptions) {
    this.name = words[0]!
    this.#subscription = subscription
    this.#words = words
    this.#options = options
    this.stops = new StopRequests({ ...options, onSlowStop: () => void subscription.close('request') })
    if (options.markReady !== undefined) this.#mark = new ReadyMark(options.markReady)
    if (!hasProbe(options)) return
    this.#probe = new ProgramProbe(options, {
      onUpdate: (readiness) => this.#report(readiness),
      quote: options.reportOutput && ((output) => this.#quote(output)),
    })
    this.#probe.pause()
  }

  get hasProbe (): boolean {
    return this.#probe !== undefined
  }

  get isRunning (): boolean {
    return this.#program?.isRunning === true
  }

  /** True after the event `started` for the last start or reload. */
  get hasStarted (): boolean {
    return this.#phase === 'started'
  }

  /** True after the first `reload`. */
  get hasReloaded (): boolean {
    return this.#hasReloaded
  }

  /** True if the program was ready before the last start. */
  get followsReady (): boolean {
    return this.#followsReady
  }

  /** The last failure of the probe. */
  get probeFailure (): string | undefined {
    return this.#probe?.readiness.reason
  }

  /** @throws ExplainedError if the program cannot start */
  async start (values: OpenedValues): Promise<void> {
    this.#followsReady = this.#probe?.wasReady === true
    this.#secrets = secretsOf(values)
    this.#output = this.#options.reportOutput && new CapturedOutput(stderr)
    const options = { sharesTerminal: true, errorOutput: this.#output }
    this.#options.meter?.noteRestart()
    this.#program = await Program.start(this.#words, environmentWith(values.opened), options)
    this.stops.follow(this.#program)
    void this.#program.exited.then(() => this.#wake())
    this.#begin()
    this.#probe?.restart(values.opened)
  }

  /** Sends a signal, after which the program must pass its start again. */
  reload (values: OpenedValues, signal: NodeJS.Signals): void {
    this.#secrets = [...new Set([...this.#secrets, ...secretsOf(values)])]
    this.#program!.signal(signal)
    this.#probe?.pause()
    this.#hasReloaded = true
    // An earlier probe could pass before the program has handled the signal.
    this.#begin(() => this.#probe?.restart(values.opened))
  }

  /** Returns false if the program must not start again, because it has ended by itself or was asked to stop. */
  async stopForRestart (cause = 'the values have changed'): Promise<boolean> {
    if (!this.isRunning || this.stops.isStopping) return false
    stderr.write(`changewell: ${cause}, restarting ${this.name}\n`)
    const drainSeconds = this.#mark?.isSet === true ? this.#options.drain : 0
    this.#probe?.pause()
    return await this.stops.stopForRestart(drainSeconds)
  }

  /** Waits for the next event. Only `exited` can come while the program is stopping. */
  async next (): Promise<Event> {
    let hasChange = false
    void this.#subscription.changed.then(() => {
      hasChange = true
      this.#wake()
    })
    while (this.isRunning) {
      const event = this.stops.isStopping ? undefined : this.#takeEvent(hasChange)
      if (event !== undefined) return event
      await (this.stops.isStopping ? sleep(stoppingPollMs) : new Promise<void>((resolve) => { this.#wake = resolve }))
    }
    return 'exited'
  }

  /** Waits for the end of all processes. */
  async end (): Promise<End> {
    await this.#program!.exited
    clearTimeout(this.#startTimer)
    this.#probe?.stop()
    this.#mark?.set(false)
    return await this.stops.end()
  }

  /** With `--report-output`, adds the error output of the program to a reason. */
  explain (reason: string): string {
    const line = this.#output === undefined ? '' : this.#quote(this.#output.tail)
    return line === '' || reason.includes(line) ? reason : `${reason}: ${line}`
  }

  #begin (afterStartTime?: () => void): void {
    this.#phase = 'starting'
    clearTimeout(this.#startTimer)
    this.#startTimer = setTimeout(() => {
      this.#startTimer = undefined
      afterStartTime?.()
      this.#wake()
    }, this.#options.startTime * 1000)
  }

  #takeEvent (hasChange: boolean): Event | undefined {
    const probe = this.#probe
    const hasPassed = probe?.hasPassed ?? true
    if (this.#phase !== 'started' && this.#startTimer === undefined && hasPassed) {
      this.#phase = 'started'
      return 'started'
    }
    if (this.#phase === 'starting' && !hasPassed && probe!.readiness.state === 'unready') {
      this.#phase = 'overdue'
      return 'timeout'
    }
    // A signal would kill a program that has not set its handler yet.
    const isInterruptible = probe !== undefined && (this.#options.signal === undefined || this.#hasReloaded)
    return hasChange && (this.#phase !== 'starting' || isInterruptible) ? 'changed' : undefined
  }

  #report (readiness: Readiness): void {
    this.#wake()
    this.#mark?.set(readiness.state === 'ready')
    // A program fails its probe on purpose while it finishes its requests.
    if (this.stops.isStopping) return
    const { state, reason } = readiness
    this.#subscription.reportReadiness(state === 'unready' ? { state, reason: this.explain(reason!) } : readiness)
  }

  #quote (output: OutputTail): string {
    return errorLine(withoutSecrets(output, [...this.#secrets, ...this.#subscription.secrets]))
  }
}

/** Returns a text such as `exit code 1`. */
export function causeOf ({ code, signal }: Exit): string {
  return signal ?? `exit code ${code}`
}
