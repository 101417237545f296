import { Problem } from '../../model/problem.ts'
import type { ProposalContent, ProposalRecord } from '../../model/proposal-record.ts'
import {
  proposalContentKey, proposalCountersKey, proposalRecordRows, Proposals, type ProposalCounters,
} from '../rows/proposals.ts'
import type { View } from '../rows/store.ts'

export async function readProposals (view: Pick<View, 'get' | 'scanChunks'>): Promise<Proposals> {
  const proposals = new Proposals()
  const row = await view.get('catalog', proposalCountersKey)
  const counters = row === null ? { ...proposals.counters } : JSON.parse(row.toString()) as ProposalCounters
  for await (const rows of view.scanChunks('catalog', proposalRecordRows)) {
    for (const { value } of rows) {
      const record = JSON.parse(value.toString()) as ProposalRecord
      proposals.set(record.id, record)
      // A damaged database can have lost the row of the counters.
      counters.lastId = Math.max(counters.lastId, record.id)
    }
  }
  proposals.counters = counters
  return proposals
}

/** @throws Problem PROPOSAL_NOT_FOUND */
export async function readProposalContent (view: Pick<View, 'get'>, id: number): Promise<ProposalContent> {
  const row = await view.get('catalog', proposalContentKey(id))
  if (row === null) throw new Problem('PROPOSAL_NOT_FOUND', { id })
  return JSON.parse(row.toString()) as ProposalContent
}
