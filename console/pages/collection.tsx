import { useState } from 'preact/hooks'
import { get, url } from '../api/call.ts'
import { canPropose, canWrite, useCaller } from '../api/caller.ts'
import { timeText } from '../parts/text/format.ts'
import { toMarkers } from '../parts/text/invisible.ts'
import { readKeys, type StoredKey } from '../api/keys.ts'
import { useLoaded, usePages } from '../api/load.ts'
import { Expiry } from '../parts/expiry.tsx'
import { Export } from '../parts/export.tsx'
import { Import } from '../parts/import.tsx'
import { NameForm } from '../parts/name-form.tsx'
import { Failure } from '../parts/notice.tsx'
import { Revert } from '../parts/revert.tsx'
import { Schemas } from '../parts/schemas.tsx'
import { Sharing } from '../parts/sharing.tsx'
import { Source, sourceOf } from '../parts/source.tsx'
import { Spread } from '../parts/spread.tsx'
import { VirtualList } from '../parts/virtual-list.tsx'
import { link } from '../parts/route.ts'
import type { Collection } from '../../model/api/responses.ts'
import { excerptOf } from '../parts/text/text-value.ts'
import type { Written } from '../api/written.ts'

/** The own and inherited keys of a collection with the start of their values. Loads more at the end of the list. */
export function CollectionPage ({ tenant, collection }: { tenant: string, collection: string }) {
  const caller = useCaller()
  const [dialog, setDialog] = useState<'export' | 'import' | 'revert' | 'schemas' | 'sharing' | null>(null)
  /** Each click on Import starts with an empty form. */
  const [imports, setImports] = useState(0)
  const [prefix, setPrefix] = useState('')
  const [attempt, setAttempt] = useState(0)
  const { items, isComplete, error, more } = usePages<StoredKey, string>(async (after, signal) => {
    const query = { inherit: 'true', prefix, ...after !== null && { after } }
    const { keys, next } = await readKeys({ tenant, collection }, query, { signal })
    return { items: keys.map((key) => ({ ...key, data: excerptOf(key.data) })), next }
  }, [prefix, attempt])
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
  return (
    <>
      <div class='heading'>
        <h1>{collection}</h1>
        {isShared && <span class='badge'>shared</span>}
        {facts !== undefined && <Source tenant={tenant} value={facts} />}
        <a class='button' href={link(['compare', tenant, collection])}>Compare</a>
        {canPropose(caller, tenant) && (
          <NameForm label='New key' onCreate={(name) => { location.hash = link(['data', tenant, collection, name]) }} />
        )}
      </div>
      <div class='toolbar'>
        <a class='button' href={link(['changes'], isOwn ? { tenant, collection } : { tenant })}>Changes</a>
        <button onClick={() => setDialog('schemas')}>Schemas</button>
        {canWrite(caller, tenant) && facts !== undefined && <button onClick={() => setDialog('sharing')}>{isShared ? 'Unshare' : 'Share'}</button>}
        {isOwn && <button onClick={() => setDialog('export')}>Export</button>}
        {isOwn && <button onClick={() => { setDialog('import'); setImports(imports + 1) }}>{canPropose(caller, tenant) ? 'Import' : 'Preview a file'}</button>}
        {canPropose(caller, tenant) && isOwn && <button onClick={() => setDialog('revert')}>Revert</button>}
      </div>
      {dialog === 'export' && <Export tenant={tenant} collection={collection} onClose={close} />}
      {dialog === 'import' && <Import key={imports} tenant={tenant} collection={collection} onDone={finish} onClose={close} />}
      {dialog === 'revert' && <Revert tenant={tenant} collection={collection} onCancel={close} onDone={finish} />}
      {dialog === 'schemas' && <Schemas tenant={tenant} collection={collection} onClose={() => { close(); reload() }} />}
      {dialog === 'sharing' && <Sharing tenant={tenant} collection={collection} isShared={isShared} onCancel={close} onDone={() => { close(); reload() }} />}
      {written !== undefined && dialog === null && (
        <Spread key={written.revision} {...written} onUndone={() => { setWritten(undefined); reload() }} />
      )}
      <input type='search' class='search' aria-label='Search keys by prefix' placeholder='Search keys by prefix' value={prefix} onInput={({ currentTarget }) => setPrefix(currentTarget.value)} />
      <Failure error={error} />
      <div class='panel'>
        {isComplete && items.length === 0 && <p class='empty'>{prefix === '' ? 'This collection has no keys.' : 'No key starts with this text.'}</p>}
        <VirtualList label='Keys' items={items} rowHeight={36} keyOf={({ key }) => key} onEnd={more}>
          {({ key, revision, timestamp, data, ...origin }) => (
            <a class={`row ${sourceOf(tenant, origin)}`} href={link(['data', tenant, collection, key])} title={toMarkers(key)}>
              <span class='name'>{key}</span>
              <code class='excerpt'>{data}</code>
              <Expiry value={origin} />
              <Source tenant={tenant} value={origin} />
              <span class='row-revision wide'>{revision}</span>
              <time class='wide' dateTime={timestamp}>{timeText(timestamp)}</time>
            </a>
          )}
        </VirtualList>
      </div>
    </>
  )
}
