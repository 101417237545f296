/* Records who has made a write, and for which commit, undo or emergency. */
import { recordedCommit, type JobCommit } from '../../model/commit.ts'
import { partyOf } from '../../model/party.ts'
import type { Review, Update } from '../../model/proposal-record.ts'
import type { Authored, WriteDraft } from '../../model/types.ts'
import type { WriteRequest, WriteSender } from './write-request.ts'

export function addAuthor (draft: WriteDraft, authored: Authored, review: Review | null): void {
  const { author, attribution } = authored
  if (author !== undefined) draft.author = author
  if (review !== null) draft.attribution = { ...attribution, review }
  else if (attribution !== undefined) draft.attribution = attribution
}

/** Returns null for a write without a commit, an undone proposal or an emergency. */
export function reviewOf (
  request: WriteSender, write: WriteRequest, emergency: string | null
): Review | null {
  const source = sourceOf(request, write)
  return emergency === null ? source : { ...source, emergency }
}

/** Returns the step that marks a proposal as undone, in the same command as its undo. */
export function undoStepOf (
  { id, version }: Pick<Update, 'id' | 'version'>, authored: Authored
): Update {
  return { id, version, state: 'undone', event: { type: 'undone', ...partyOf(authored) } }
}

function sourceOf (request: WriteSender, { undoes, commit }: WriteRequest): Review | null {
  if (undoes !== undefined) return { undoneProposal: undoes.id }
  if (commit !== undefined) return recordedCommit(commit, jobCommitOf(request))
  return null
}

/** The token of a CI job can confirm the commit that the write states. */
function jobCommitOf ({ caller }: WriteSender): JobCommit | undefined {
  const principal = caller?.principal
  return principal?.kind === 'issuer' ? principal.credential.commit : undefined
}
