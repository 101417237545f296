import { stderr } from 'node:process'
import { isDeepStrictEqual } from 'node:util'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Opener } from '../../sealing/opener.ts'
import type { Failure, Fallback } from './fallback.ts'
import type { LastEnd } from './last-end.ts'
import { Outcomes, type Attempt, type Outcome } from './outcomes.ts'
import { causeOf, type Service, type ServiceOptions } from './service.ts'
import { withoutTrial, type State, type Subscription } from './subscription.ts'
import { openVariables, variablesOf } from './variables.ts'

export interface SupervisorOptions extends ServiceOptions {
  /** True if the program fetches its values itself after the signal. */
  confirmSignal?: true
  allow?: string[]
  opener: Opener
}

/** Refuses values with which the program has failed before. */
class Blame extends ExplainedError {
  readonly revision: number

  constructor (revision: number, reason: string) {
    super(reason)
    this.revision = revision
  }
}

/** Runs a program with the newest usable values, and confirms only the values that it has started with. */
export class Supervisor {
  readonly #subscription: Subscription
  readonly #fallback: Fallback
  readonly #service: Service
  readonly #options: SupervisorOptions
  readonly #outcomes: Outcomes
  #state: State
  /** The last start or reload of the program. Undefined while there is no program. */
  #attempt: Attempt | undefined
  /** With only `--signal`, the values that the last signal was about. */
  #announced: Attempt | undefined
  /** True if the program has ended just before it could get the newest state. */
  #hasMissedChange = false
  /** True after the first good start. Until then, a failure can have any cause. */
  #hasWorked = false
  /** A trial that has failed before the first good start. It is rejected if the program works without it. */
  #suspect: Failure | undefined

  constructor (
    subscription: Subscription, service: Service, fallback: Fallback, lastEnd: LastEnd, options: SupervisorOptions
  ) {
    this.#subscription = subscription
    this.#fallback = fallback
    this.#service = service
    this.#options = options
    this.#outcomes = new Outcomes(service, fallback, lastEnd)
    this.#state = subscription.read()
  }

