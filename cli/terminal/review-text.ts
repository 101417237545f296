import type { Review } from '../../model/access.ts'
import { authorText, bypassText } from '../../presentation/author-text.ts'
import { commitText } from '../../presentation/commit-text.ts'

/** A change does not say which kind of record it takes back. */
export type UndoneKind = 'proposal' | 'rollout' | 'proposal or rollout'

/** Returns a text such as `proposal 17 approved by corp:bob`, or undefined for an ordinary direct write. */
export function reviewText (review: Review, undone: UndoneKind = 'proposal'): string | undefined {
  const { proposal, approver, approverRoot, rollout, undoneProposal, automatic } = review
  const person = authorText(approver, approverRoot === undefined ? {} : { root: approverRoot })
  const parts = [
    ...person === undefined ? [] : [`proposal ${proposal} approved by ${person}`],
    ...rollout === undefined ? [] : [`rollout ${rollout}`],
    ...undoneProposal === undefined ? [] : [`undoes ${undone} ${undoneProposal}`],
    ...automatic === true ? ['by the cluster'] : [],
    ...[bypassText(review) ?? [], commitText(review) ?? []].flat(),
  ]
  return parts.length === 0 ? undefined : parts.join(', ')
}
