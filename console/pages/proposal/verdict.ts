import { exposureText, isCaught } from '../../../presentation/caught.ts'
import { resultWarnings } from '../../../presentation/program-results.ts'
import {
  alarmOf, alarmSentences, expectHint, secondTryText, trafficSentences, type Alarm,
} from '../../../presentation/requests.ts'
import { countsOf, returningText, triedText, workloadsOf } from '../../../presentation/rollout-progress.ts'
import type { Caller, ProposalEffects } from '../../../presentation/responses.ts'
import { patternCovers } from '../../../model/tenant-pattern.ts'
import type { Proposal } from '../../api/proposals.ts'
import { approverText } from '../../parts/approval.tsx'
import { progressText } from '../../parts/proposal-list.tsx'
import { listText } from '../../parts/text/format.ts'

/** The situation of a proposal, in words for one caller. */
export interface Situation {
  headline: string
  /** The most important fact, as a sentence */
  fact?: string | undefined
  /** The cause, in the words of a person or of the cluster */
  reason?: string | undefined
  advice: string
  /** True if the node would refuse each approval. */
  isBlocked?: boolean
}

export function verdictOf (proposal: Proposal, effects: ProposalEffects | undefined, caller: Caller): Situation {
  const alarm = alarmOf(proposal)
  const usual = situationOf(proposal, effects, caller)
  const situation = alarm === undefined ? usual : withAlarm(usual, alarm, proposal)
  const { returning } = proposal
  return returning === undefined ? situation : { ...situation, advice: `The cluster is ${returningText(returning)}.` }
}

/** The sentences of the alarm replace the stored reason, which has the same figures. */
function withAlarm ({ headline, fact, advice }: Situation, alarm: Alarm, { state, commit }: Proposal): Situation {
  const figures = alarmSentences(alarm).join(' ')
  if (state === 'paused') return { headline: 'Paused after an alarm', fact: figures, advice: secondTryText }
  const sentences = [fact, advice, expectHint(alarm, commit !== undefined)]
  return { headline, fact: figures, advice: sentences.filter((each) => each !== undefined).join(' ') }
}

function situationOf (proposal: Proposal, effects: ProposalEffects | undefined, caller: Caller): Situation {
  const { state, reason, events } = proposal
  const { identity } = events.at(-1)!
  const by = identity === undefined ? '' : ` by ${identity}`
  const unchanged = 'Nothing was changed.'
  switch (state) {
    case 'open': return openSituation(proposal, effects, caller)
    case 'outdated': return { headline: 'Outdated', reason, advice: 'It cannot be approved. A new proposal compares the same values with the current data.' }
    case 'running': return { headline: 'Rolling out', fact: trialText(proposal), advice: `${progressText(proposal)} If instances fail, the change is taken back by itself.` }
    case 'paused': return { headline: `Paused${by}`, reason, advice: pauseAdvice(proposal) }
    case 'applied': return appliedSituation(proposal)
    case 'aborted': return abortedSituation(proposal, by)
    case 'undone': return { headline: `Undone${by}`, reason, advice: 'The changes were applied, and then taken back.' }
    case 'rejected': return { headline: `Rejected${by}`, reason, advice: unchanged }
    case 'withdrawn': return { headline: `Withdrawn${by}`, reason, advice: unchanged }
    case 'expired': return { headline: 'Expired', reason, advice: unchanged }
  }
}

/** Says how many instances have the change. */
function trialText ({ rollout }: Proposal): string | undefined {
  const programs = rollout?.programs ?? []
  const place = triedText(programs)
  if (place === undefined) return undefined
  const { waiting, untried } = countsOf(programs)
  const hasOthers = waiting + untried + programs.flatMap(workloadsOf).length > 0
  return `The change is being tried on ${place}${hasOthers ? ', and the others keep the old values' : ''}.`
}