  /** Resolves when the program has ended, unless this class starts it again. */
  async run (): Promise<Outcome> {
    try {
      await this.#update()
      for (;;) {
        const event = await this.#service.next()
        if (event === 'changed') await this.#handleChange()
        if (event === 'started') await this.#handleStart()
        if (event === 'timeout') await this.#handleTimeout()
        const outcome = event === 'exited' ? await this.#handleExit() : undefined
        if (outcome !== undefined) return outcome
      }
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      return { exit: error, failure: { revision: this.#state.revision, reason: error.message } }
    }
  }

  async #handleChange (): Promise<void> {
    const before = this.#state
    this.#state = this.#subscription.read()
    this.#suspect = undefined
    this.#hasMissedChange = false
    const isWrite = this.#state.trial === before.trial
    if (isWrite) await this.#fallback.pardon()
    await this.#update()
  }

  async #handleStart (): Promise<void> {
    this.#hasWorked = true
    await this.#confirm(this.#attempt!)
    if (this.#suspect !== undefined) this.#reject(this.#suspect, true)
    this.#suspect = undefined
  }

  /** The leader judges an unready trial, because it can compare the instances. */
  async #handleTimeout (): Promise<void> {
    const service = this.#service
    const attempt = this.#attempt!
    if (attempt.trial !== null || !service.followsReady || !this.#canReturnFrom(attempt)) return
    const reason = service.explain(`${service.name} was not ready with the new values (${service.probeFailure})`)
    if (await this.#stop('the probe has not passed')) await this.#returnFrom(attempt, reason)
  }

  /** Returns undefined if the program has started again. */
  async #handleExit (): Promise<Outcome | undefined> {
    const service = this.#service
    const attempt = this.#attempt!
    const end = await service.end()
    const isRejection = !service.hasStarted && this.#outcomes.failsStart(end, this.#hasWorked)
    if (!isRejection || !this.#canReturnFrom(attempt)) return await this.#outcomes.of(end, attempt, this.#suspect)
    this.#attempt = undefined
    const reason = service.explain(`${service.name} failed with the new values (${causeOf(end)})`)
    if (attempt.trial === null || this.#hasWorked) {
      await this.#returnFrom(attempt, reason)
    } else {
      stderr.write(`changewell: ${reason}. Starting it without the trial.\n`)
      this.#suspect = { revision: attempt.confirms!, reason }
      await this.#leaveTrial()
    }
    if (this.#hasMissedChange) await this.#handleChange()
    return undefined
  }

  #canReturnFrom ({ trial, variables }: Attempt): boolean {
    if (this.#service.hasReloaded || this.#suspect !== undefined) return false
    const { lastGood } = this.#fallback
    return trial !== null || (lastGood !== undefined && !isDeepStrictEqual(lastGood.variables, variables))
  }

  /** Rejects the values of a failed start, and starts the program with earlier ones. */
  async #returnFrom ({ trial, confirms }: Attempt, reason: string): Promise<void> {
    if (confirms !== undefined) this.#reject({ revision: confirms, reason }, true)
    await (trial === null ? this.#startLastGood(new ExplainedError(reason)) : this.#leaveTrial())
  }

  /** @throws ExplainedError if the program can start neither with the newest state nor with earlier values */
  async #update (): Promise<void> {
    const { revision, trial } = this.#state
    try {
      await this.#use(this.#state, revision)
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      const needsValues = this.#attempt?.trial !== null
      if (needsValues && trial === null) await this.#startLastGood(error)
      this.#reject({ revision: error instanceof Blame ? error.revision : revision, reason: error.message }, needsValues)
      if (needsValues && trial !== null) await this.#leaveTrial()
    }
  }

  #reject ({ revision, reason }: Failure, returns: boolean): void {
    const { lastGood } = this.#fallback
    // The node then knows which writes the rejected state adds.
    if (returns && lastGood !== undefined) this.#subscription.confirm(lastGood.revision)
    this.#subscription.reject(revision, reason)
  }

  /**
   * Gives the program the values of a state.
   *
   * @param confirms see `Attempt`
   * @throws ExplainedError if it cannot get them
   */
  async #use ({ revision, values, trial }: State, confirms?: number): Promise<void> {
    if (values === null) throw new ExplainedError('the collection does not exist, so the last values stay')
    const variables = variablesOf(values, this.#options.allow ?? [])
    const blame = trial === null ? this.#fallback.blameOf(variables) : undefined
    // A restored cluster can have lower revisions.
    if (blame !== undefined) throw new Blame(Math.min(revision, blame.revision), blame.reason)
    const opened = await openVariables(variables, this.#options.opener)
    const attempt = { revision, variables, opened, trial, confirms }
    if (trial === null) await this.#fallback.pardon()
    const { signal, confirmSignal } = this.#options
    if (this.#attempt === undefined) return await this.#start(attempt)
    if (signal !== undefined && !confirmSignal) this.#announce(attempt, signal)
    if (isDeepStrictEqual(opened, this.#attempt.opened)) await this.#keep(attempt)
    else if (confirmSignal) await this.#reload(attempt, signal!)
    else if (signal === undefined && await this.#stop()) await this.#start(attempt)
  }

  /** The program already has these values. */
  async #keep (attempt: Attempt): Promise<void> {
    const running = this.#attempt!
    // The revision of a failure determines the trial in its report.
    const { revision } = attempt.trial === running.trial ? running : attempt
    const wasTrial = running.wasTrial === true || running.trial !== null
    this.#attempt = { ...attempt, revision, wasTrial }
    if (this.#service.hasStarted && this.#service.isRunning) await this.#confirm({ ...attempt, wasTrial })
  }

  async #confirm (attempt: Attempt): Promise<void> {
    const fallback = this.#fallback
    if (attempt.trial === null) await (attempt.wasTrial ? fallback.proved(attempt) : fallback.confirmed(attempt))
    if (attempt.confirms !== undefined) this.#subscription.confirm(attempt.confirms)
  }

  /** Runs the program with the committed values, or else with the last good ones. Reports nothing. */
  async #leaveTrial (): Promise<void> {
    try {
      // A later report of the state's own revision would name the trial.
      await this.#use({ ...withoutTrial(this.#state), revision: this.#state.revision - 1 })
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      await this.#startLastGood(error)
    }
  }

  /** @throws the refusal of the newer values if there are no last good ones */
  async #startLastGood (refusal: ExplainedError): Promise<void> {
    const { lastGood } = this.#fallback
    if (this.#attempt !== undefined && !await this.#stop()) return
    if (lastGood === undefined) throw refusal
    const opened = await openVariables(lastGood.variables, this.#options.opener)
    await this.#start({ ...lastGood, opened, trial: null })
    await this.#fallback.started(lastGood)
  }

  async #start (attempt: Attempt): Promise<void> {
    await this.#service.start(attempt)
    this.#attempt = attempt
  }

  /** Returns false if the program must not start again. */
  async #stop (cause?: string): Promise<boolean> {
    this.#hasMissedChange = !await this.#service.stopForRestart(cause)
    if (this.#hasMissedChange) return false
    this.#attempt = undefined
    await this.#fallback.left()
    return true
  }

  #announce (attempt: Attempt, signal: NodeJS.Signals): void {
    if (isDeepStrictEqual(attempt.opened, (this.#announced ?? this.#attempt!).opened)) return
    stderr.write(`changewell: the values have changed, sending ${signal} to ${this.#service.name}. ` +
      'Its variables stay the same, so the change is not confirmed. If it fetches its values itself, add --confirm-signal.\n')
    this.#announced = attempt
    this.#service.stops.send(signal)
  }

  /** From the signal on, a failure counts against the new values. So does a program that dies of the signal. */
  async #reload (attempt: Attempt, signal: NodeJS.Signals): Promise<void> {
    const service = this.#service
    if (!service.isRunning || service.stops.isStopping) return
    stderr.write(`changewell: the values have changed, sending ${signal} to ${service.name}\n`)
    await this.#fallback.left()
    this.#attempt = attempt
    service.reload(attempt, signal)
  }
}
