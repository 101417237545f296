import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { countText, numberText } from '../../../lib/amounts.ts'
import type { Service } from '../../api/services.ts'
import type { Written } from '../../api/written.ts'
import { Dialog } from '../../parts/dialog.tsx'
import { Notice } from '../../parts/notice.tsx'
import { Spread } from '../../parts/spread.tsx'
import { CellDetails } from './cell-details.tsx'
import type { Comparison, Row } from './comparison.ts'
import { Promote } from './promote.tsx'
import { CompareTable } from './table.tsx'

/** The address contains all of this, so that people can share it. */
export type View = {
  tenant: string[]
  /** The tenant on whose page the comparison was opened */
  start: string
  collection: string
  show: string
  search: string
  prefix: string
}

const filters: Record<string, { label: string, matches: (row: Row) => boolean }> = {
  '': { label: 'All', matches: () => true },
  differences: { label: 'Different', matches: ({ cells }) => cells.some(({ differs }) => differs) },
  overrides: { label: 'Overridden', matches: ({ cells }) => cells.some(({ value }) => value?.overrides !== undefined) },
}

const rowsStep = 100

export function viewOf (query: URLSearchParams): View {
  const text = (name: string): string => query.get(name) ?? ''
  return {
    tenant: [...new Set(query.getAll('tenant'))],
    start: text('start'),
    collection: text('collection'),
    show: Object.hasOwn(filters, text('show')) ? text('show') : '',
    search: text('search'),
    prefix: text('prefix'),
  }
}

interface KeysProps {
  comparison: Comparison
  view: View
  show: (changed: Partial<View>) => void
  onWritten: () => void
  /** On the page of a service, the columns are fixed, and have the names of its environments. */
  environments?: Service['environments']
}

type Task = { type: 'cell', tenant: string, key: string } | { type: 'promote', source: string | undefined, keys: string[] }

/** The table with its filters and dialogs. */
export function Keys ({ comparison, view, show, onWritten, environments }: KeysProps) {
  const { collection, collections, columns, rows, isComplete } = comparison
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set())
  const [task, setTask] = useState<Task>()
  const [written, setWritten] = useState<Written>()
  const [shownMax, setShownMax] = useState(rowsStep)
  useLayoutEffect(() => {
    setChosen(new Set())
    setTask(undefined)
  }, [collection])
  const search = useRef<HTMLInputElement>(null)
  // While the user types, the address is behind the field.
  useLayoutEffect(() => {
    if (document.activeElement !== search.current) search.current!.value = view.search
  }, [view.search])
  const tenants = columns.map(({ tenant }) => tenant)
  const hasFixedColumns = environments !== undefined
  const titleOf = (tenant: string): string => environments?.find((each) => each.tenant === tenant)?.name ?? tenant
  // A caller without the write role gets a preview.
  const canPromote = tenants.length > 1
  const start = tenants.includes(view.start) ? view.start : undefined
  const found = rows.filter(({ key }) => key.toLowerCase().includes(view.search.toLowerCase()))
  const matching = found.filter(filters[view.show]!.matches)
  const choose = (keys: string[], isChosen: boolean): void => setChosen((last) => (
    new Set(isChosen ? [...last, ...keys] : [...last].filter((key) => !keys.includes(key)))))
  const close = (): void => setTask(undefined)
  const finish = (result: Written): void => {
    if (task?.type === 'promote') setChosen(new Set())
    setWritten(result)
    close()
    onWritten()
  }
  return (
    <>
      <div class='toolbar compare-tools'>
        <select aria-label='Collection' value={collection} onChange={({ currentTarget }) => show({ collection: currentTarget.value, prefix: '' })}>
          {[...new Set([...collections, collection])].map((name) => <option key={name} value={name}>{name}</option>)}
        </select>
        <input ref={search} type='search' aria-label='Search keys' placeholder='Search keys' onInput={({ currentTarget }) => show({ search: currentTarget.value })} />
        <div class='tabs' role='group' aria-label='Keys to show'>
          {Object.entries(filters).map(([name, { label, matches }]) => (
            <button key={name} aria-pressed={name === view.show} onClick={() => show({ show: name })}>
              {label} <span class='count'>{numberText(found.filter(matches).length)}</span>
            </button>
          ))}
        </div>
        {canPromote && (
          <button class={hasFixedColumns && chosen.size === 0 ? 'promote' : 'promote primary'} onClick={() => setTask({ type: 'promote', source: start, keys: [...chosen] })}>
            Promote {chosen.size === 0 ? 'all keys' : countText(chosen.size, 'key')}
          </button>
        )}
      </div>
      {written !== undefined && (
        <Spread key={written.revision} {...written} onUndone={() => { setWritten(undefined); onWritten() }} />
      )}
      {(!isComplete || view.prefix !== '') && (
        <Notice kind='warning'>
          <label>
            {isComplete ? 'Prefix of the keys' : `The table has only the first ${countText(rows.length, 'key')}. To compare others, enter their prefix.`}
            <input defaultValue={view.prefix} onChange={({ currentTarget }) => show({ prefix: currentTarget.value })} />
          </label>
        </Notice>
      )}
      <CompareTable
        columns={columns} rows={matching.slice(0, shownMax)} titleOf={titleOf} chosen={canPromote ? chosen : null}
        onChoose={choose} onOpen={(tenant, key) => setTask({ type: 'cell', tenant, key })}
        onColumns={hasFixedColumns ? null : (tenant) => show({ tenant })}
      />
      <div class='legend muted'>
        <span>
          {matching.length === 0 ? 'No keys to show.' : `${numberText(Math.min(shownMax, matching.length))} of ${countText(matching.length, 'key')}`}{' '}
          {matching.length > shownMax && <button class='quiet' onClick={() => setShownMax(2 * shownMax)}>Show more</button>}
        </span>
        {tenants.length > 1 && <span><span class='differs'>≠</span> differs from the previous tenant. Such rows show only the fields or lines that differ.</span>}
      </div>
      {task?.type === 'promote' && (
        <Dialog label='Promote' onClose={close}>
          <Promote {...task} comparison={comparison} onDone={finish} onCancel={close} />
        </Dialog>
      )}
      {task?.type === 'cell' && (
        <Dialog label={`${task.key} in ${task.tenant}`} onClose={close}>
          <CellDetails
            comparison={comparison} tenant={task.tenant} name={task.key} onWritten={finish}
            onPromote={canPromote ? () => setTask({ type: 'promote', source: task.tenant, keys: [task.key] }) : null}
          />
        </Dialog>
      )}
    </>
  )
}
