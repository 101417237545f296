import { stderr } from 'node:process'
import { Probe, type Readiness } from '../../../clients/node/src/readiness.ts'
import { environmentWith } from '../../../app/config.ts'
import { CapturedOutput } from '../../processes/captured-output.ts'
import type { OutputTail } from '../../processes/output-tail.ts'
import { runProbeScript } from '../../processes/probe-script.ts'
import { inLine } from '../../terminal/guard.ts'
import type { ProbeOptions } from './probe-options.ts'
import { probeUrl } from './probe-url.ts'
import type { Variables } from './variables.ts'

export interface ProbeHooks {
  /** Called after each result, and at the timeout. */
  onUpdate: (readiness: Readiness) => void
  /** Returns the part of a script's output that a report may have. Without it, the output is discarded. */
  quote?: ((output: OutputTail) => string) | undefined
}

/** Runs the probe of `--ready` or `--ready-exec`, and knows whether it has passed with the newest values. */
export class ProgramProbe {
  readonly #options: ProbeOptions
  readonly #hooks: ProbeHooks
  readonly #probe: Probe
  #variables: Variables = new Map()
  #readiness: Readiness = { state: 'starting' }
  #wasReady = false
  /** Counts the starts and reloads. The next two fields have this number at the start of a check. */
  #change = 0
  #checked = -1
  #passed = -1

  /** The first check runs after `restart`. */
  constructor (options: ProbeOptions, hooks: ProbeHooks) {
    this.#options = options
    this.#hooks = hooks
    this.#probe = new Probe({
      check: (signal) => this.#check(signal),
      timeoutMs: options.readyTimeout * 1000,
      onUpdate: (readiness, hasPassed) => {
        if (hasPassed) this.#passed = this.#checked
        this.#update(readiness)
      },
    })
  }

  get readiness (): Readiness {
    return this.#readiness
  }

  /** True if the last state other than `starting` was `ready`. */
  get wasReady (): boolean {
    return this.#wasReady
  }

  /** True if a check has passed that has started after the last start or reload. */
  get hasPassed (): boolean {
    return this.#passed === this.#change
  }

  /** Call this before the program stops or reloads. The state is `starting`, and no check runs until `restart`. */
  pause (): void {
    this.#change++
    this.#probe.stop()
    this.#update({ state: 'starting' })
  }

  /** @param variables the script gets them too */
  restart (variables: Variables = new Map()): void {
    this.#change++
    this.#variables = variables
    this.#probe.restart()
  }

  /** Resolves to false if the program is unready, instead of passing after the last change. */
  outcome (): Promise<boolean> {
    return this.#probe.outcome()
  }

  stop (): void {
    this.#probe.stop()
  }

  async #check (signal: AbortSignal): Promise<void> {
    this.#checked = this.#change
    const { ready, readyExec } = this.#options
    const failure = await (ready === undefined ? this.#runScript(readyExec!, signal) : probeUrl(new URL(ready), signal))
    if (failure !== null) throw new Error(failure)
  }

  async #runScript (script: string, signal: AbortSignal): Promise<string | null> {
    const { quote } = this.#hooks
    const output = quote && new CapturedOutput()
    const failure = await runProbeScript(script, { env: environmentWith(this.#variables), signal, output })
    if (failure === null) return null
    const text = output === undefined ? '' : quote!(output.tail)
    return `--ready-exec failed (${failure})${text === '' ? '' : `: ${text}`}`
  }

  #update (readiness: Readiness): void {
    const { state, reason = '' } = readiness
    const before = this.#readiness.state
    if (state === 'unready' && before !== state) stderr.write(`changewell: the program is not ready: ${inLine(reason)}\n`)
    if (state === 'ready' && before === 'unready') stderr.write('changewell: the program is ready\n')
    if (state !== 'starting') this.#wasReady = state === 'ready'
    this.#readiness = readiness
    this.#hooks.onUpdate(readiness)
  }
}
