import { constants } from 'node:os'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { environmentWith } from '../../../config.ts'
import { stopSignals } from '../../processes/process-group.ts'
import type { Failure, Fallback, Values } from './fallback.ts'
import { forwardSignals } from '../../processes/forward-signals.ts'
import { Program, type Exit } from '../../processes/program.ts'
import type { State, Subscription } from './subscription.ts'
import { openVariables, variablesOf, type Variables } from './variables.ts'
import type { Opener } from '../../sealing/opener.ts'

export interface SupervisorOptions {
  signal?: NodeJS.Signals
  /** True if the program fetches its values itself after the signal. */
  confirmSignal?: true
  allow?: string[]
  opener: Opener
  /** In seconds, like `startTime`. */
  stopTimeout: number
  startTime: number
}

export interface Outcome {
  /** An error if the program could not start. */
  exit: Exit | ExplainedError
  /** Undefined if the program has ended normally. */
  failure?: Failure
}

/** A signal for all processes can end the program this long before this process notices the signal. */
const signalDelayMs = 50

/** Runs a program with the newest usable values, and confirms only the values that it runs with. */
export class Supervisor {
  readonly #subscription: Subscription
  readonly #fallback: Fallback
  readonly #words: string[]
  readonly #options: SupervisorOptions
  #program: Program | undefined
  /** The values of the last attempt to start or reload the program. */
  #values: Values | undefined
  /** The same variables with opened values. They stay the same if a value is only sealed again. */
  #opened: Variables | undefined
  /** With only `--signal`, the opened variables that the last signal was about. */
  #announced: Variables | undefined
  /** The signals that this process has sent to the program, except in a restart or a reload. */
  readonly #sent = new Set<NodeJS.Signals>()
  /** Until this time, as in `performance.now()`, the program is expected to end because of a signal. */
  #stoppingUntil = 0

  constructor (subscription: Subscription, fallback: Fallback, words: string[], options: SupervisorOptions) {
    this.#subscription = subscription
    this.#fallback = fallback
    this.#words = words
    this.#options = options
  }

  /** Resolves when the program has ended, unless this class has ended it for a restart. */
  async run (): Promise<Outcome> {
    forwardSignals((signal) => {
      this.#noteSignal(signal)
      return this.#program
    })
    let state = this.#subscription.read()
    try {
      await this.#update(state)
      while (await this.#waitForChange()) {
        await this.#fallback.pardon()
        await this.#update(state = await this.#subscription.next())
      }
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      return { exit: error, failure: { revision: state.revision, reason: error.message } }
    }
    return await this.#finish()
  }

