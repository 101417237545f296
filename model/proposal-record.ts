/*
 * A proposal is a stored, conditional write that waits for a second person, for the stages of a rollout, or for both.
 * See docs/internals/proposals.md. The type `Proposal` is something else: a command on its way to the Raft log.
 * Times are in milliseconds since 1970.
 */
import type { MarkChange } from './mark.ts'
import type { AccessCheck, Attribution, Review, Sponsor } from './access.ts'
import { commitFields, type CommitFields } from './commit.ts'
import type { Compare, ExpectedCollection, ExpectedTenantName, Operation } from './operation.ts'
import type { Person } from './person.ts'
import type { ProblemCode } from './problem.ts'
import type { PauseCause, Rollout } from './rollout-record.ts'

export type { Review } from './access.ts'

export const activeStates = ['open', 'outdated', 'running', 'paused'] as const
export const proposalStates = [...activeStates, 'applied', 'undone', 'rejected', 'withdrawn', 'expired', 'aborted'] as const

export type ProposalState = typeof proposalStates[number]

export const proposalEventTypes = [
  'proposed', 'outdated', 'approved', 'rejected', 'withdrawn', 'expired', 'undone',
  'started', 'stage-started', 'stage-confirmed', 'stage-passed', 'paused', 'resumed', 'aborted', 'finished', 'unconfirmed',
  'retried',
] as const

/** The person or program that has caused an event. Both fields are absent if the cluster has caused it. */
export interface Party {
  identity?: string
  /** See `Attribution`. */
  root?: string
}

export interface NewEvent extends Party {
  type: typeof proposalEventTypes[number]
  /** In the events of a stage: its label. See `labelOf`. */
  ring?: string
  /** One line. */
  reason?: string
  /** Release 0.3.0 keeps this field and the next, but does not set them. See model/rollout/causes.ts. */
  pauseCause?: PauseCause
  /** The error of the next write of a rollout, if `reason` describes it. */
  errorCode?: ProblemCode
  /** In an abort or an undo by the cluster: the name of the tenant of the first consumer that has failed. */
  failedTenant?: string
}

export interface ProposalEvent extends NewEvent {
  /** Orders the events of all proposals. It is at least the timestamp, so a restored cluster repeats no number. */
  sequence: number
  timestamp: number
  /** The revision of the data after the event. */
  revision: number
  /** The revision before the event, if the event has changed data. */
  previous?: number
}

export interface ProposalAuthor extends Pick<Attribution, 'tokenId' | 'root' | 'actor'> {
  /** Absent if an anonymous caller has started a rollout. */
  identity?: string
  /** None of these may approve. See `AccessRecords.rootsOf`. */
  roots: string[]
  /** Nor may these people, under any identity. Needs cluster version 4. */
  people?: Person[]
  /** Finds the current rights of an author without a token. */
  sponsor?: Sponsor
}

export interface NewProposal extends CommitFields {
  author: ProposalAuthor
  /** False for a rollout whose author has the role `write`. */
  needsApproval: boolean
  message?: string
  /** The names of the changed tenants. A caller must be able to read all of them to see the proposal. */
  tenants: string[]
  /** The tenants on which the changes need a role. `*` stands for all tenants. */
  scope: string[]
  changeCount: number
  contentBytes: number
  /** Identifies the content. */
  plan: string
  rollout?: Rollout
}

/** The part of a proposal that each node keeps in memory. A step replaces the object. */
export interface ProposalRecord extends NewProposal {
  id: number
  /** Counts the steps. */
  version: number
  state: ProposalState
  updatedAt: number
  /** Never empty. */
  events: ProposalEvent[]
  /** The id of the proposal that repeats this one. */
  replacedBy?: number
  /** Since cluster version 4: set if an administrator has replaced its values and texts with `erasedText`. */
  erasure?: Party & Pick<ProposalEvent, 'timestamp' | 'revision'>
}

/** Values are JSON texts, so that their numbers keep all digits. */
export interface ProposedChange extends Omit<Operation, 'tenant' | 'data' | 'message'> {
  /** A name. */
  tenant: string
  data?: string
  /** The own value of the key, or the sharing and the schemas that a change of a collection replaces. */
  before?: string
  /** The inherited value that a new key overrides, or that applies again after a deletion. */
  inherited?: string
  inheritedFrom?: string
}

