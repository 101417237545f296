import { useLayoutEffect, useMemo } from 'preact/hooks'
import { familyOf } from './compare/family.ts'
import { Keys, viewOf, type View } from './compare/keys.tsx'
import { useComparison } from './compare/use-comparison.ts'
import { Failure, Notice } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'
import { useTenants } from '../api/tenants.ts'

/** Compares a collection in several tenants. An address without columns leads to those around the tenant in `path`. */
export function ComparePage ({ path, query }: { path: string[], query: URLSearchParams }) {
  const { items, isComplete, error } = useTenants()
  const names = items.map(({ name }) => name)
  const given = viewOf(query)
  const view = { ...given, start: path[0] ?? given.start, collection: path[1] ?? given.collection }
  const needsColumns = view.tenant.length === 0 && isComplete && names.length > 0
  useLayoutEffect(() => {
    if (needsColumns) location.replace(link(['compare'], { ...view, tenant: familyOf(items, path[0] ?? null) }))
  }, [needsColumns, query])
  if (view.tenant.length > 0) return <Environments view={view} names={names} />
  return (
    <>
      <h1>Compare environments</h1>
      <Failure error={error} />
      {isComplete && names.length === 0 && <p class='empty'>There are no tenants yet. Create one for each environment, such as acme/staging.</p>}
    </>
  )
}

function Environments ({ view, names }: { view: View, names: readonly string[] }) {
  const { tenant: tenants, collection, prefix } = view
  const { value: comparison, error, reload } = useComparison({ tenants, collection, prefix })
  const show = (changed: Partial<View>): void => location.replace(
    link(['compare'], { ...view, collection: view.collection || (comparison?.collection ?? ''), ...changed }))
  const addTenant = (event: SubmitEvent): void => {
    event.preventDefault()
    const form = event.currentTarget as HTMLFormElement
    show({ tenant: [...view.tenant, String(new FormData(form).get('tenant')).trim()] })
    form.reset()
  }
  return (
    <>
      <div class='heading'>
        <h1>Compare environments</h1>
        <span class={`status ${error === undefined && comparison !== undefined ? 'live' : 'connecting'}`} role='status'>
          {error === undefined && comparison !== undefined ? 'Live' : 'Connecting'}
        </span>
        <form class='name-form' onSubmit={addTenant}>
          <input name='tenant' list='tenants' aria-label='Tenant to add' placeholder='Tenant' required spellcheck={false} autocapitalize='off' autocomplete='off' />
          <TenantChoices names={names} />
          <button>Add column</button>
        </form>
      </div>
      <Failure error={error} />
      {comparison?.omitted.map(({ tenant, isForbidden }) => (
        <Notice key={tenant} kind='warning'>
          {isForbidden ? `You may not read ${tenant}. Values that it shares appear as inherited.` : `The tenant ${tenant} does not exist.`}{' '}
          <button class='quiet' onClick={() => show({ tenant: view.tenant.filter((name) => name !== tenant) })}>Hide</button>
        </Notice>
      ))}
      {comparison?.collection === '' && <p class='empty'>These tenants have no collections.</p>}
      {comparison !== undefined && comparison.collection !== '' && (
        <Keys comparison={comparison} view={view} show={show} onWritten={reload} />
      )}
    </>
  )
}

/** Browsers become slow with more suggestions. The field accepts any name. */
const choicesMax = 1000

function TenantChoices ({ names }: { names: readonly string[] }) {
  return useMemo(() => <datalist id='tenants'>{names.slice(0, choicesMax).map((name) => <option key={name} value={name} />)}</datalist>, [names])
}
