import { useMemo, useState } from 'preact/hooks'
import { numberText } from '../../../lib/amounts.ts'
import type { ProposalEffects } from '../../../presentation/responses.ts'
import { reviewWarnings, shortListMax } from '../../../presentation/review.ts'
import { withinWholeWrite } from '../../../presentation/whole-write.ts'
import { placeOf } from '../../api/change.ts'
import type { Proposal } from '../../api/proposals.ts'
import { Difference, kindOf, kinds, type Kind, type ShownChange } from '../../parts/difference.tsx'
import { Notice } from '../../parts/notice.tsx'
import { link } from '../../parts/route.ts'

const pageSize = 50

/** All changes of a proposal in their order, page by page, after the warnings about them. */
export function Differences ({ proposal, effects }: { proposal: Proposal, effects: ProposalEffects | undefined }) {
  const changes = useMemo(() => withinWholeWrite(proposal.changes), [proposal.changes])
  const isErased = proposal.erasedAt !== undefined
  const warnings = useMemo(() => reviewWarnings(proposal, effects), [proposal.changes, effects])
  const [view, setView] = useState({ kind: 'all' as Kind | 'all', text: '', start: 0 })
  const { kind, text, start } = view
  const found = useMemo(() => {
    const wanted = text.toLowerCase()
    return changes.filter((change) => isOfKind(change, kind) && placeOf(change).toLowerCase().includes(wanted))
  }, [changes, kind, text])
  const end = Math.min(start + pageSize, found.length)
  const turnTo = (start: number) => (event: MouseEvent) => {
    setView({ ...view, start })
    const button = event.currentTarget as HTMLElement
    button.closest('section')!.scrollIntoView()
  }
  return (
    <section aria-label='Changes'>
      <h2>Changes <span class='count'>{numberText(changes.length)}</span></h2>
      {warnings.map((warning, at) => <Notice key={at} kind='warning'>{warning}</Notice>)}
      {changes.length > shortListMax && (
        <div class='toolbar'>
          <div class='tabs kinds'>
            {(['all', ...kinds] as const).map((each) => (
              <button key={each} aria-pressed={each === kind} onClick={() => setView({ text, kind: each, start: 0 })}>
                {each} <span class='count'>{numberText(changes.filter((change) => isOfKind(change, each)).length)}</span>
              </button>
            ))}
          </div>
          <input
            type='search' aria-label='Filter by name' placeholder='Filter by name' value={text}
            onInput={({ currentTarget }) => setView({ kind, text: currentTarget.value, start: 0 })}
          />
        </div>
      )}
      {found.length === 0 && <p class='panel empty'>No change matches.</p>}
      <div key={JSON.stringify(view)}>
        {groupsOf(found.slice(start, end)).map((group, at) => <Group key={at} changes={group} isErased={isErased} />)}
      </div>
      {found.length > pageSize && (
        <div class='actions pager'>
          <span class='muted'>{numberText(start + 1)} to {numberText(end)} of {numberText(found.length)}</span>
          <button disabled={start === 0} onClick={turnTo(start - pageSize)}>Previous</button>
          <button disabled={end === found.length} onClick={turnTo(end)}>Next</button>
        </div>
      )}
    </section>
  )
}

function Group ({ changes, isErased }: { changes: ShownChange[], isErased: boolean }) {
  const { tenant, collection } = changes[0]!
  const names = collection === undefined ? [tenant] : [tenant, collection]
  return (
    <div class='panel card'>
      <h3 class='card-head'><a href={link(['data', ...names])}>{names.join(' › ')}</a></h3>
      {changes.map((change, at) => (
        <Difference key={at} change={change} name={change.key} openLengthMax={10_000} isErased={isErased} />
      ))}
    </div>
  )
}

function isOfKind (change: ShownChange, kind: Kind | 'all'): boolean {
  return kind === 'all' || kindOf(change) === kind
}

/** Groups adjacent changes of one collection. */
function groupsOf (changes: ShownChange[]): ShownChange[][] {
  const groups: ShownChange[][] = []
  for (const [at, change] of changes.entries()) {
    const last = changes[at - 1]
    if (last?.tenant !== change.tenant || last.collection !== change.collection) groups.push([])
    groups.at(-1)!.push(change)
  }
  return groups
}
