import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProposalSummary, RolloutDetails } from '../../presentation/responses.ts'
import { countsOf, countsText, isInWaves } from '../../presentation/rollout-progress.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { isRejection, nullIfRefused, openCall, RejectedError, type Call } from '../api/call.ts'
import { explainOldNode } from '../api/old-node.ts'
import { SignedOutError } from '../api/session.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { consumersText, currentStage, eventText } from '../terminal/rollout-text.ts'
import { durationText } from '../terminal/time.ts'
import { undoHint } from './listed-changes.ts'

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
const finalEvents = ['aborted', 'undone', 'unconfirmed', 'rejected', 'withdrawn', 'outdated', 'expired']

const waitingStates = ['open', 'running', 'paused', 'applied']

/**
 * Waits until a rollout and the watch of its last write have ended, and shows the progress on standard error. Retries
 * while no node responds.
 *
 * @returns the applied rollout
 * @throws ExplainedError with one of `rolloutExitCodes`, or with 1 if the node refuses the first request
 */
export async function waitForRollout ({ url, id, seconds = Infinity }: RolloutWait): Promise<RolloutDetails> {
  const call = await openCall(url, { timeoutMs: requestMs })
  const progress = new Progress()
  const startedAt = performance.now()
  let hasResponse = false
  for (;;) {
    const result = await call<RolloutDetails>('GET', `/rollouts/${id}`).then(({ body }) => body, (error: Error) => error)
    const elapsedMs = performance.now() - startedAt
    const isLate = elapsedMs >= seconds * 1000
    if (result instanceof Error) {
      if (isRejection(result, 'PROPOSAL_NOT_FOUND')) await assertNoPlainProposal(call, id)
      if (isPermanent(result) && !hasResponse) explainOldNode('rollouts')(result)
      const isHopeless = isPermanent(result) || (!hasResponse && elapsedMs >= firstResponseMs)
      if (isHopeless || isLate) throw unknownResult(id, result.message)
      progress.showFailure(result)
    } else {
      hasResponse = true
      progress.show(result)
      if (result.state === 'applied' && (!result.isWatched || isLate)) return reportWatch(result)
      if (!waitingStates.includes(result.state)) throw notApplied(result)
      if (isLate) throw unknownResult(id, `it is still ${result.state} after ${durationText(seconds)}.`)
    }
    await sleep(Math.min(pollMs, seconds * 1000 - elapsedMs))
  }
}

/** The route for rollouts does not find a proposal without stages. */
async function assertNoPlainProposal (call: Call, id: number): Promise<void> {
  const found = await call<ProposalSummary>('GET', `/proposals/${id}`).catch(nullIfRefused)
  if (found === null) return
  throw new ExplainedError(`proposal ${id} has no stages, so there is no rollout to wait for. The proposal is ${found.body.state}. ` +
    `To see it, run: changewell proposals show ${id}`)
}

/** Other errors can end when a node restarts, or when the cluster has a new leader. */
function isPermanent (error: Error): boolean {
  if (!(error instanceof RejectedError)) return error instanceof SignedOutError
  const status = error.problem.status!
  return status < 500 && status !== 408 && status !== 429
}

/** @throws ExplainedError if the last write is bad, and the cluster could not undo it */
function reportWatch (rollout: RolloutDetails): RolloutDetails {
  const { id, revision, isWatched, verdict } = rollout
  const summary = escapeLine(verdict?.summary ?? '')
  if (verdict?.result === 'bad') {
    const text = `the last write of rollout ${id} is bad, and remains as revision ${revision}: ${summary}`
    throw new ExplainedError(`${text}\n${undoHint(revision!)}`, rolloutExitCodes.notApplied)
  }
  if (isWatched) printWarning('the cluster still watches the last write, and undoes it if it is bad.')
  if (verdict?.result === 'unknown') printWarning(`the last write is applied, but not confirmed: ${summary}.`)
  return rollout
}

function notApplied ({ id, state, reason }: RolloutDetails): ExplainedError {
  const result = state === 'outdated' || state === 'expired' ? `is ${state}` : `was ${state}`
  const cause = reason === undefined ? '.' : `: ${escapeLine(reason)}`
  return new NotAppliedError(`rollout ${id} ${result}${cause}`, rolloutExitCodes.notApplied)
}

function unknownResult (id: number, cause: string): ExplainedError {
  const advice = `It can still be applied or aborted. To keep waiting, run: changewell rollouts wait ${id}`
  return new ExplainedError(`the result of rollout ${id} is unknown: ${cause}\n${advice}`, rolloutExitCodes.unknown)
}

/** Prints only what is new, so that the log of a pipeline stays short. */
class Progress {
  readonly #skipped = new Set<string>()
  #eventCount = 0
  #status = ''
  #isFailing = false

  show (rollout: RolloutDetails): void {
    const { state, events, stages, isWatched, programs = [] } = rollout
    this.#isFailing = false
    for (const { reason, ...event } of events.slice(this.#eventCount)) {
      stderr.write(`${eventText({ ...event, ...reason !== undefined && !finalEvents.includes(event.type) && { reason } })}\n`)
    }
    this.#eventCount = events.length
    const isCutShort = events.some(({ type, identity }) => type === 'finished' && identity !== undefined) ||
      stages.some((stage) => stage.state === 'skipped' && events.some(({ ring }) => ring === stage.ring))
    for (const stage of stages) if (stage.state === 'skipped') this.#showSkipped(stage, isCutShort && state === 'applied')
    if (state === 'open') return this.#showStatus(state, 'waiting for an approval')
    if (isWatched) return this.#showStatus(state, 'watching the last write')
    if (state !== 'running') return
    const instances = programs.length === 0 ? '' : `, instances: ${countsText(countsOf(programs))}`
    if (isInWaves(rollout)) return this.#showStatus(`waves${instances}`, `the rest follows in waves${instances}`)
    const stage = currentStage(stages)
    if (stage === undefined) return
    const phase = `${escapeLine(stage.ring)}: ${stage.state}`
    const counts = stage.percent === undefined ? `, consumers: ${consumersText(stage)}` : instances
    // In a large fleet, the counts change all the time.
    const status = stage.state === 'baking' ? `${phase} ${Math.max(1, Math.ceil(stage.secondsLeft / 60))}` : phase + counts
    this.#showStatus(status, `${phase}${counts}, ${durationText(stage.secondsLeft)} left`)
  }

  showFailure ({ message }: Error): void {
    if (!this.#isFailing) printWarning(`${message} Retrying.`)
    this.#isFailing = true
  }

  #showSkipped ({ ring, percent }: RolloutDetails['stages'][number], isCutShort: boolean): void {
    if (this.#skipped.has(ring)) return
    this.#skipped.add(ring)
    const cause = percent === undefined ? 'no consumer there would get the values' : 'no running program could try the values'
    printWarning(`the stage ${escapeLine(ring)} was skipped: ${isCutShort ? 'a person has finished the rollout' : cause}.`)
  }

  /** @param status the line is omitted while this text stays the same */
  #showStatus (status: string, line: string): void {
    if (status !== this.#status) stderr.write(`  ${line}\n`)
    this.#status = status
  }
}
