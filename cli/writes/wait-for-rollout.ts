import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { exposureText } from '../../presentation/caught.ts'
import type { ProposalSummary, RolloutDetails } from '../../presentation/responses.ts'
import {
  countsText, isInWaves, statusCountsOf, returningText,
} from '../../presentation/rollout-progress.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { isRejection, nullIfRefused, openCall, RejectedError, type Call } from '../api/call.ts'
import { hasLostCredentials } from '../api/lost-credentials.ts'
import { explainOldNode } from '../api/old-node.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { consumersText, currentStage, eventText, probeProblemOf } from '../terminal/rollout-text.ts'
import { durationText } from '../terminal/time.ts'
import { undoHint } from './listed-changes.ts'
import { printNewLines, readStartingLines, type ProblemLine } from './starting-consumers.ts'

export const rolloutExitCodes = { notApplied: 4, unknown: 5 }

/** Thrown if a rollout has ended, and its values are not in effect. */
export class NotAppliedError extends ExplainedError {}

export interface RolloutWait {
  url: string
  /** The id of a rollout, or of a proposal with stages. */
  id: number
  /** By default, the wait has no limit. */
  seconds?: number | undefined
}

const pollMs = 1000

/** After this time, a request goes to the next node. */
const requestMs = 10_000

/** If no node has ever responded within this time, the URL is probably wrong. */
const firstResponseMs = 15_000

/** The result of the wait has the reason of these events. */
const finalEvents = [
  'aborted', 'undone', 'unconfirmed', 'rejected', 'withdrawn', 'outdated', 'expired',
]

const waitingStates = ['open', 'running', 'paused', 'applied']

type Stage = RolloutDetails['stages'][number]

/**
 * Waits until a rollout and its withdrawal or the watch of its last write have ended, and shows the
 * progress on standard error. Retries while no node responds.
 *
 * @returns the applied rollout
 * @throws ExplainedError with one of `rolloutExitCodes`, or 1 if the node refuses the first request
 */
export async function waitForRollout (wait: RolloutWait): Promise<RolloutDetails> {
  const { url, id, seconds = Infinity } = wait
  const call = await openCall(url, { timeoutMs: requestMs })
  const progress = new Progress()
  const startedAt = performance.now()
  let last: RolloutDetails | undefined
  for (;;) {
    const result = await readRollout(call, id)
    const elapsedMs = performance.now() - startedAt
    const isLate = elapsedMs >= seconds * 1000
    if (result instanceof Error) {
      if (isRejection(result, 'PROPOSAL_NOT_FOUND')) await assertNoPlainProposal(call, id)
      const isFinal = isPermanent(result) || await hasLostCredentials(result, url)
      if (isFinal && last === undefined) explainOldNode('rollouts')(result)
      const isUnreachable = last === undefined && elapsedMs >= firstResponseMs
      if (isFinal || isUnreachable || isLate) throw lostContact(id, last, result)
      progress.showFailure(result)
    } else {
      const { state, isWatched } = result
      last = result
      progress.show(result, await readStartingLines(call, result))
      if (state === 'applied' && !isWatched) return reportWatch(result)
      if (isWatched && isLate) throw stillWatched(result)
      const isOver = result.returning === undefined || isLate
      if (!waitingStates.includes(state) && isOver) throw notApplied(result)
      if (isLate) throw unknownResult(id, `it is still ${state} after ${durationText(seconds)}.`)
    }
    await sleep(Math.min(pollMs, seconds * 1000 - elapsedMs))
  }
}

function readRollout (call: Call, id: number): Promise<RolloutDetails | Error> {
  const response = call<RolloutDetails>('GET', `/rollouts/${id}`)
  return response.then(({ body }) => body, (error: Error) => error)
}

/** The route for rollouts does not find a proposal without stages. */
async function assertNoPlainProposal (call: Call, id: number): Promise<void> {
  const found = await call<ProposalSummary>('GET', `/proposals/${id}`).catch(nullIfRefused)
  if (found === null) return
  throw new ExplainedError(`proposal ${id} has no stages, so there is no rollout to wait for. ` +
    `The proposal is ${found.body.state}. To see it, run: changewell proposals show ${id}`)
}

/** Other errors can end when a node restarts, with a new leader, or with a new token. */
function isPermanent (error: Error): boolean {
  if (!(error instanceof RejectedError) || error.code === 'CREDENTIAL_EXPIRED') return false
  const status = error.problem.status!
  return status < 500 && status !== 408 && status !== 429
}

/** @throws ExplainedError if the last write is bad, and the cluster could not undo it */
function reportWatch (rollout: RolloutDetails): RolloutDetails {
  const { id, revision, verdict } = rollout
  const summary = escapeLine(verdict?.summary ?? '')
  if (verdict?.result === 'bad') {
    const fact = `the last write of rollout ${id} is bad, and remains as revision ${revision}`
    const message = `${fact}: ${summary}\n${undoHint(revision!)}`
    throw new ExplainedError(message, rolloutExitCodes.notApplied)
  }
  if (verdict?.result === 'unknown') {
    printWarning(`the last write is applied, but not confirmed: ${summary}.`)
  }
  return rollout
}