function abortedSituation (proposal: Proposal, by: string): Situation {
  const { reason, exposure, returning, commit } = proposal
  const isCounted = exposure !== undefined && returning === undefined
  const nextStep = commit === undefined ? '' : ' It came from a commit, so correct or revert it in Git.'
  return {
    headline: isCaught(proposal) ? 'Caught before it was stored' : `Aborted${by}`,
    fact: isCounted ? exposureText(exposure) : undefined,
    reason,
    advice: `The change is taken back, and the stored values are unchanged.${nextStep}`,
  }
}

function openSituation (proposal: Proposal, effects: ProposalEffects | undefined, caller: Caller): Situation {
  const { blocked, actions } = proposal
  if (blocked !== undefined) return { headline: 'Blocked', reason: blocked, advice: 'Reject it. Then another person can propose it again.', isBlocked: true }
  const failed = effects?.checks.find(({ result }) => result === 'failed')
  if (failed !== undefined) {
    return { headline: 'A check has failed', reason: failed.detail, advice: 'It cannot be approved until all checks pass.', isBlocked: true }
  }
  if (!actions.includes('approve')) return { headline: 'Waiting for a second person', advice: refusalOf(proposal, caller) }
  return { headline: 'Waiting for your review', advice: approvalText(proposal) }
}

function appliedSituation (proposal: Proposal): Situation {
  const { approver, isWatched, verdict, results, requests } = proposal
  const [first, ...others] = results === undefined ? [] : resultWarnings(results)
  const untried = others.length === 0 ? first : `${first} The results below name the others.`
  const fact = [untried ?? '', ...trafficSentences(requests)].join(' ').trim() || undefined
  const approval = approver === undefined ? 'It needed no approval.' : `Approved by ${approverText(proposal)}.`
  if (isWatched === true) return { headline: 'Watching the last write', advice: `${approval} The cluster undoes the write if it harms the instances.` }
  const headlines = { good: 'Applied', bad: 'Applied, but harmful', unknown: 'Applied, but not confirmed' }
  const { result = 'good', summary } = verdict ?? {}
  const advice = result === 'good' ? approval : `${approval} The cluster will not undo this write by itself, so check its instances.`
  return { headline: headlines[result], fact, reason: summary || undefined, advice }
}

/** Says what an approval causes. */
export function approvalText ({ stages }: Proposal): string {
  if (stages === undefined) return 'Your approval applies these changes at once.'
  const { ring, percent } = stages[0]!
  if (percent !== undefined && !ring.endsWith('%')) return `Your approval starts the rollout with the stage ${ring}.`
  return `Your approval starts the rollout ${percent === undefined ? `in the ring ${ring}` : `with ${ring} of each program`}.`
}

/** Explains why the node does not offer the approval. */
function refusalOf ({ actions, tenants }: Proposal, caller: Caller): string {
  if (caller.identity === null) return 'You cannot approve without signing in.'
  if (actions.includes('withdraw')) return 'You cannot approve your own proposal. Send the address of this page to a person with the role approve.'
  const missing = tenants.filter((tenant) => !canApprove(caller, tenant))
  const places = missing.length > 0 ? listText(missing) : 'a tenant that it affects, such as the parent of a new or deleted tenant'
  return `You cannot approve it, because you lack the role approve on ${places}.`
}

/** The role `write` of an administrator includes `approve`. */
function canApprove ({ admin, write, approve = [] }: Caller, tenant: string): boolean {
  return [...approve, ...admin ? write : []].some((pattern) => patternCovers(pattern, tenant))
}

function pauseAdvice ({ actions, pauseCause }: Proposal): string {
  if (pauseCause === 'other-rollout') return 'It continues by itself after the other rollout.'
  if (pauseCause === 'untried') return 'It continues when a program can try the change, and aborts after ten minutes. To store it untried, finish the rollout.'
  if (pauseCause === 'recovering') return 'It continues when the programs have recovered.'
  const kept = 'The canaries keep the new values, and the time does not count.'
  // The node offers a pause during a pause only if no person holds the rollout.
  return actions.includes('pause') ? `${kept} It continues when the cause ends.` : kept
}
