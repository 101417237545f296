import { Problem } from '../../model/problem.ts'
import {
  isRolling, type Creation, type NewEvent, type ProposalEvent, type ProposalRecord, type ProposalStep, type Update,
} from '../../model/proposal-record.ts'
import { refusalOf, type GuardReach } from '../../model/protection.ts'
import { servedTrialOf, withoutPlaces, type Rollout } from '../../model/rollout-record.ts'
import type { Operation, OperationResult, WriteCommand } from '../../model/types.ts'
import { collectionNames } from '../rows/catalog.ts'
import { ownerOfProposal, proposalContentKey } from '../rows/proposals.ts'
import { sourcesOf } from '../rows/sources.ts'
import { isCurrent } from './access.ts'
import { assertRoomFor, dropClosedProposals, setCounters, setProposal } from './proposal-table.ts'
import { setLease } from './set-lease.ts'
import type { Workspace } from './workspace.ts'
import { executeWrite } from './write.ts'

type Result = ReturnType<typeof executeWrite>

/**
 * Executes a write together with its step. The node that proposed the step has checked the rules and the rights. That
 * check still holds if the record has the same version.
 *
 * @throws Problem if the write is rejected
 * @throws MissingRows if rows must be loaded first
 */
export function executeStep (workspace: Workspace, command: WriteCommand, step: ProposalStep): Result {
  return 'content' in step ? create(workspace, command, step) : update(workspace, command, step)
}

/** Aborts the rollouts that are in the way of a repair, unless they have ended. Each abort is a write of its own. */
export function abortOverlapping (workspace: Workspace, command: WriteCommand): void {
  const { timestamp, author, attribution = {}, repair } = command
  const { review, ...credential } = attribution
  const { root } = credential
  const party = { ...author !== undefined && { identity: author }, ...root !== undefined && { root } }
  const cause = review?.emergency === undefined ? 'an undo' : 'an emergency write'
  const event: NewEvent = { type: 'aborted', ...party, reason: `${cause} has changed its keys at revision ${workspace.position.revision}` }
  for (const id of repair!.aborts) {
    const record = workspace.proposals.byId.get(id)
    if (record === undefined || !isRolling(record)) continue
    const caller = { ...author !== undefined && { author }, attribution: { ...credential, review: { rollout: id } } }
    const abort: WriteCommand = { kind: 'write', timestamp, compare: [], then: [], ...caller }
    const rollout = withoutPlaces(record.rollout!)
    update(workspace, abort, { id, version: record.version, state: 'aborted', event, rollout })
  }
}

/** The command has the conditions of the proposal, but no operations. The result has the new id. */
function create (workspace: Workspace, command: WriteCommand, { proposal, content, replaces }: Creation): Result {
  executeWrite(workspace, command)
  const { proposals, position: { revision, timestamp } } = workspace
  const id = proposals.counters.lastId + 1
  const { identity, root } = proposal.author
  const party = { ...identity !== undefined && { identity }, ...root !== undefined && { root } }
  if (replaces !== undefined) {
    const replaced = currentRecord(workspace, replaces)
    const event = stamp(workspace, { type: 'withdrawn', ...party, reason: `proposed again as ${id}` })
    setProposal(workspace, replaced.id, { ...advanced(workspace, replaced, event), state: 'withdrawn', replacedBy: id })
  }
  const record: ProposalRecord = {
    id,
    version: 1,
    state: proposal.needsApproval ? 'open' : 'running',
    updatedAt: timestamp,
    ...proposal,
    events: [stamp(workspace, { type: proposal.needsApproval ? 'proposed' : 'started', ...party })],
  }
  assertRoomFor(proposals, record)
  dropClosedProposals(workspace)
  setCounters(workspace, { lastId: id })
  setProposal(workspace, id, record)
  workspace.put('catalog', proposalContentKey(id), Buffer.from(JSON.stringify(content)))
  const written: OperationResult[] = [{ revision, timestamp, created: true, id }]
  return { branch: 'then', written }
}

function update (workspace: Workspace, command: WriteCommand, step: Update): Result {
  const { position, leases, access } = workspace
  const record = currentRecord(workspace, step)
  // A later leader may know of a failure that the earlier one has missed.
  if (step.term !== undefined && step.term !== position.term) throw new Problem('NO_LEADER', { reason: 'the leader has changed' })
  if (step.access !== undefined && !isCurrent(access, step.access)) throw new Problem('ACCESS_CHANGED', { epoch: access.epoch })
  const rollout = record.rollout && withTrialStep(workspace, command, record, step)
  const previous = position.revision
  const result = isRolling(record)
    ? executeRolloutWrite(workspace, command, record, step)
    : executeWrite(workspace, command)
  const event = step.event && stamp(workspace, step.event, previous)
  const next = { ...advanced(workspace, record, event), state: step.state }
  if (rollout !== undefined) {
    const { lease, overrides } = record.rollout!
    const hasChanged = isRolling(step) && (command.then.length > 0 || isRetry(step))
    next.rollout = { ...rollout, overrides: hasChanged ? leases.keyCountOf(lease) : overrides }
  }
  setProposal(workspace, record.id, next)
  return result
}

/**
 * Returns the rollout after a step. Each change of its trial appends an event, because programs ignore a step at an
 * unchanged revision. The event has no tenant, so only readers of the whole feed see it.
 */
