import { shortList } from '../../../../lib/amounts.ts'
import { commitOf } from '../../../../model/commit.ts'
import { authorText } from '../../../../presentation/author-text.ts'
import { commitText, withCommitLink } from '../../../../presentation/commit-text.ts'
import { expectText } from '../../../../presentation/requests.ts'
import type { LineChange } from '../../../writes/change-line.ts'
import type { ProposalEvent } from './event-reader.ts'
import { changesMax, type Notice } from './notice.ts'

const rolloutVerbs: Record<string, string> = {
  started: 'was started',
  'stage-started': 'has reached the stage',
  'stage-confirmed': 'is confirmed in the stage',
  'stage-passed': 'has passed the stage',
  paused: 'was paused',
  resumed: 'was resumed',
  retried: 'was taken back for a second attempt',
  aborted: 'was aborted',
  finished: 'was finished',
  unconfirmed: 'is applied, but not confirmed',
}

const verbs: Record<string, string> = { ...rolloutVerbs, outdated: 'is outdated', expired: 'has expired' }

/** @param changes the changes of the proposal that concern the reader */
export function eventNotice (event: ProposalEvent, changes: LineChange[]): Notice {
  const { type, sequence, timestamp, identity, ring, reason } = event
  const { id, needsApproval, stages, tenants, author, root, actor, approver, approverRoot, message } = event.proposal
  const isStart = type === 'proposed' || type === 'started'
  const { expect } = event.proposal
  const isRollout = !needsApproval || type in rolloutVerbs
  const words = [
    `${isRollout ? 'Rollout' : 'Proposal'} ${id}`,
    verbs[type] ?? `was ${type}`,
    type.startsWith('stage-') ? ring : undefined,
    identity && `by ${authorText(identity, event)}`,
    `for ${shortList(tenants)}`,
  ]
  const lines = [
    words.filter((word) => word !== undefined).join(' '),
    message && `"${message}"`,
    withCommitLink(commitText(event.proposal), event.proposal),
    reason && `Reason: ${reason}`,
    isStart && expect !== undefined ? `Expected: ${expectText(expect)}` : undefined,
  ]
  const review = {
    ...needsApproval && { proposal: id },
    // The proposal has its current state, which can be later than the event.
    ...type !== 'proposed' && { approver, approverRoot },
    ...stages !== undefined && { rollout: id },
    ...commitOf(event.proposal),
  }
  return {
    type,
    id: `event-${sequence}`,
    timestamp,
    lines: lines.filter((line) => line !== undefined),
    page: `${isRollout ? 'rollouts' : 'proposals'}/${id}`,
    fields: { tenants, author, root, actor, ...review, message, identity, ring, reason, expect },
    changes: changes.slice(0, changesMax),
    changeCount: changes.length,
    isBrief: !isStart,
  }
}