  get #isStopping (): boolean {
    return performance.now() < this.#stoppingUntil
  }

  #noteSignal (signal: NodeJS.Signals): void {
    if (signal !== 'SIGWINCH') this.#sent.add(signal)
    if (signal === 'SIGTERM') this.#stoppingUntil = Infinity
    // Many programs survive these signals. Java prints its threads, and a debugger shows its prompt.
    if (signal === 'SIGINT' || signal === 'SIGQUIT') {
      this.#stoppingUntil = Math.max(this.#stoppingUntil, performance.now() + this.#options.stopTimeout * 1000)
    }
  }

  /** Returns false if the program has ended. A change waits while the program is stopping. */
  async #waitForChange (): Promise<boolean> {
    const program = this.#program!
    await Promise.race([program.exited, this.#subscription.changed])
    while (program.isRunning && this.#isStopping) await sleep(100)
    return program.isRunning
  }

  /** @throws ExplainedError if the program can start neither with this state nor with earlier values */
  async #update ({ revision, values }: State): Promise<void> {
    try {
      if (values === null) throw new ExplainedError('the collection does not exist, so the last values stay')
      const variables = variablesOf(values, this.#options.allow ?? [])
      const blame = this.#fallback.blameOf(variables)
      if (blame !== undefined) {
        // A restored cluster can have lower revisions.
        revision = Math.min(revision, blame.revision)
        throw new ExplainedError(blame.reason)
      }
      const opened = await openVariables(variables, this.#options.opener)
      await this.#fallback.pardon()
      await this.#apply({ revision, variables }, opened)
      const isInUse = this.#program!.isRunning && isDeepStrictEqual(opened, this.#opened)
      if (!isInUse) return
      this.#values = { ...this.#values!, variables }
      this.#subscription.confirm(revision)
      await this.#fallback.confirmed({ revision, variables })
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      const { lastGood } = this.#fallback
      const needsStart = this.#program === undefined
      if (needsStart && lastGood === undefined) throw error
      if (needsStart) await this.#start(lastGood!)
      // The node then knows which writes the rejected state adds.
      if (needsStart) this.#subscription.confirm(lastGood!.revision)
      this.#subscription.reject(revision, error.message)
      if (needsStart) await this.#fallback.started(lastGood!)
    }
  }

  /** @throws ExplainedError if the program cannot run with these values */
  async #apply (values: Values, opened: Variables): Promise<void> {
    const { signal, confirmSignal, stopTimeout } = this.#options
    const program = this.#program
    if (program === undefined) return await this.#try(values)
    if (signal !== undefined && !confirmSignal) return this.#announce(opened, signal)
    if (!program.isRunning || this.#isStopping || isDeepStrictEqual(opened, this.#opened)) return
    if (signal !== undefined) return await this.#reload(values, opened, signal)

    stderr.write(`changewell: the values have changed, restarting ${this.#words[0]}\n`)
    const stoppingUntil = this.#stoppingUntil
    await program.stop(stopTimeout)
    await this.#fallback.stopped()
    const wasAskedToStop = this.#stoppingUntil !== stoppingUntil
    if (wasAskedToStop) this.#stoppingUntil = Infinity
    else await this.#try(values)
  }

  #announce (variables: Variables, signal: NodeJS.Signals): void {
    if (isDeepStrictEqual(variables, this.#announced ?? this.#opened)) return
    stderr.write(`changewell: the values have changed, sending ${signal} to ${this.#words[0]}. ` +
      'Its variables stay the same, so the change is not confirmed. If it fetches its values itself, add --confirm-signal.\n')
    this.#announced = variables
    this.#sent.add(signal)
    this.#program!.signal(signal)
  }

  /** From the signal on, a failure counts against the new values. So does a program that dies of the signal. */
  async #reload (values: Values, opened: Variables, signal: NodeJS.Signals): Promise<void> {
    stderr.write(`changewell: the values have changed, sending ${signal} to ${this.#words[0]}\n`)
    await this.#fallback.stopped()
    this.#values = values
    this.#opened = opened
    this.#program!.signal(signal)
    await this.#survives(this.#program!, values)
  }

  /** Returns true, and notes the values as good, if the program still runs after the start time. */
  async #survives (program: Program, values: Values): Promise<boolean> {
    await Promise.race([program.exited, sleep(this.#options.startTime * 1000)])
    if (!program.isRunning) return false
    await this.#fallback.started(values)
    return true
  }

  /** @throws ExplainedError if the program cannot start, or fails at once and has other values to return to */
  async #try (values: Values): Promise<void> {
    const program = await this.#start(values)
    if (await this.#survives(program, values)) return
    const reason = await this.#failureOf(program)
    const { lastGood } = this.#fallback
    const canReturn = lastGood !== undefined && !isDeepStrictEqual(lastGood.variables, values.variables)
    if (reason === undefined || !canReturn) return
    this.#program = undefined
    throw new ExplainedError(`${this.#words[0]} failed with the new values (${reason})`)
  }

  async #start (values: Values): Promise<Program> {
    const opened = await openVariables(values.variables, this.#options.opener)
    this.#program = undefined
    this.#values = values
    this.#opened = opened
    this.#sent.clear()
    this.#program = await Program.start(this.#words, environmentWith(opened), { sharesTerminal: true })
    return this.#program
  }

  /** Waits for the end of all processes. Returns undefined for a normal end, or a text such as `exit code 1`. */
  async #failureOf (program: Program): Promise<string | undefined> {
    const wasStopping = this.#isStopping
    const { code, signal } = await program.ended
    if (code === 0 || wasStopping) return undefined
    await sleep(signalDelayMs)
    const isFromSignal = [...this.#sent].some((sent) => signal === sent || code === 128 + constants.signals[sent])
    return this.#isStopping || isFromSignal ? undefined : signal ?? `exit code ${code}`
  }

  async #finish (): Promise<Outcome> {
    const values = this.#values!
    const cause = await this.#failureOf(this.#program!)
    const exit = await this.#program!.ended
    if (cause === undefined) {
      // A program that ends by itself is a job, and its next run must not get the values of this one.
      const isJob = exit.code === 0 && this.#sent.size === 0
      await (isJob ? this.#fallback.clear() : this.#fallback.stopped())
      return { exit }
    }
    const reason = `${this.#words[0]} failed (${cause})`
    // Such a signal comes from another process, and says nothing about the values.
    const wasStopped = stopSignals.some((signal) => signal === exit.signal)
    await (wasStopped ? this.#fallback.stopped() : this.#fallback.failed(values, reason))
    return { exit, failure: { revision: values.revision, reason } }
  }
}
