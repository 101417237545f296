import { useState } from 'preact/hooks'
import { describeNotes, type PlanNotes } from '../../model/plan-note.ts'
import { describeViolation, type Violations } from '../../model/schema-violation.ts'
import { placeOf, updateText } from '../change.ts'
import { countText, numberText } from '../../model/api/amounts.ts'
import { parseExact } from '../exact.ts'
import type { Place } from '../keys.ts'
import { Details } from './details.tsx'
import { DiffView } from './diff-view.tsx'
import { Failure, Notice } from './notice.tsx'
import { Reach } from './reach.tsx'

/** A change that has not been made yet. */
export interface PlannedChange {
  type: string
  tenant: string
  collection?: string
  key?: string
  /** The name that an undo gives back to a tenant */
  name?: string
  /** Current value as JSON text, undefined if there is none */
  before?: string | undefined
  /** New value as JSON text, undefined if there is none */
  data?: string | undefined
  /** The shared value that a new key hides, or that a deletion uncovers, as JSON text */
  inherited?: string | undefined
  inheritedFrom?: string
}

/** The response to a revert, an undo or a promotion. */
export interface Plan {
  /** Identifies the changes */
  id: string
  changes: PlannedChange[]
  /** The revision to revert to. Only a revert has it. */
  from: number
  /** Number of keys that stay although the source lacks them. Only a promotion has it. */
  keptCount: number
  /** Number of keys that a promotion leaves out, because they expire or have a lease */
  skippedCount: number
  /** Sentences about effects and limits that the changes do not show */
  warnings: string[]
  /** The revisions before and after the write */
  previous: number
  revision: number
}

export function parsePlan (json: string): Plan {
  const { changes } = parseExact<Plan>(json)
  const { plan: id, ...fields } = JSON.parse(json) as Plan & Remarks & { plan: string }
  return { ...fields, id, changes, warnings: warningsOf(fields) }
}

type Remarks = Partial<PlanNotes & Violations> & { undone?: { events: number } }

function warningsOf ({ violations = [], truncated, undone, ...notes }: Remarks): string[] {
  const warnings = describeNotes(notes)
  for (const violation of violations) warnings.push(`A restored value violates a schema: ${describeViolation(violation)}`)
  if (truncated) warnings.push('Not all restored values were checked against their schemas.')
  if (undone !== undefined && undone.events > 0) warnings.push(`The write has ${countText(undone.events, 'event')}, which no undo takes back.`)
  return warnings
}

/** Thrown by `onConfirm` after it has replaced the changes. */
export class OutdatedPlanError extends Error {
  constructor () {
    super('The data has changed since the preview. Check the new preview, then confirm again.')
  }
}

interface Props {
  changes: readonly PlannedChange[]
  warnings?: readonly string[]
  /** Text of the button that makes the changes */
  label: string
  /** The reason why the changes cannot be made */
  refusal?: Error | undefined
  onConfirm: (message: string) => Promise<void>
  onCancel: () => void
}

/** The list becomes slow if it is longer. */
const shownMax = 200

/** A longer list shows differences only on demand. */
const openedMax = 10

/** Number of collections for which the preview says which tenants inherit the changes */
const reachesMax = 20

/** Shows changes before they are made, and asks for a message. */
export function ChangePlan ({ changes, warnings = [], label, refusal, onConfirm, onCancel }: Props) {
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    setBusy(true)
    setError(undefined)
    onConfirm(String(new FormData(event.currentTarget as HTMLFormElement).get('message'))).catch((reason: Error) => {
      setBusy(false)
      setError(reason)
    })
  }
  const isPossible = changes.length > 0 && refusal === undefined
  const deletions = changes.filter(isDeletion)
  // The list is limited, and must not hide the deletions.
  const shown = [...deletions, ...changes.filter((change) => !isDeletion(change))].slice(0, shownMax)
  return (
    <form class='panel plan' aria-label={label} onSubmit={onSubmit}>
      {changes.length === 0
        ? <p>Nothing would change.</p>
        : <p><b>{countText(changes.length, 'change')}</b></p>}
      {deletions.length > 0 && <Notice kind='warning'><b>This deletes {deletionsText(deletions)}.</b></Notice>}
      {warnings.map((warning) => <Notice key={warning} kind='warning'>{warning}</Notice>)}
      {shown.map((change) => (
        <Details key={`${change.type} ${placeOf(change)} ${updateText(change)}`} isOpen={changes.length <= openedMax} summary={<Summary change={change} />}>
          {change.key !== undefined && (
            <DiffView before={change.before ?? change.inherited} after={change.data ?? change.inherited} />
          )}
        </Details>
      ))}
      {changes.length > shownMax && <p class='muted'>and {numberText(changes.length - shownMax)} more</p>}
      {keysByCollection(changes).slice(0, reachesMax).map(([name, place]) => <Reach key={name} {...place} />)}
      <Failure error={refusal ?? error} />
      {isPossible && <input name='message' aria-label='Message' placeholder='Message (optional)' />}
      <div class='actions'>
        {isPossible && <button class='primary' disabled={isBusy}>{label}</button>}
        <button type='button' onClick={onCancel}>Cancel</button>
      </div>
    </form>
  )
}

function Summary ({ change }: { change: PlannedChange }) {
  const { type, name, inheritedFrom } = change
  const rename = name === undefined ? undefined : `to ${name}`
  const inheritance = inheritedFrom === undefined ? undefined : `${type === 'put' ? 'overrides' : 'then inherits'} the value of ${inheritedFrom}`
  return <><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> {placeOf(change)} <span class='source note'>{updateText(change) ?? rename ?? inheritance}</span></>
}

function keysByCollection (changes: readonly PlannedChange[]): [string, Place & { keys: string[] }][] {
  const places = new Map<string, Place & { keys: string[] }>()
  for (const { tenant, collection, key } of changes) {
    if (collection === undefined || key === undefined) continue
    const name = `${tenant}\n${collection}`
    if (!places.has(name)) places.set(name, { tenant, collection, keys: [] })
    places.get(name)!.keys.push(key)
  }
  return [...places]
}

function isDeletion ({ type }: PlannedChange): boolean {
  return type.endsWith('delete')
}

/** Counts deletions, such as `2 keys and 1 collection with all its data`. */
function deletionsText (deletions: PlannedChange[]): string {
  const texts = Object.entries({ delete: 'key', 'collection-delete': 'collection', 'tenant-delete': 'tenant' }).flatMap(([type, noun]) => {
    const count = deletions.filter((change) => change.type === type).length
    if (count === 0) return []
    return countText(count, noun) + (noun === 'key' ? '' : ` with all ${count === 1 ? 'its' : 'their'} data`)
  })
  return new Intl.ListFormat('en-GB').format(texts)
}
