import { constants } from 'node:os'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { environmentWith } from '../../../app/config.ts'
import { stopSignals } from '../../processes/process-group.ts'
import type { Failure, Fallback, Values } from './fallback.ts'
import { forwardSignals } from '../../processes/forward-signals.ts'
import { Program, type Exit } from '../../processes/program.ts'
import { withoutTrial, type State, type Subscription } from './subscription.ts'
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
  failure?: Failure & { trial?: string | null }
}

/** The values for one start or reload of the program. */
interface Attempt extends Values {
  /** The same variables with opened values. They stay the same if a value is only sealed again. */
  opened: Variables
  /** As in `State`. */
  trial: string | null
}

/** Refuses values with which the program has failed before. */
class Blame extends ExplainedError {
  readonly revision: number

  constructor (revision: number, reason: string) {
    super(reason)
    this.revision = revision
  }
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
  /** The last attempt to start or reload the program. */
  #attempt: Attempt | undefined
  /** With only `--signal`, the values that the last signal was about. */
  #announced: Attempt | undefined
  /** The signals that this process has sent to the program, except in a restart or a reload. */
  readonly #sent = new Set<NodeJS.Signals>()
  /** Until this time, as in `performance.now()`, the program is expected to end because of a signal. */
  #stoppingUntil = 0
  #endForwarding: (() => void) | undefined

  constructor (subscription: Subscription, fallback: Fallback, words: string[], options: SupervisorOptions) {
    this.#subscription = subscription
    this.#fallback = fallback
    this.#words = words
    this.#options = options
  }

