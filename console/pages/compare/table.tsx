import { Fragment, type ComponentChildren } from 'preact'
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import { FlagNotes, FlagResult } from '../../parts/flag/flag-controls.tsx'
import { flagOf } from '../../parts/flag/flag.ts'
import { toMarkers } from '../../parts/text/invisible.ts'
import { RestrictionMarks } from '../../parts/restrictions.tsx'
import { RoleMark } from '../../parts/role-mark.tsx'
import { Source, sourceOf } from '../../parts/source.tsx'
import { link } from '../../parts/route.ts'
import type { Cell, Column, Row } from './comparison.ts'
import { excerptsOf, type Excerpt } from './excerpts.ts'

interface Props {
  columns: Column[]
  rows: Row[]
  /** Returns the heading of a column. */
  titleOf: (tenant: string) => string
  /** The chosen keys. Null if the caller cannot promote. */
  chosen: ReadonlySet<string> | null
  onChoose: (keys: string[], isChosen: boolean) => void
  onOpen: (tenant: string, key: string) => void
  /** Receives the tenants in their new order. Null if the columns are fixed. */
  onColumns: ((tenants: string[]) => void) | null
}

/** Keys in rows and tenants in columns. The arrow keys move between the cells. */
export function CompareTable (props: Props) {
  const { columns, rows, titleOf, chosen, onChoose, onColumns } = props
  const tenants = columns.map(({ tenant }) => tenant)
  const box = useRef<HTMLDivElement>(null)
  // If the columns do not fit, the page of a service starts at production, its last column.
  useLayoutEffect(() => { if (onColumns === null) box.current!.scrollLeft = box.current!.scrollWidth }, [])
  return (
    <div ref={box} class='panel compare' role='region' aria-label='Comparison' tabIndex={0}>
      <table style={{ '--columns': columns.length }} onKeyDown={moveFocus}>
        <thead>
          <tr>
            <th scope='col'>
              <Choice keys={rows.map(({ key }) => key)} chosen={chosen} onChoose={onChoose} label='Choose all keys in the table'>Key</Choice>
            </th>
            {columns.map(({ tenant, collection }, at) => (
              <th key={tenant} scope='col'>
                <div class='column'>
                  <a aria-label={toMarkers(tenant)} href={link(['data', tenant, ...collection === undefined ? [] : [collection.name]])}>
                    {titleOf(tenant).split(/(?<=\/)/).map((part, index) => (
                      <Fragment key={index}>{part}<wbr /></Fragment>
                    ))}
                  </a>
                  <RestrictionMarks tenant={tenant} />
                  <RoleMark tenant={tenant} />
                  {collection?.shared === true && <span class='badge'>shared</span>}
                  <span class='column-tools'>
                    {onColumns !== null && at > 0 && <Tool label={`Move ${tenant} to the left`} sign='←' onClick={() => onColumns(tenants.with(at, tenants[at - 1]!).with(at - 1, tenant))} />}
                    {onColumns !== null && columns.length > 1 && <Tool label={`Hide ${tenant}`} sign='×' onClick={() => onColumns(tenants.toSpliced(at, 1))} />}
                  </span>
                </div>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{rows.map((row) => <KeyRow key={row.key} {...props} row={row} />)}</tbody>
      </table>
    </div>
  )
}

function Tool ({ label, sign, onClick }: { label: string, sign: string, onClick: () => void }) {
  return <button aria-label={toMarkers(label)} title={toMarkers(label)} onClick={onClick}>{sign}</button>
}

interface ChoiceProps extends Pick<Props, 'chosen' | 'onChoose'> {
  keys: string[]
  label: string
  children: ComponentChildren
}

function Choice ({ keys, chosen, onChoose, label, children }: ChoiceProps) {
  if (chosen === null) return <>{children}</>
  return (
    <label class='choice'>
      <input
        type='checkbox' aria-label={label} checked={keys.length > 0 && keys.every((key) => chosen.has(key))}
        onChange={({ currentTarget }) => onChoose(keys, currentTarget.checked)}
      />
      <span>{children}</span>
    </label>
  )
}

function KeyRow ({ row, columns, titleOf, chosen, onChoose, onOpen }: Props & { row: Row }) {
  const { key, cells } = row
  const excerpts = useMemo(() => {
    const values = [...new Set(cells.flatMap(({ value }) => value?.data ?? []))]
    return new Map(excerptsOf(values).map((excerpt, at) => [values[at], excerpt]))
  }, [row])
  return (
    <tr>
      <th scope='row'>
        <Choice keys={[key]} chosen={chosen} onChoose={onChoose} label={toMarkers(key)}>
          {key.split(/(?<=[./_:])/).map((part, at) => <Fragment key={at}>{part}<wbr /></Fragment>)}
        </Choice>
      </th>
      {cells.map((cell, at) => {
        const { tenant } = columns[at]!
        const excerpt = excerpts.get(cell.value?.data)
        return (
          <ValueCell
            key={tenant} {...cell} tenant={tenant} title={titleOf(tenant)} excerpt={excerpt}
            onOpen={() => onOpen(tenant, key)}
          />
        )
      })}
    </tr>
  )
}

interface CellProps extends Cell {
  tenant: string
  /** A narrow screen repeats the heading of the column beside each value. */
  title: string
  excerpt: Excerpt | undefined
  onOpen: () => void
}

function ValueCell ({ value, differs, tenant, title, excerpt, onOpen }: CellProps) {
  const flag = useMemo(() => flagOf(value?.data ?? ''), [value])
  // The result of a flag says more than its fields.
  const { lines = [], rest = '' } = flag === null ? excerpt ?? {} : {}
  return (
    <td class={value === undefined ? 'missing' : sourceOf(tenant, value)} data-label={toMarkers(title)}>
      <button class='cell' aria-haspopup='dialog' onClick={onOpen}>
        {differs && <span class='differs' role='img' aria-label='Differs from the previous tenant.'>≠</span>}
        {flag !== null && <span class='flag'><FlagResult flag={flag} /> <FlagNotes flag={flag} /></span>}
        {lines.map(({ field, text }, at) => (
          <code key={at}>{field !== '' && <span class='field'>{field}: </span>}{text ?? <i>absent</i>}</code>
        ))}
        <span class='cell-facts'>
          {value === undefined ? 'not set' : <Source tenant={tenant} value={value} />}
          {rest !== '' && <span class='rest'>+ {rest}</span>}
        </span>
      </button>
    </td>
  )
}

const steps: Record<string, [rows: number, cells: number]> = {
  ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1],
}

function moveFocus (event: KeyboardEvent): void {
  const step = steps[event.key]
  const cell = (event.target as HTMLElement).closest<HTMLTableCellElement>('td, th')
  // Alt with an arrow key is the Back button.
  if (step === undefined || cell === null || event.altKey || event.metaKey) return
  const row = cell.closest('table')!.rows[cell.closest('tr')!.rowIndex + step[0]]
  const target = row?.cells[cell.cellIndex + step[1]]?.querySelector<HTMLElement>('a, button, input')
  if (target == null) return
  event.preventDefault()
  target.focus()
}
