import { Problem } from '../../model/problem.ts'
import {
  isRolling, type Creation, type NewEvent, type ProposalEvent, type ProposalRecord, type ProposalStep, type Update,
} from '../../model/proposal-record.ts'
import type { Rollout } from '../../model/rollout.ts'
import type { Operation, OperationResult, WriteCommand } from '../../model/types.ts'
import { collectionNames } from '../rows/catalog.ts'
import { ownerOfProposal, proposalContentKey } from '../rows/proposals.ts'
import { sourcesOf } from '../rows/sources.ts'
import { isCurrent } from './access.ts'
import { assertRoomFor, dropClosedProposals, setCounters, setProposal } from './proposal-table.ts'
import { setLease } from './set-lease.ts'
import type { Staging } from './workspace.ts'
import { executeWrite } from './write.ts'

type Result = ReturnType<typeof executeWrite>

/**
 * Executes a write together with its step. The node that proposed the step has checked the rules and the rights. That
 * check still holds if the record has the same version.
 *
 * @throws Problem if the write is rejected
 * @throws MissingRows if rows must be loaded first
 */
export function executeStep (staging: Staging, command: WriteCommand, step: ProposalStep): Result {
  return 'content' in step ? create(staging, command, step) : update(staging, command, step)
}

/** The command has the conditions of the proposal, but no operations. The result has the new id. */
function create (staging: Staging, command: WriteCommand, { proposal, content, replaces }: Creation): Result {
  executeWrite(staging, command)
  const { proposals, position: { revision, timestamp } } = staging
  const id = proposals.counters.lastId + 1
  const { identity, root } = proposal.author
  const party = { ...identity !== undefined && { identity }, ...root !== undefined && { root } }
  if (replaces !== undefined) {
    const replaced = currentRecord(staging, replaces)
    const event = stamp(staging, { type: 'withdrawn', ...party, reason: `proposed again as ${id}` })
    setProposal(staging, replaced.id, { ...advanced(staging, replaced, event), state: 'withdrawn', replacedBy: id })
  }
  const record: ProposalRecord = {
    id,
    version: 1,
    state: proposal.needsApproval ? 'open' : 'running',
    updatedAt: timestamp,
    ...proposal,
    events: [stamp(staging, { type: proposal.needsApproval ? 'proposed' : 'started', ...party })],
  }
  assertRoomFor(proposals, record)
  dropClosedProposals(staging)
  setCounters(staging, { lastId: id })
  setProposal(staging, id, record)
  staging.put('catalog', proposalContentKey(id), Buffer.from(JSON.stringify(content)))
  const written: OperationResult[] = [{ revision, timestamp, created: true, id }]
  return { branch: 'then', written }
}

function update (staging: Staging, command: WriteCommand, step: Update): Result {
  const { position, leases, access } = staging
  const record = currentRecord(staging, step)
  // A later leader may know of a failure that the earlier one has missed.
  if (step.term !== undefined && step.term !== position.term) throw new Problem('NO_LEADER', { reason: 'the leader has changed' })
  if (step.access !== undefined && !isCurrent(access, step.access)) throw new Problem('ACCESS_CHANGED', { epoch: access.epoch })
  const previous = position.revision
  const result = isRolling(record)
    ? executeRolloutWrite(staging, command, record, step)
    : executeWrite(staging, command)
  const event = step.event && stamp(staging, step.event, previous)
  const next = { ...advanced(staging, record, event), state: step.state }
  if (record.rollout !== undefined) {
    const { lease, overrides } = record.rollout
    const hasAdded = isRolling(step) && command.then.length > 0
    next.rollout = { ...step.rollout ?? record.rollout, overrides: hasAdded ? leases.keyCountOf(lease) : overrides }
  }
  setProposal(staging, record.id, next)
  return result
}

/** The overrides of a rollout are the keys of its lease. Each step that ends the rollout deletes them. */
function executeRolloutWrite (staging: Staging, command: WriteCommand, record: ProposalRecord, step: Update): Result {
  const { leases, position } = staging
  const { id, rollout, message } = record
  const { lease, overrides } = rollout!
  const hasOperations = command.then.length > 0
  // Another write has replaced or deleted an override, so the leader is about to abort the rollout.
  if (hasOperations && leases.keyCountOf(lease) !== overrides) throw new Problem('PROPOSAL_CHANGED', { id })
  if (isRolling(step)) {
    const isFirstStage = hasOperations && !leases.byId.has(lease)
    const grant = { id: lease, ttlSeconds: 0, term: position.term, root: ownerOfProposal(record), rollout: id }
    if (isFirstStage) setLease(staging, lease, grant)
    return executeWrite(staging, command)
  }
  const isAbort = step.state === 'aborted'
  const removals = [...overrideDeletions(staging, rollout!), ...isAbort ? collectionDeletions(staging, record) : []]
  const note = isAbort ? `Abort rollout ${id}${step.event?.reason === undefined ? '' : `: ${step.event.reason}`}` : message
  if (note !== undefined) for (const removal of removals) removal.message = note
  // The values of the parent come first, so a ring never shows an old value in between.
  const result = executeWrite(staging, { ...command, then: [...command.then, ...removals] })
  if (leases.byId.has(lease)) setLease(staging, lease, undefined)
  return result
}

function overrideDeletions ({ catalog, leases }: Staging, { lease }: Rollout): Operation[] {
  const namesOf = collectionNames(catalog)
  return leases.keysOf(lease).map((ids) => ({ type: 'delete', ...namesOf(ids)!, key: ids.key, lease }))
}

/**
 * A stage creates a collection in its ring if the parent gets it only with the last write. Other empty collections
 * stay, because their deletion would make the readers of the ring rebuild their copies.
 */
function collectionDeletions ({ catalog, leases, usage }: Staging, { rollout, events }: ProposalRecord): Operation[] {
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

function currentRecord ({ proposals }: Staging, { id, version }: Pick<Update, 'id' | 'version'>): ProposalRecord {
  const record = proposals.byId.get(id)
  if (record?.version !== version) throw new Problem('PROPOSAL_CHANGED', { id })
  return record
}

function advanced ({ position }: Staging, record: ProposalRecord, event: ProposalEvent | undefined): ProposalRecord {
  const events = event === undefined ? record.events : [...record.events, event]
  return { ...record, version: record.version + 1, updatedAt: position.timestamp, events }
}

/** @param previous the revision before the operations of the step */
function stamp (staging: Staging, event: NewEvent, previous = staging.position.revision): ProposalEvent {
  const { timestamp, revision } = staging.position
  const sequence = Math.max(staging.proposals.counters.lastSequence + 1, timestamp)
  setCounters(staging, { lastSequence: sequence })
  return { ...event, sequence, timestamp, revision, ...previous < revision && { previous } }
}
