import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { Tenant } from '../../presentation/responses.ts'
import { call } from '../api/call.ts'
import { canWrite, useCaller } from '../api/caller.ts'
import type { Pages } from '../api/load.ts'
import { Icon } from '../parts/icon.tsx'
import { NameForm } from '../parts/name-form.tsx'
import { Failure } from '../parts/notice.tsx'
import { RestrictionMarks } from '../parts/restrictions.tsx'
import { RoleMark } from '../parts/role-mark.tsx'
import { VirtualList } from '../parts/virtual-list.tsx'
import { link } from '../parts/route.ts'
import { isBelow } from '../api/tenants.ts'

interface Props {
  tenants: Pages<Tenant>
  selected: string | undefined
  onCreated: () => void
}

interface Row {
  name: string
  /** Name without the name of the parent row */
  label: string
  /** Names of the rows that contain this row */
  parents: string[]
  hasChildren: boolean
  isRing: boolean
}

/** A larger tree starts collapsed. */
const expandedMax = 20

/** All tenants as a tree that opens at the selected one, with a search for names. */
export function TenantTree ({ tenants: { items, isComplete, error }, selected, onCreated }: Props) {
  const caller = useCaller()
  const [search, setSearch] = useState('')
  /** For the rows that the user or a selection has expanded or collapsed: true if they are expanded */
  const [choices, setChoices] = useState(new Map<string, boolean>())
  const expand = (name: string, isOpen: boolean): void => setChoices((last) => new Map(last).set(name, isOpen))
  useLayoutEffect(() => {
    selected?.split('/').forEach((_, at, segments) => expand(segments.slice(0, at + 1).join('/'), true))
  }, [selected])
  const tree = useMemo(() => {
    const wanted = search.toLowerCase()
    return toTree(items.filter(({ name }) => name.toLowerCase().includes(wanted)))
  }, [items, search])
  const roots = tree.filter(({ parents }) => parents.length === 0)
  const onlyRoot = roots.length === 1 ? roots[0]!.name : null
  const isExpanded = (name: string): boolean => choices.get(name) ?? (tree.length <= expandedMax || name === onlyRoot)
  const rows = search === '' ? tree.filter(({ parents }) => parents.every(isExpanded)) : tree
  return (
    <aside>
      <div class='heading'>
        <h1>Tenants</h1>
        {canWrite(caller, '*') && (
          <NameForm
            label='New tenant' onCreate={async (name) => {
              await call('tenants', { method: 'POST', body: JSON.stringify({ name }) })
              onCreated()
              location.hash = link(['data', name])
            }}
          />
        )}
      </div>
      <input type='search' class='search' aria-label='Search tenants' placeholder='Search tenants' value={search} onInput={({ currentTarget }) => setSearch(currentTarget.value)} />
      <p class='hint'><a href={link(['search'], { text: search })}>Search keys and values</a></p>
      <Failure error={error} />
      <div class='panel'>
        {isComplete && rows.length === 0 && <p class='empty'>{items.length === 0 ? 'There are no tenants yet.' : 'No tenant has this name.'}</p>}
        <VirtualList label='Tenants' items={rows} rowHeight={32} keyOf={({ name }) => name} revealed={search === '' ? selected : undefined}>
          {(row) => (
            <TreeRow
              row={row} isSelected={row.name === selected} onExpand={(isOpen) => expand(row.name, isOpen)}
              isExpanded={row.hasChildren && search === '' ? isExpanded(row.name) : null}
            />
          )}
        </VirtualList>
      </div>
    </aside>
  )
}

interface RowProps {
  row: Row
  isSelected: boolean
  /** Null if the row cannot collapse */
  isExpanded: boolean | null
  onExpand: (isOpen: boolean) => void
}

function TreeRow ({ row: { name, label, parents, isRing }, isSelected, isExpanded, onExpand }: RowProps) {
  const onKeyDown = ({ key }: KeyboardEvent): void => {
    if (key === 'ArrowRight' || key === 'ArrowLeft') onExpand(key === 'ArrowRight')
  }
  return (
    <div class='tree-row' style={{ paddingLeft: `${28 + parents.length * 14}px` }} onKeyDown={onKeyDown}>
      {isExpanded !== null && (
        <button aria-label={`Tenants below ${name}`} aria-expanded={isExpanded} onClick={() => onExpand(!isExpanded)}><Icon name='chevron' /></button>
      )}
      <a href={link(['data', name])} title={name} aria-current={isSelected ? 'true' : undefined}>{label}</a>
      {isRing && <span class='badge'>ring</span>}
      <RestrictionMarks tenant={name} />
      <RoleMark tenant={name} />
    </div>
  )
}

/** Sorts the tenants so that children follow their parents. A caller can have access to a child without its parent. */
function toTree (tenants: Tenant[]): Row[] {
  let path: string[] = []
  // Sorts `a/b` before `a-b`.
  const sorted = tenants.map((tenant) => ({ ...tenant, order: tenant.name.replaceAll('/', '\0') }))
  sorted.sort((a, b) => a.order < b.order ? -1 : 1)
  return sorted.map(({ name, ring }, at) => {
    const parents = path.filter((ancestor) => isBelow(name, ancestor))
    path = [...parents, name]
    const label = parents.length === 0 ? name : name.slice(parents.at(-1)!.length + 1)
    return { name, label, parents, hasChildren: isBelow(sorted[at + 1]?.name ?? '', name), isRing: ring === true }
  })
}