function notApplied ({ id, state, reason, returning }: RolloutDetails): ExplainedError {
  const result = state === 'outdated' || state === 'expired' ? `is ${state}` : `was ${state}`
  const cause = reason === undefined ? '.' : `: ${escapeLine(reason)}`
  const rest = returning === undefined ? '' : `\nThe cluster is still ${returningText(returning)}.`
  return new NotAppliedError(`rollout ${id} ${result}${cause}${rest}`, rolloutExitCodes.notApplied)
}

function stillWatched ({ id, revision }: RolloutDetails): ExplainedError {
  const message = `the result of rollout ${id} is unknown: ` +
    `the cluster still watches the last write, which is revision ${revision}.\n` +
    `It can still be undone. To keep waiting, run: changewell rollouts wait ${id}`
  return new ExplainedError(message, rolloutExitCodes.unknown)
}

/** An abort is final, even if the command has not seen the return of all instances. */
function lostContact (id: number, last: RolloutDetails | undefined, error: Error): ExplainedError {
  return last?.state === 'aborted' ? notApplied(last) : unknownResult(id, error.message)
}

function unknownResult (id: number, cause: string): ExplainedError {
  const message = `the result of rollout ${id} is unknown: ${cause}\n` +
    `It can still be applied or aborted. To keep waiting, run: changewell rollouts wait ${id}`
  return new ExplainedError(message, rolloutExitCodes.unknown)
}

/** Prints only what is new, so that the log of a pipeline stays short. */
class Progress {
  /** The labels of the stages: the name of a ring, or a percentage. */
  readonly #skipped = new Set<string>()
  readonly #probeProblems = new Set<string>()
  readonly #starting = new Set<string>()
  #eventCount = 0
  #status = ''
  #isFailing = false

  /** @param starting the consumers that the watch of the last write waits for */
  show (rollout: RolloutDetails, starting: ProblemLine[]): void {
    const { state, isWatched, returning, exposure } = rollout
    this.#isFailing = false
    this.#showEvents(rollout)
    this.#showSkipped(rollout)
    if (state === 'open') this.#showStatus(state, 'waiting for an approval')
    else if (returning !== undefined) this.#showStatus(`${returning}`, returningText(returning))
    else if (exposure !== undefined) this.#showStatus(state, exposureText(exposure))
    else if (isWatched) this.#showStatus(state, 'watching the last write')
    else if (state === 'running') this.#showRunning(rollout)
    if (state === 'running') this.#showProbeProblems(rollout)
    printNewLines(starting, this.#starting)
  }

  showFailure ({ message }: Error): void {
    if (!this.#isFailing) printWarning(`${message} Retrying.`)
    this.#isFailing = true
  }

  #showEvents ({ events }: RolloutDetails): void {
    for (const event of events.slice(this.#eventCount)) {
      const { reason, ...withoutReason } = event
      stderr.write(`${eventText(finalEvents.includes(event.type) ? withoutReason : event)}\n`)
    }
    this.#eventCount = events.length
  }

  #showSkipped (rollout: RolloutDetails): void {
    for (const stage of rollout.stages) {
      const { state, ring: label } = stage
      if (state !== 'skipped' || this.#skipped.has(label)) continue
      this.#skipped.add(label)
      printWarning(`the stage ${escapeLine(label)} was skipped: ${causeOfSkip(stage, rollout)}.`)
    }
  }

  #showRunning (rollout: RolloutDetails): void {
    const { stages, programs = [] } = rollout
    const statuses = countsText(statusCountsOf(programs))
    const instances = statuses === '' ? '' : `, instances: ${statuses}`
    if (isInWaves(rollout)) {
      return this.#showStatus(`waves${instances}`, `the rest follows in waves${instances}`)
    }
    const stage = currentStage(stages)
    if (stage === undefined) return
    const { ring: label, state, percent, secondsLeft } = stage
    const phase = `${escapeLine(label)}: ${state}`
    const inRings = `, ${instanceNoun(stderr)}s: ${consumersText(stage)}`
    const counts = percent === undefined ? inRings : instances
    const minutesLeft = Math.max(1, Math.ceil(secondsLeft / 60))
    // In a large fleet, the counts change all the time.
    const status = state === 'baking' ? `${phase} ${minutesLeft}` : phase + counts
    this.#showStatus(status, `${phase}${counts}, ${durationText(secondsLeft)} left`)
  }

  /** A bad value looks like a slow start for minutes. Only the reason shows the difference. */
  #showProbeProblems ({ programs = [] }: RolloutDetails): void {
    printNewLines(programs.flatMap((each) => probeProblemOf(each) ?? []), this.#probeProblems)
  }

  /** @param status the line is omitted while this text stays the same */
  #showStatus (status: string, line: string): void {
    if (status !== this.#status) stderr.write(`  ${line}\n`)
    this.#status = status
  }
}

function causeOfSkip ({ percent }: Stage, rollout: RolloutDetails): string {
  const hasLastWrite = rollout.revision !== undefined
  if (hasLastWrite && isCutShort(rollout)) return 'a person has finished the rollout'
  return percent === undefined
    ? `no ${instanceNoun(stderr)} there would get the values`
    : 'no running program could try the values'
}

function isCutShort ({ events, stages }: RolloutDetails): boolean {
  const isFinishedByPerson = events.some(({ type, identity }) => (
    type === 'finished' && identity !== undefined))
  const hasStarted = (stage: Stage): boolean => events.some((event) => event.ring === stage.ring)
  const skipsStartedStage = stages.some((stage) => stage.state === 'skipped' && hasStarted(stage))
  return isFinishedByPerson || skipsStartedStage
}