/** The write of a proposal. Only an erasure changes it. */
export interface ProposalContent {
  changes: ProposedChange[]
  compare: Compare[]
  expectedTenantNames: ExpectedTenantName[]
  expectedCollections: ExpectedCollection[]
  skipsSchemas?: true
  isErased?: true
  /** The approval replaces the mark. Needs cluster version 4. */
  mark?: MarkChange
}

export interface Creation {
  proposal: NewProposal
  content: ProposalContent
  /** An active proposal that ends with this step. */
  replaces?: Pick<ProposalRecord, 'id' | 'version'>
}

/** The step is rejected with PROPOSAL_CHANGED unless the record still has this version. */
export interface Update extends Pick<ProposalRecord, 'id' | 'version' | 'state'> {
  event?: NewEvent
  rollout?: Rollout
  /** The term of the leader that has decided on the step. The step has no effect in a log entry of another term. */
  term?: number
  access?: AccessCheck
}

/** A step without the version that it expects. */
export type Transition = Omit<Update, 'id' | 'version'>

/** A change of a proposal. It is part of a write, and happens only together with its operations. */
export type ProposalStep = Creation | Update

export const reviewFields = [
  'proposal', 'approver', 'approverRoot', 'rollout', 'undoneProposal', 'emergency', 'skippedBy', 'skippedStages',
  'automatic', ...commitFields,
] as const

export const proposalLimits = {
  changes: 10_000,
  tenants: 1000,
  contentBytes: 4 * 1024 * 1024,
  openDays: 30,
  /** A rollout that pauses more often is aborted. */
  events: 200,
  reasonCharacters: 250,
  // The state machine checks the following limits, so a change needs a new cluster version.
  activePerRoot: 200,
  active: 2000,
  activeBytes: 64 * 1024 * 1024,
  closedBytes: 192 * 1024 * 1024,
  closedDays: 400,
}

export function isActive ({ state }: { state: ProposalState }): boolean {
  return (activeStates as readonly string[]).includes(state)
}

/** Returns true if the overrides of a rollout can exist. */
export function isRolling ({ state }: { state: ProposalState }): boolean {
  return state === 'running' || state === 'paused'
}

/** Returns true while the cluster can still undo the last write of a rollout. */
export function isWatched ({ state, rollout }: ProposalRecord): boolean {
  return state === 'applied' && rollout?.watchSeconds !== undefined && rollout.outcome === undefined
}

/** Returns true while processes still have the values of a failed attempt. */
export function isWithdrawing ({ rollout }: ProposalRecord): boolean {
  return rollout?.withdrawal !== undefined
}

/** Returns the event with which the withdrawal of a record has started. */
export function withdrawalStartOf ({ events }: ProposalRecord): ProposalEvent {
  return events.findLast(({ type }) => type === 'aborted' || type === 'retried')!
}

export const erasedText = '(erased)'

/** The end of a watch stores another text, which can quote a value. A withdrawal still serves the values. */
export function isErasable (record: ProposalRecord): boolean {
  return !isActive(record) && !isWatched(record) && !isWithdrawing(record)
}

export function approvalOf ({ events }: ProposalRecord): ProposalEvent | undefined {
  return events.find(({ type }) => type === 'approved')
}

/** Returns the event of the write that has applied a proposal. */
export function writeOf ({ events, rollout }: ProposalRecord): ProposalEvent | undefined {
  return events.find(({ type }) => type === (rollout === undefined ? 'approved' : 'finished'))
}

/** Returns only the fields of a `Review`, always in the same order. */
export function reviewOf (change: Review): Review {
  return Object.fromEntries(reviewFields.flatMap((name) => change[name] === undefined ? [] : [[name, change[name]]]))
}

/** Returns most of the size that a step adds to its command. */
export function stepBytesOf (step: ProposalStep | undefined): number {
  return step !== undefined && 'content' in step ? step.proposal.contentBytes : 0
}

/** Returns the fields that say how a write has bypassed stages or a freeze. */
export function bypassOf ({ emergency, skippedBy, skippedStages }: Review): Review {
  return reviewOf({ emergency, skippedBy, skippedStages } as Review)
}

export function operationOf (change: ProposedChange, message: string | undefined): Operation {
  const { data, before, inherited, inheritedFrom, ...operation } = change
  return { ...operation, ...data !== undefined && { data: Buffer.from(data) }, ...message !== undefined && { message } }
}
