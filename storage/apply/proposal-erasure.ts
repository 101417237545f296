import { decodeCollectionUpdate, encodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import {
  erasedText, isErasable, type ProposalContent, type ProposalRecord, type ProposedChange,
} from '../../model/proposal-record.ts'
import type { Rollout } from '../../model/rollout-record.ts'
import type { ProposalEraseCommand } from '../../model/types.ts'
import { proposalContentKey } from '../rows/proposals.ts'
import type { AuditEvent } from './audit.ts'
import { setProposal } from './proposal-table.ts'
import type { Workspace } from './workspace.ts'

/**
 * Replaces the values and the free texts of a proposal that has ended. The names, the people and the times stay.
 * The command runs in its own batch, so the store has the content.
 *
 * @returns no event if the proposal is already erased
 * @throws Problem PROPOSAL_NOT_FOUND, PROPOSAL_STATE
 * @throws MissingRows if the content must be loaded first
 */
export function eraseProposal (workspace: Workspace, { id, author }: ProposalEraseCommand): AuditEvent[] {
  const { proposals, access, position: { timestamp, revision } } = workspace
  const record = proposals.byId.get(id)
  if (record === undefined) throw new Problem('PROPOSAL_NOT_FOUND', { id })
  if (record.erasure !== undefined) return []
  if (!isErasable(record)) throw new Problem('PROPOSAL_STATE', { id, state: record.state, action: 'erase' })
  const [row] = workspace.rows('catalog', [proposalContentKey(id)])
  // A damaged database can have lost the row.
  const content = row ? Buffer.from(JSON.stringify(withoutValues(JSON.parse(row.toString())))) : null
  if (content !== null) workspace.put('catalog', proposalContentKey(id), content)
  const root = author === undefined ? undefined : access.rootOf(author)
  const party = { ...author !== undefined && { identity: author }, ...root !== author && { root: root! } }
  // The proposal keeps `updatedAt`, from which its remaining time counts.
  setProposal(workspace, id, {
    ...withoutTexts(record),
    version: record.version + 1,
    contentBytes: content?.length ?? 0,
    erasure: { ...party, timestamp, revision },
  })
  return [{ action: 'proposal-erase', target: String(id), details: { state: record.state } }]
}

/** The plan is a hash of the values, against which a reader could test guessed passwords. */
function withoutTexts (record: ProposalRecord): ProposalRecord {
  const { message, events, rollout } = record
  return {
    ...record,
    ...message !== undefined && { message: erasedText },
    plan: erasedText,
    events: events.map((event) => event.reason === undefined ? event : { ...event, reason: erasedText }),
    ...rollout && { rollout: withoutReasons(rollout) },
  }
}

function withoutReasons (rollout: Rollout): Rollout {
  const { outcome, exposure } = rollout
  return {
    ...rollout,
    ...outcome && { outcome: { ...outcome, summary: erasedText } },
    ...exposure && { exposure: { ...exposure, canaries: exposure.canaries.map(({ reason, ...canary }) => canary) } },
  }
}

/** A mark has hashes of the values. */
function withoutValues ({ mark, ...content }: ProposalContent): ProposalContent {
  return { ...content, changes: content.changes.map(withoutValue), isErased: true }
}

/** The fields stay, because they tell a new key from a changed one. */
function withoutValue ({ tags, ...change }: ProposedChange): ProposedChange {
  for (const field of ['data', 'before', 'inherited'] as const) {
    const json = change[field]
    if (json === undefined) continue
    change[field] = change.type === 'collection-update' ? withoutSchema(json) : JSON.stringify(erasedText)
  }
  return change
}

function withoutSchema (json: string): string {
  const update = decodeCollectionUpdate(Buffer.from(json))
  if ('shared' in update || update.schema === null) return json
  return encodeCollectionUpdate({ ...update, schema: JSON.stringify(erasedText) }).toString()
}
