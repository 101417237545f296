import { useState } from 'preact/hooks'
import { get, url } from '../api/call.ts'
import { canPropose, canWrite, useCaller } from '../api/caller.ts'
import { useLoaded } from '../api/load.ts'
import { Dropdown } from '../parts/dropdown.tsx'
import { Export } from '../parts/export.tsx'
import { Import } from '../parts/import.tsx'
import { lazy } from '../parts/lazy.tsx'
import { NameForm } from '../parts/name-form.tsx'
import { Source } from '../parts/source.tsx'
import { link, mayLeavePage } from '../parts/route.ts'
import type { Collection } from '../../presentation/responses.ts'
import type { Written } from '../api/written.ts'
import { KeyTable } from './collection/key-table.tsx'

const Revert = lazy(async () => (await import('../parts/revert.tsx')).Revert)
const Schemas = lazy(async () => (await import('../parts/schemas.tsx')).Schemas)
const Sharing = lazy(async () => (await import('../parts/sharing.tsx')).Sharing)
const Spread = lazy(async () => (await import('../parts/spread.tsx')).Spread)

/** The keys of a collection, and the actions that concern all of them. */
export function CollectionPage ({ tenant, collection }: { tenant: string, collection: string }) {
  const caller = useCaller()
  const [dialog, setDialog] = useState<'export' | 'import' | 'revert' | 'schemas' | 'sharing' | null>(null)
  /** Each click on Import starts with an empty form. */
  const [imports, setImports] = useState(0)
  const [prefix, setPrefix] = useState('')
  const [attempt, setAttempt] = useState(0)
  const { value: facts } = useLoaded((signal) => (
    get<Collection>(url`tenants/${tenant}/collections/${collection}?inherit=true`, signal)), [attempt])
  const [written, setWritten] = useState<Written>()
  const isShared = facts?.shared === true
  /** Export, import and revert concern only the tenant's own keys. */
  const isOwn = facts?.from === undefined
  const close = (): void => setDialog(null)
  const reload = (): void => setAttempt((count) => count + 1)
  const finish = (result: Written): void => {
    setWritten(result)
    close()
    reload()
  }
  const search = (field: HTMLInputElement): void => {
    if (mayLeavePage()) setPrefix(field.value)
    else field.value = prefix
  }
  const mayChange = canPropose(caller, tenant)
  const openImport = (): void => {
    setDialog('import')
    setImports(imports + 1)
  }
  return (
    <>
      <div class='heading'>
        <h1>{collection}</h1>
        {isShared && <span class='badge'>shared</span>}
        {facts !== undefined && <Source tenant={tenant} value={facts} />}
        {mayChange && (
          <NameForm label='New key' isPrimary onCreate={(name) => { location.hash = link(['data', tenant, collection, name]) }} />
        )}
        <Dropdown label='Actions'>
          <a href={link(['compare', tenant, collection])}>Compare</a>
          <a href={link(['changes'], isOwn ? { tenant, collection } : { tenant })}>Changes</a>
          <hr />
          {isOwn && <button onClick={openImport}>{mayChange ? 'Import' : 'Preview a file'}</button>}
          {isOwn && <button onClick={() => setDialog('export')}>Export</button>}
          {mayChange && isOwn && <button onClick={() => setDialog('revert')}>Revert</button>}
          <button onClick={() => setDialog('schemas')}>Schemas</button>
          {canWrite(caller, tenant) && facts !== undefined && (
            <button onClick={() => setDialog('sharing')}>{isShared ? 'Unshare' : 'Share'}</button>
          )}
        </Dropdown>
      </div>
      {dialog === 'export' && <Export tenant={tenant} collection={collection} onClose={close} />}
      {dialog === 'import' && <Import key={imports} tenant={tenant} collection={collection} onDone={finish} onClose={close} />}
      {dialog === 'revert' && <Revert tenant={tenant} collection={collection} onCancel={close} onDone={finish} />}
      {dialog === 'schemas' && <Schemas tenant={tenant} collection={collection} onClose={() => { close(); reload() }} />}
      {dialog === 'sharing' && <Sharing tenant={tenant} collection={collection} isShared={isShared} onCancel={close} onDone={() => { close(); reload() }} />}
      {written !== undefined && dialog === null && (
        <Spread key={written.revision} {...written} onUndone={() => { setWritten(undefined); reload() }} />
      )}
      <input
        type='search' class='search' aria-label='Search keys by prefix' placeholder='Search keys by prefix'
        value={prefix} onInput={({ currentTarget }) => search(currentTarget)}
      />
      <KeyTable
        key={`${attempt} ${prefix}`} tenant={tenant} collection={collection} prefix={prefix}
        onImport={mayChange && isOwn && dialog === null ? openImport : null}
      />
    </>
  )
}
