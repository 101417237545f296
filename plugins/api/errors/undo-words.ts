/* The advice in the errors of an undo. The command line adds the commands. */
import { describeNewState, type UndoAdvice } from '../../../model/plan-note.ts'
import type { Problems } from '../../../model/problem.ts'
import { quoted } from '../../http/problems/words.ts'

export function undoRefusalAdvice ({ newState, parts, ancestor }: UndoAdvice, mayPropose: boolean): string {
  const sentences = newState === undefined ? [] : [describeNewState(newState), 'It therefore needs a second person.']
  sentences.push(mayPropose
    ? 'Propose the undo: add --propose to the command, or the field propose to the request.'
    : 'Ask a person who has the roles read and write, or read and propose, on the tenants that the write has changed.')
  if (ancestor !== undefined) {
    sentences.push(`The write has changed values that ${quoted(ancestor)} shares, so only a person with these roles on it can take them back.`,
      'Until then, override the values in your own tenant, with --emergency if it is protected or frozen.')
  }
  if (parts !== undefined) sentences.push(`Your roles cover its part in ${parts.map(quoted).join(', ')}.`)
  return sentences.join(' ')
}

export function undoConflictDetail (conflict: Problems['UNDO_CONFLICT']): string {
  const { tenant, collection, key, revision, undone, previous, repeatsValue, lacksWrite } = conflict
  const parts = [['key', key], ['collection', collection], ['tenant', tenant]] as const
  const place = parts.flatMap(([noun, name]) => name === undefined ? [] : `${noun} ${quoted(name)}`).join(' of ')
  const revert = key === undefined ? '' : ` Or discard it together with the write at revision ${undone}: revert the key to revision ${previous}.`
  const advice = repeatsValue
    ? `That write has only repeated the value, so its undo would not help. To discard both writes, revert the key to revision ${previous}.`
    : `Undo the later write first.${revert}`
  return `The later write at revision ${revision} has changed the ${place}. Nothing was written. ${advice}` +
    (lacksWrite ? ' Without the role write, this can need a proposal (--propose).' : '')
}
