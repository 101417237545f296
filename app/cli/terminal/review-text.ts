import type { Review } from '../../../model/access.ts'
import { authorText } from '../../../presentation/author-text.ts'

/** Returns a text such as `proposal 17 approved by corp:bob`, or undefined for a direct write. */
export function reviewText ({ proposal, approver, approverRoot, rollout, undoneProposal }: Review): string | undefined {
  const person = authorText(approver, approverRoot === undefined ? {} : { root: approverRoot })
  const parts = [
    ...person === undefined ? [] : [`proposal ${proposal} approved by ${person}`],
    ...rollout === undefined ? [] : [`rollout ${rollout}`],
    ...undoneProposal === undefined ? [] : [`undoes proposal ${undoneProposal}`],
  ]
  return parts.length === 0 ? undefined : parts.join(', ')
}
