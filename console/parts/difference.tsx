import { isDeletion } from '../../presentation/differences.ts'
import { hideUnsealed } from '../../presentation/hide-unsealed.ts'
import type { ProposalDetails } from '../../presentation/responses.ts'
import { valueFaultOf, type ValueFault } from '../../model/sealed/faults.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { updateText } from '../api/change.ts'
import { Details } from './details.tsx'
import { DiffView } from './diff-view.tsx'
import { durationText } from './text/format.ts'

/** A proposed or past change, with the value that it replaces. */
export type ShownChange = ProposalDetails<string>['changes'][number]

export const kinds = ['added', 'changed', 'deleted'] as const
export type Kind = typeof kinds[number]

const badges = { added: 'create', changed: '', deleted: 'delete' }

const sealWarnings: Partial<Record<ValueFault, string>> = {
  opened: 'no longer sealed', damaged: 'damaged sealed value', moved: 'sealed for another key', quoted: 'sealed value in a text',
}

export function kindOf (change: ShownChange): Kind {
  if (isDeletion(change)) return 'deleted'
  const isNewKey = change.type === 'put' && (change.before ?? change.inherited) === undefined
  return isNewKey || change.type.endsWith('create') ? 'added' : 'changed'
}

interface Props {
  change: ShownChange
  name: string | undefined
  /** Longer values are compared only on demand. */
  openLengthMax: number
  /** True if the values are only placeholders. */
  isErased?: boolean
}

/** One change with its differences, and with all that the values do not show. */
export function Difference ({ change, name, openLengthMax, isErased = false }: Props) {
  const [before, after] = hideUnsealed(change.before ?? change.inherited, change.data ?? change.inherited)
  const length = (before?.length ?? 0) + (after?.length ?? 0)
  const kind = kindOf(change)
  const warning = sealWarningOf(change)
  const head = (
    <span class='difference-head'>
      <span class={`badge ${badges[kind]}`}>{kind}</span>{' '}
      {name !== undefined && <code>{name} </code>}
      <span class='muted'>{[...notesOf(change), ...length > openLengthMax ? ['long value, open it to compare'] : []].join(' · ')}</span>
      {warning === null && isSealed(after ?? '') && <span class='badge'>sealed</span>}
      {change.staged === false && <span class='badge rename'>not staged</span>}
      {warning !== null && <span class='badge delete'>{warning}</span>}
    </span>
  )
  return (
    <div class='difference'>
      {length === 0 || isErased
        ? head
        : <Details summary={head} isOpen={length <= openLengthMax}><DiffView before={before} after={after} /></Details>}
    </div>
  )
}

function * notesOf (change: ShownChange): Generator<string> {
  const { type, key, ring, inheritedFrom, ttlSeconds, keepPrevious, promotedFrom, tags = [] } = change
  if (type === 'tenant-rename') yield 'the name of the tenant'
  else if (key === undefined) yield updateText(change) ?? `the ${ring ? 'ring' : type.split('-')[0]}`
  if (inheritedFrom !== undefined) yield `${type === 'put' ? 'overrides' : 'then inherits'} the value of ${inheritedFrom}`
  if (ttlSeconds !== undefined) yield `for ${durationText(ttlSeconds)}, then ${keepPrevious ? 'the permanent value' : 'deleted'}`
  if (promotedFrom !== undefined) yield `promoted from ${promotedFrom.tenant}`
  if (tags.length > 0) yield `tags: ${tags.join(', ')}`
}

/** A reviewer cannot read a sealed value, so the page checks its public parts. */
function sealWarningOf ({ collection, key, before, inherited, data }: ShownChange): string | null {
  if (collection === undefined || key === undefined || data === undefined) return null
  const fault = valueFaultOf({ collection, key }, data, before ?? inherited)
  return (fault && sealWarnings[fault]) ?? null
}
