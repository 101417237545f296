import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { causeText, culpritOf, exposureText } from '../../presentation/caught.ts'
import { resultWarnings } from '../../presentation/program-results.ts'
import {
  alarmOf, alarmSentences, expectHint, trafficSentences,
} from '../../presentation/requests.ts'
import type { ProposalSummary, RolloutDetails } from '../../presentation/responses.ts'
import { returningText } from '../../presentation/rollout-progress.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { isRejection, nullIfRefused, openCall, RejectedError, type Call } from '../api/call.ts'
import { hasLostCredentials } from '../api/lost-credentials.ts'
import { explainOldNode } from '../api/old-node.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { durationText } from '../terminal/time.ts'
import { undoHint } from './listed-changes.ts'
import { RolloutProgress } from './rollout-progress.ts'
import { readStartingLines } from './starting-consumers.ts'

export const rolloutExitCodes = { notApplied: 4, unknown: 5 }

/** Thrown if a rollout has ended, and its values are not in effect. */
export class NotAppliedError extends ExplainedError {}

export interface RolloutWait {
  url: string
  /** The id of a rollout, or of a proposal with stages. */
  id: number
  /** A node at this URL has just named the rollout, so the wait outlasts any outage. */
  isKnown?: true
  /** By default, the wait has no limit. */
  seconds?: number | undefined
}

const pollMs = 1000

/** After this time, a request goes to the next node. */
const requestMs = 10_000

/** If no node has ever responded within this time, the URL is probably wrong. */
const firstResponseMs = 15_000

const waitingStates = ['open', 'running', 'paused', 'applied']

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
  const progress = new RolloutProgress()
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
      const isUnreachable = last === undefined && elapsedMs >= firstResponseMsOf(wait)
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

function firstResponseMsOf ({ isKnown }: RolloutWait): number {
  return isKnown ? Infinity : firstResponseMs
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
  const { id, revision, verdict, results, requests } = rollout
  for (const warning of results ? resultWarnings(results) : []) printWarning(escapeLine(warning))
  const summary = escapeLine(verdict?.summary ?? '')
  if (verdict?.result === 'bad') {
    const fact = `the last write of rollout ${id} is bad, and remains as revision ${revision}`
    const message = `${fact}: ${summary}\n${undoHint(revision!)}`
    throw new ExplainedError(message, rolloutExitCodes.notApplied)
  }
  for (const sentence of trafficSentences(requests)) stderr.write(`${escapeLine(sentence)}\n`)
  if (verdict?.result === 'unknown') {
    printWarning(`the last write is applied, but not confirmed: ${summary}.`)
  }
  return rollout
}

function notApplied (rollout: RolloutDetails): ExplainedError {
  const { id, state, reason, returning, exposure } = rollout
  const result = state === 'outdated' || state === 'expired' ? `is ${state}` : `was ${state}`
  const storedCause = reason === undefined ? '.' : `: ${reason}`
  const explained = alarmLines(rollout) ?? (stderr.isTTY ? caughtLines(rollout) : null)
  const lines = explained ?? [`rollout ${id} ${result}${storedCause}`]
  if (returning !== undefined) lines.push(`The cluster is still ${returningText(returning)}.`)
  else if (exposure !== undefined) {
    // A script can take the last line for the reason.
    if (stderr.isTTY) lines.push(exposureText(exposure))
    else stderr.write(`${exposureText(exposure)}\n`)
  }
  return new NotAppliedError(lines.map(escapeLine).join('\n'), rolloutExitCodes.notApplied)
}

/** Returns null unless the requests of a program explain the end. */
function alarmLines (rollout: RolloutDetails): string[] | null {
  const { id, state, commit } = rollout
  const alarm = alarmOf(rollout)
  if (alarm === undefined) return null
  const hint = expectHint(alarm, commit !== undefined)
  return [
    state === 'undone'
      ? `rollout ${id} was undone after the change was stored.`
      : `rollout ${id} was aborted before the change was stored.`,
    ...alarmSentences(alarm),
    ...hint === undefined ? [] : [hint],
  ]
}

/** Returns null unless one canary explains the abort. */
function caughtLines (rollout: RolloutDetails): string[] | null {
  const culprit = culpritOf(rollout, rollout.exposure?.canaries)
  if (culprit === undefined) return null
  return [
    `rollout ${rollout.id} was aborted before the change was stored.`,
    causeText(culprit),
    ...culprit.reason === undefined ? [] : [`  ${culprit.reason}`],
  ]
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