  /** Resolves when the program has ended, unless this class has ended it for a restart. */
  async run (): Promise<Outcome> {
    this.#endForwarding = forwardSignals((signal) => {
      this.#noteSignal(signal)
      return this.#program
    })
    let state = this.#subscription.read()
    try {
      await this.#update(state)
      while (await this.#waitForChange()) {
        const before = state
        state = await this.#subscription.next()
        const isWrite = state.trial === before.trial
        if (isWrite) await this.#fallback.pardon()
        await this.#update(state)
      }
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      return { exit: error, failure: { revision: state.revision, reason: error.message } }
    }
    return await this.#finish()
  }

  /** After `run`, leaves the signals to the next supervisor. Returns false if a signal has asked for a stop. */
  release (): boolean {
    if (this.#isStopping) return false
    this.#endForwarding?.()
    return true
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
  async #update (state: State): Promise<void> {
    try {
      if (await this.#use(state)) this.#subscription.confirm(state.revision)
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      const { lastGood } = this.#fallback
      const needsValues = this.#program === undefined || this.#attempt!.trial !== null
      if (needsValues && state.trial === null) await this.#startLastGood(error)
      // The node then knows which writes the rejected state adds.
      if (needsValues && lastGood !== undefined) this.#subscription.confirm(lastGood.revision)
      this.#subscription.reject(error instanceof Blame ? error.revision : state.revision, error.message)
      if (needsValues && state.trial !== null) await this.#leaveTrial(state)
    }
  }

  /**
   * Returns true if the program runs with the values of the state.
   *
   * @throws ExplainedError if it cannot run with them
   */
  async #use ({ revision, values, trial }: State): Promise<boolean> {
    if (values === null) throw new ExplainedError('the collection does not exist, so the last values stay')
    const variables = variablesOf(values, this.#options.allow ?? [])
    const blame = trial === null ? this.#fallback.blameOf(variables) : undefined
    // A restored cluster can have lower revisions.
    if (blame !== undefined) throw new Blame(Math.min(revision, blame.revision), blame.reason)
    const attempt = { revision, variables, opened: await openVariables(variables, this.#options.opener), trial }
    if (trial === null) await this.#fallback.pardon()
    await this.#apply(attempt)
    const running = this.#attempt!
    if (!this.#program!.isRunning || !isDeepStrictEqual(attempt.opened, running.opened)) return false
    // The revision of a failure determines the trial in its report.
    this.#attempt = trial === running.trial ? { ...running, variables } : attempt
    if (trial === null) await this.#fallback.confirmed(attempt)
    return true
  }

  /** Runs the program with the committed values of a state, or else with the last good ones. Reports nothing. */
  async #leaveTrial (state: State): Promise<void> {
    try {
      // A later report of the state's own revision would name the trial.
      await this.#use({ ...withoutTrial(state), revision: state.revision - 1 })
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      await this.#startLastGood(error)
    }
  }

  /** @throws the refusal of the newer values if there are no last good ones */
  async #startLastGood (refusal: ExplainedError): Promise<void> {
    const { lastGood } = this.#fallback
    if (this.#program !== undefined && !await this.#stopForRestart(this.#program)) return
    if (lastGood === undefined) throw refusal
    const opened = await openVariables(lastGood.variables, this.#options.opener)
    await this.#start({ ...lastGood, opened, trial: null })
    await this.#fallback.started(lastGood)
  }

  /** @throws ExplainedError if the program cannot run with these values */
  async #apply (attempt: Attempt): Promise<void> {
    const { signal, confirmSignal } = this.#options
    const program = this.#program
    if (program === undefined) return await this.#try(attempt)
    if (signal !== undefined && !confirmSignal) return this.#announce(attempt, signal)
    if (signal !== undefined) return await this.#reload(attempt, signal)
    if (isDeepStrictEqual(attempt.opened, this.#attempt!.opened)) return
    if (await this.#stopForRestart(program)) await this.#try(attempt)
  }

  /** Returns false if the program must not start again, because it has ended by itself or was asked to stop. */
  async #stopForRestart (program: Program): Promise<boolean> {
    if (!program.isRunning || this.#isStopping) return false
    stderr.write(`changewell: the values have changed, restarting ${this.#words[0]}\n`)
    const stoppingUntil = this.#stoppingUntil
    await program.stop(this.#options.stopTimeout)
    await this.#fallback.left()
    const wasAskedToStop = this.#stoppingUntil !== stoppingUntil
    if (wasAskedToStop) this.#stoppingUntil = Infinity
    return !wasAskedToStop
  }

  #announce (attempt: Attempt, signal: NodeJS.Signals): void {
    if (isDeepStrictEqual(attempt.opened, (this.#announced ?? this.#attempt!).opened)) return
    stderr.write(`changewell: the values have changed, sending ${signal} to ${this.#words[0]}. ` +
      'Its variables stay the same, so the change is not confirmed. If it fetches its values itself, add --confirm-signal.\n')
    this.#announced = attempt
    this.#sent.add(signal)
    this.#program!.signal(signal)
  }

  /** From the signal on, a failure counts against the new values. So does a program that dies of the signal. */
  async #reload (attempt: Attempt, signal: NodeJS.Signals): Promise<void> {
    const program = this.#program!
    if (!program.isRunning || this.#isStopping || isDeepStrictEqual(attempt.opened, this.#attempt!.opened)) return
    stderr.write(`changewell: the values have changed, sending ${signal} to ${this.#words[0]}\n`)
    await this.#fallback.left()
    this.#attempt = attempt
    program.signal(signal)
    await this.#survives(program, attempt)
  }

  /** Returns true, and notes committed values as good, if the program still runs after the start time. */
  async #survives (program: Program, attempt: Attempt): Promise<boolean> {
    await Promise.race([program.exited, sleep(this.#options.startTime * 1000)])
    if (!program.isRunning) return false
    if (attempt.trial === null) await this.#fallback.started(attempt)
    return true
  }

  /** @throws ExplainedError if the program cannot start, or fails at once and has other values to return to */
  async #try (attempt: Attempt): Promise<void> {
    const program = await this.#start(attempt)
    if (await this.#survives(program, attempt)) return
    const reason = await this.#failureOf(program)
    const { lastGood } = this.#fallback
    const canReturn = attempt.trial !== null ||
      (lastGood !== undefined && !isDeepStrictEqual(lastGood.variables, attempt.variables))
    if (reason === undefined || !canReturn) return
    this.#program = undefined
    throw new ExplainedError(`${this.#words[0]} failed with the new values (${reason})`)
  }

  async #start (attempt: Attempt): Promise<Program> {
    this.#program = undefined
    this.#attempt = attempt
    this.#sent.clear()
    this.#program = await Program.start(this.#words, environmentWith(attempt.opened), { sharesTerminal: true })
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
    const attempt = this.#attempt!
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
    if (wasStopped) await this.#fallback.stopped()
    else if (attempt.trial === null) await this.#fallback.failed(attempt, reason)
    return { exit, failure: { revision: attempt.revision, reason, trial: attempt.trial } }
  }
}
