import type { FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { commitOf } from '../../../../../model/commit.ts'
import { jsonWith } from '../../../../../model/json/raw-json.ts'
import {
  approvalOf, isWatched, writeOf, type ProposalContent, type ProposalEvent, type ProposalRecord,
} from '../../../../../model/proposal-record.ts'
import type { Stage } from '../../../../../model/rollout-record.ts'
import { picksOf } from '../../../../../model/trial.ts'
import { Slices } from '../../../../../lib/pacing/slices.ts'
import type { submitted } from '../../../../api/submission.ts'
import type { SubmissionResult } from '../../../../seams/plans.ts'
import { pauseCauseOf } from '../../../../../model/rollout/causes.ts'
import { timesStoreMs } from '../../../../../model/rollout/decide.ts'
import { expiryOf } from '../../proposals/keeper.ts'
import { Permitted } from '../../proposals/permitted.ts'
import type { Submitted } from '../../proposals/submit.ts'
import { stagedChanges } from '../../proposals/stages.ts'
import type { proposal } from './schemas.ts'

type Shown = Static<typeof proposal>

export function renderProposal (request: FastifyRequest, record: ProposalRecord): Shown {
  const { access, database, raft } = request.server
  const { id, needsApproval, state, author, message, tenants, changeCount, plan, events, replacedBy } = record
  const [approval, write, last] = [approvalOf(record), writeOf(record), events.at(-1)!]
  const permitted = new Permitted(access.of(request), database.access, record)
  // The leader stores the time of a stage only at intervals.
  const isBaking = state === 'running' && record.rollout?.waitedMs === undefined
  const unstoredMs = isBaking ? Math.min(Math.max(0, raft.clock.now - record.updatedAt), 2 * timesStoreMs) : 0
  return withoutUndefined({
    id,
    needsApproval,
    state,
    reason: permitted.reasonOf(last),
    pauseCause: pauseCauseOf(record),
    author: author.identity,
    root: author.root,
    actor: author.actor,
    ...commitOf(record),
    approver: approval?.identity,
    approverRoot: approval?.root,
    message,
    tenants,
    changeCount,
    plan,
    createdAt: timeText(events[0]!.timestamp),
    updatedAt: timeText(last.timestamp),
    expiresAt: state === 'open' || state === 'outdated' ? timeText(expiryOf(record)) : undefined,
    previous: write?.previous,
    revision: write?.revision,
    replacedBy,
    erasedAt: record.erasure && timeText(record.erasure.timestamp),
    erasedBy: record.erasure?.identity,
    isWatched: isWatched(record) || undefined,
    returning: picksOf(record.rollout?.withdrawal).size || undefined,
    expect: record.rollout?.expect,
    failedTenant: last.failedTenant,
    exposure: record.rollout?.exposure,
    verdict: record.rollout?.outcome,
    ...renderStaging(record, unstoredMs),
    actions: permitted.actions,
  })
}

function renderStaging (
  { rollout, forecast }: Submitted, unstoredMs = 0
): Pick<Static<typeof submitted>, 'stages' | 'unstaged' | 'forecast'> {
  if (rollout === undefined) return {}
  const stages = rollout.stages.map((stage) => {
    const { ring, seconds, check, percent, source, state, rings } = stage
    const tenants = rings.map(({ name }) => name)
    return {
      ring,
      seconds,
      ...check !== undefined && { check },
      ...percent !== undefined && { percent },
      ...source !== undefined && { source },
      tenants,
      state,
      secondsLeft: secondsLeftOf(stage, unstoredMs),
    }
  })
  return { stages, unstaged: rollout.unstaged, ...forecast && { forecast } }
}

function secondsLeftOf ({ state, seconds, bakedMs }: Stage, unstoredMs: number): number {
  if (state === 'passed' || state === 'skipped') return 0
  return Math.max(0, Math.ceil(seconds - (bakedMs + (state === 'baking' ? unstoredMs : 0)) / 1000))
}

export function renderSubmitted (stored: Submitted): SubmissionResult {
  const { id, needsApproval, existing, skippedChecks } = stored
  return { id, needsApproval, existing, staging: renderStaging(stored), skippedChecks }
}

export function renderEvent (
  request: FastifyRequest, record: ProposalRecord, event: ProposalEvent
): Omit<ProposalEvent, 'timestamp'> & { timestamp: string } {
  const { access, database } = request.server
  const { errorCode, ...shown } = event
  const reason = new Permitted(access.of(request), database.access, record).reasonOf(event)
  return { ...shown, ...reason !== undefined && { reason }, timestamp: timeText(event.timestamp) }
}

/** Returns the changes as a JSON array. The values keep their text. */
export async function renderChanges ({ rollout }: ProposalRecord, content: ProposalContent): Promise<string> {
  const staged = rollout === undefined ? null : stagedChanges(content, rollout.stages)
  const slices = new Slices()
  const texts: string[] = []
  for (const change of content.changes) {
    if (slices.isOver) await slices.next()
    const { inherited, before, data, continues, keepsExpiry, ...names } = change
    texts.push(jsonWith({ ...names, staged: staged?.has(change) }, { inherited, before, data }))
  }
  return `[${texts.join()}]`
}

export function hasRolloutStarted (record: ProposalRecord): boolean {
  return record.rollout !== undefined && (!record.needsApproval || approvalOf(record) !== undefined)
}

function timeText (time: number): string {
  return new Date(time).toISOString()
}

function withoutUndefined (fields: { [Field in keyof Shown]: Shown[Field] | undefined }): Shown {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Shown
}