function withTrialStep (workspace: Workspace, command: WriteCommand, record: ProposalRecord, step: Update): Rollout {
  const rollout = withPlacesFor(step.state, step.rollout ?? record.rollout!, workspace.clusterVersion)
  if (servedTrialOf(rollout)?.steps !== servedTrialOf(record.rollout)?.steps) {
    const event: Operation = { type: 'put', data: Buffer.from(`{"trial":${record.id}}`), message: `Trial of rollout ${record.id}` }
    executeWrite(workspace, { ...command, compare: [], then: [event] })
  }
  const { trial, ...rest } = rollout
  if (trial === undefined) return rollout
  const { revision, timestamp } = workspace.position
  return { ...rest, trial: trial.revision === 0 ? { ...trial, revision, startedAt: timestamp } : trial }
}

/** An abort turns the trial into a withdrawal. To end it at once, the step has a rollout without places. */
function withPlacesFor (state: Update['state'], rollout: Rollout, clusterVersion: number): Rollout {
  if (isRolling({ state })) return rollout
  const withdrawal = state === 'aborted' && clusterVersion >= 5 ? servedTrialOf(rollout) : undefined
  return { ...withoutPlaces(rollout), ...withdrawal && { withdrawal } }
}

function isRetry ({ event }: Update): boolean {
  return event?.type === 'retried'
}

/** The overrides of a rollout are the keys of its lease. Its end and its retry delete them. */
function executeRolloutWrite (
  workspace: Workspace, command: WriteCommand, record: ProposalRecord, step: Update
): Result {
  const { leases, position } = workspace
  const { id, rollout, message } = record
  const { lease, overrides } = rollout!
  const hasOperations = command.then.length > 0
  const checksOrder = workspace.clusterVersion >= 5
  // Taking the values back is always allowed.
  const rule = hasOperations ? (reach: GuardReach) => refusalOf(reach, rollout!.stages, checksOrder) : null
  // Another write has replaced or deleted an override, so the leader is about to abort the rollout.
  if (hasOperations && leases.keyCountOf(lease) !== overrides) throw new Problem('PROPOSAL_CHANGED', { id })
  if (isRolling(step) && !isRetry(step)) {
    const isFirstStage = hasOperations && !leases.byId.has(lease)
    const grant = { id: lease, ttlSeconds: 0, term: position.term, root: ownerOfProposal(record), rollout: id }
    if (isFirstStage) setLease(workspace, lease, grant)
    return executeWrite(workspace, command, rule)
  }
  const isAbort = step.state === 'aborted'
  const collections = isAbort || isRetry(step) ? collectionDeletions(workspace, record) : []
  const removals = [...overrideDeletions(workspace, rollout!), ...collections]
  // Version 3 stores the reason. `StoredChange.text` hides it from readers, and depends on this wording.
  const reason = workspace.clusterVersion < 4 ? step.event?.reason : undefined
  const note = isAbort ? `Abort rollout ${id}${reason === undefined ? '' : `: ${reason}`}` : message
  if (note !== undefined) for (const removal of removals) removal.message = note
  // The values of the parent come first, so a ring never shows an old value in between.
  const result = executeWrite(workspace, { ...command, then: [...command.then, ...removals] }, rule)
  if (leases.byId.has(lease)) setLease(workspace, lease, undefined)
  return result
}

function overrideDeletions ({ catalog, leases }: Workspace, { lease }: Rollout): Operation[] {
  const namesOf = collectionNames(catalog)
  return leases.keysOf(lease).map((ids) => ({ type: 'delete', ...namesOf(ids)!, key: ids.key, lease }))
}

/**
 * A stage creates a collection in its ring if the parent gets it only with the last write. Other empty collections
 * stay, because their deletion would make the readers of the ring rebuild their copies.
 */
function collectionDeletions ({ catalog, leases, usage }: Workspace, { rollout, events }: ProposalRecord): Operation[] {
  const counts = new Map<number, { tenant: number, keys: number }>()
  for (const { tenant, collection } of leases.keysOf(rollout!.lease)) {
    counts.set(collection, { tenant, keys: (counts.get(collection)?.keys ?? 0) + 1 })
  }
  const namesOf = collectionNames(catalog)
  return [...counts].flatMap(([id, { tenant, keys }]): Operation[] => {
    const names = namesOf({ tenant, collection: id })!
    const [own, inherited] = sourcesOf(catalog, catalog.tenantById(tenant)!, names.collection)
    const isFromStage = events.some(({ previous, revision }) => (
      previous !== undefined && previous < id && id <= revision))
    const hasGained = usage.collection(tenant, id).keys > keys || own!.collection.shared || own!.collection.schemas
    return isFromStage && inherited === undefined && !hasGained ? [{ type: 'collection-delete', ...names }] : []
  })
}

function currentRecord ({ proposals }: Workspace, { id, version }: Pick<Update, 'id' | 'version'>): ProposalRecord {
  const record = proposals.byId.get(id)
  if (record?.version !== version) throw new Problem('PROPOSAL_CHANGED', { id })
  return record
}

function advanced ({ position }: Workspace, record: ProposalRecord, event: ProposalEvent | undefined): ProposalRecord {
  const events = event === undefined ? record.events : [...record.events, event]
  return { ...record, version: record.version + 1, updatedAt: position.timestamp, events }
}

/** @param previous the revision before the operations of the step */
function stamp (workspace: Workspace, event: NewEvent, previous = workspace.position.revision): ProposalEvent {
  const { timestamp, revision } = workspace.position
  const sequence = Math.max(workspace.proposals.counters.lastSequence + 1, timestamp)
  setCounters(workspace, { lastSequence: sequence })
  return { ...event, sequence, timestamp, revision, ...previous < revision && { previous } }
}
