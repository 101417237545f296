import { Problem } from '../../model/problem.ts'
import { isActive, isWithdrawing, proposalLimits as limits, type ProposalRecord } from '../../model/proposal-record.ts'
import { hasRoom } from '../../model/fairness.ts'
import {
  bytesOfProposal, ownerOfProposal, proposalContentKey, proposalCountersKey, proposalRecordKey, type ProposalCounters,
  type Proposals,
} from '../rows/proposals.ts'
import type { Workspace } from './workspace.ts'

/* Stores proposals in their rows and in memory, within the limits of the table. */

/** @param record undefined deletes the proposal */
export function setProposal (workspace: Workspace, id: number, record: ProposalRecord | undefined): void {
  const { proposals } = workspace
  const before = proposals.byId.get(id)
  proposals.set(id, record)
  workspace.onRollback(() => proposals.set(id, before))
  if (record !== undefined) return workspace.put('catalog', proposalRecordKey(id), Buffer.from(JSON.stringify(record)))
  workspace.delete('catalog', proposalRecordKey(id))
  workspace.delete('catalog', proposalContentKey(id))
}

export function setCounters (workspace: Workspace, changed: Partial<ProposalCounters>): void {
  const { proposals } = workspace
  const before = proposals.counters
  proposals.counters = { ...before, ...changed }
  workspace.onRollback(() => { proposals.counters = before })
  workspace.put('catalog', proposalCountersKey, Buffer.from(JSON.stringify(proposals.counters)))
}

/** @throws Problem PROPOSAL_LIMIT_REACHED */
export function assertRoomFor ({ activeCount, activeBytes }: Proposals, record: ProposalRecord): void {
  const owner = ownerOfProposal(record)
  const reached = (limit: string): Problem => new Problem('PROPOSAL_LIMIT_REACHED', { limit })
  const count = activeCount.useOf(owner)
  if (count.held >= limits.activePerRoot) throw reached(`${limits.activePerRoot} open proposals and rollouts for one person`)
  if (!hasRoom(limits.active, count)) throw reached(`${limits.active} open proposals and rollouts`)
  if (hasRoom(limits.activeBytes, activeBytes.useOf(owner), bytesOfProposal(record))) return
  throw reached(`${limits.activeBytes} bytes in open proposals and rollouts`)
}

/** Limits the work of one command. A full table can need this many small records to make room for a large one. */
const droppedMax = 512

/** Deletes closed proposals that are too old. In a full table, the owner with the most bytes loses its oldest ones. */
export function dropClosedProposals (workspace: Workspace): void {
  const { proposals, position } = workspace
  const closed = [...proposals.byId.values()].filter((record) => !isActive(record) && !isWithdrawing(record))
  const keptSince = position.timestamp - limits.closedDays * 86_400_000
  const old = closed.filter(({ updatedAt }) => updatedAt < keptSince).sort(byId)
  for (const record of old.slice(0, droppedMax)) drop(workspace, record)
  const isFull = (): boolean => proposals.closedBytes.total > limits.closedBytes
  if (!isFull()) return
  const owner = proposals.closedBytes.largest
  const owned = closed.filter((record) => ownerOfProposal(record) === owner && proposals.byId.has(record.id))
  for (const record of owned.sort(byId).slice(0, droppedMax)) if (isFull()) drop(workspace, record)
}

function drop (workspace: Workspace, { id, events }: ProposalRecord): void {
  setProposal(workspace, id, undefined)
  const droppedSequence = Math.max(workspace.proposals.counters.droppedSequence, events.at(-1)!.sequence)
  setCounters(workspace, { droppedSequence })
}

function byId (a: ProposalRecord, b: ProposalRecord): number {
  return a.id - b.id
}
