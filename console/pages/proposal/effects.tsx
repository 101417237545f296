import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { numberText } from '../../../lib/amounts.ts'
import type { ProposalEffects } from '../../../presentation/responses.ts'
import type { Consumer } from '../../../model/consumer.ts'
import type { Proposal } from '../../api/proposals.ts'
import { GapNotice, Name, Status } from '../../parts/consumers.tsx'
import { Failure, Notice } from '../../parts/notice.tsx'
import { link } from '../../parts/route.ts'
import { listText } from '../../parts/text/format.ts'

interface Props {
  proposal: Proposal
  effects: ProposalEffects | undefined
  error: Error | undefined
  onCheck: () => void
}

type Check = ProposalEffects['checks'][number]

const checkTitles = { schemas: 'Schemas', hooks: 'Validation hooks', data: 'Current data' }
const checkTones = { passed: 'good', failed: 'bad', skipped: 'neutral', none: 'neutral' }
const firstItems = 4

/** The checks of an open proposal, and the tenants and consumers that an approval would reach. */
export function Effects ({ proposal, effects, error, onCheck }: Props) {
  return (
    <>
      <section aria-label='Checks'>
        <div class='heading'><h2>Checks</h2><button class='quiet' onClick={onCheck}>Check again</button></div>
        <Failure error={error} />
        {effects === undefined && error === undefined && <p class='muted'>The checks are running.</p>}
        {effects !== undefined && (
          <ul class='panel items pairs'>{effects.checks.map((check) => <CheckItem key={check.type} check={check} proposal={proposal} />)}</ul>
        )}
      </section>
      {effects !== undefined && <Tenants changed={proposal.tenants} effects={effects} />}
      {effects !== undefined && <Consumers effects={effects} />}
    </>
  )
}

function CheckItem ({ check, proposal }: { check: Check, proposal: Proposal }) {
  const { type, names } = check
  // Without a schema or a hook, nothing was checked.
  const result = check.result === 'passed' && type !== 'data' && names.length === 0 ? 'none' : check.result
  return (
    <li>
      <span>{checkTitles[type]}</span> <span class={`pill tone-${checkTones[result]}`}>{result}</span>{' '}
      <small class={result === 'failed' ? 'reason' : 'muted'}>{checkText(check, proposal)}</small>
    </li>
  )
}

function checkText ({ type, names, result, detail }: Check, { skipsSchemas }: Proposal): string {
  if (detail !== undefined) return detail
  if (type === 'schemas' && skipsSchemas) return 'Schemas do not check a revert or an undo.'
  if (result === 'skipped') return 'Needs the role propose or approve.'
  if (type === 'data') return 'No conflict, and the quotas have room.'
  return type === 'schemas' && names.length > 0 ? `For the values in ${listText(names)}` : listText(names)
}

function Tenants ({ changed, effects }: { changed: string[], effects: ProposalEffects }) {
  const { reaches, reachesCount, overriddenBy, overriddenByCount, truncated } = effects
  const itemsOf = (names: string[], note: string) => names.map((name) => (
    <li key={`${note} ${name}`}><a href={link(['data', name])}>{name}</a> <span class='muted'>{note}</span></li>
  ))
  const total = changed.length + reachesCount
  return (
    <section aria-label='Reached tenants'>
      <h2>Reached tenants <span class='count'>{numberText(total)}</span></h2>
      {truncated && <Notice kind='warning'>The proposal is too large to find all tenants and instances. It can reach more.</Notice>}
      <ShortList items={[...itemsOf(changed, 'changes'), ...itemsOf(reaches, 'inherits')]} total={total} />
      {overriddenByCount > 0 && <ShortList items={itemsOf(overriddenBy, 'keeps its own value')} total={overriddenByCount} />}
    </section>
  )
}

function Consumers ({ effects: { consumers, consumersCount, gaps } }: { effects: ProposalEffects }) {
  const items = (consumers as Consumer[]).map((consumer, at) => (
    <li key={at}><Name consumer={consumer} /> <Status consumer={consumer} /></li>
  ))
  return (
    <section aria-label='Reached instances'>
      <h2>Instances <span class='count'>{numberText(consumersCount)}</span></h2>
      <GapNotice gaps={gaps} />
      {consumersCount === 0 ? <p class='muted'>No instance reports that it reads these values.</p> : <ShortList items={items} total={consumersCount} />}
    </section>
  )
}

/** @param total includes the items that the node has not listed */
function ShortList ({ items, total }: { items: ComponentChildren[], total: number }) {
  const [isWhole, setWhole] = useState(false)
  const shown = isWhole ? items : items.slice(0, firstItems)
  const rest = `${numberText(total - shown.length)} more`
  return (
    <ul class='panel items pairs'>
      {shown}
      {shown.length < total && <li class='muted'>{isWhole ? `and ${rest}` : <button class='quiet' onClick={() => setWhole(true)}>Show {rest}</button>}</li>}
    </ul>
  )
}
