/* Words the reasons that the record of a rollout stores. */
import { count } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { consumerName } from '../consumer.ts'
import { isWithin } from '../names.ts'
import { proposalLimits, type NewEvent, type ProposalRecord } from '../proposal-record.ts'
import type { PauseCause } from '../rollout-record.ts'
import type { Verdict } from '../verdict/types.ts'

export type Pause = NewEvent & { type: 'paused', pauseCause: PauseCause }

export function pauseFor (pauseCause: PauseCause, reason: string): Pause {
  return { type: 'paused', pauseCause, reason }
}

/** @param gaps sentences that say why consumers can be missing */
export function pauseForGaps (gaps: string[]): Pause {
  return pauseFor('incomplete-list', `the list of instances is incomplete. ${gaps.join(' ')}`)
}

export type Failure = Pick<NewEvent, 'errorCode' | 'failedTenant'> & { reason: string }

type Suspicion = Pick<Verdict, 'suspects' | 'summary'>

/** Describes the first consumer behind a verdict. */
export function reasonOf (verdict: Suspicion, record: ProposalRecord): string {
  return failureOf(verdict, record).reason
}

/** Describes the first consumer behind a bad verdict, and names its tenant. */
export function failureOf ({ suspects, summary }: Suspicion, { tenants }: ProposalRecord): Failure {
  const [first] = suspects.instances
  if (first === undefined) return { reason: summary }
  // The readers of a rollout have rights for the names at its start.
  const isReadable = tenants.some((tenant) => isWithin(first.tenant, tenant))
  if (!isReadable) return { reason: 'an instance in a renamed tenant: details are hidden' }
  const more = suspects.count === 1 ? '' : ` and ${count(suspects.count - 1, 'other instance')}`
  return { reason: `${consumerName(first)}${more}: ${first.problem}`, failedTenant: first.tenant }
}

/** A reason can contain the text of a consumer or a hook. */
export function shortText (reason: string): string {
  const characters = [...escapeLine(Buffer.from(reason.slice(0, 4096)).toString())]
  const max = proposalLimits.reasonCharacters
  if (characters.length <= max) return characters.join('')
  return `${characters.slice(0, max - 3).join('')}...`
}
