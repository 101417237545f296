import { useMemo, useState } from 'preact/hooks'
import { call } from '../api/call.ts'
import { canWrite, useCaller } from '../api/caller.ts'
import { NameForm } from '../parts/name-form.tsx'
import { Failure } from '../parts/notice.tsx'
import { VirtualList } from '../parts/virtual-list.tsx'
import { link } from '../parts/route.ts'
import { useTenants } from '../api/tenants.ts'

interface Props {
  selected: string | undefined
  onCreated: () => void
}

interface Row {
  name: string
  /** Name without the name of the parent row */
  label: string
  depth: number
}

/** All tenants as a tree, with a search for names. */
export function TenantTree ({ selected, onCreated }: Props) {
  const caller = useCaller()
  const [search, setSearch] = useState('')
  const { items, isComplete, error } = useTenants()
  const rows = useMemo(() => {
    const wanted = search.toLowerCase()
    return toTree(items.filter((name) => name.toLowerCase().includes(wanted)))
  }, [items, search])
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
        <VirtualList label='Tenants' items={rows} rowHeight={34} keyOf={({ name }) => name}>
          {({ name, label, depth }) => (
            <a
              class='row' href={link(['data', name])} title={name} aria-current={name === selected ? 'true' : undefined}
              style={{ paddingLeft: `${12 + depth * 16}px` }}
            >{label}
            </a>
          )}
        </VirtualList>
      </div>
    </aside>
  )
}

/** Sorts the names so that children follow their parents. A caller can have access to a child without its parent. */
function toTree (names: string[]): Row[] {
  const parents: string[] = []
  // Sorts `a/b` before `a-b`.
  const sortable = names.map((name) => ({ name, order: name.replaceAll('/', '\0') }))
  sortable.sort((a, b) => a.order < b.order ? -1 : 1)
  return sortable.map(({ name }) => {
    while (parents.length > 0 && !name.startsWith(`${parents.at(-1)}/`)) parents.pop()
    const parent = parents.at(-1)
    const depth = parents.push(name) - 1
    return { name, label: parent === undefined ? name : name.slice(parent.length + 1), depth }
  })
}
