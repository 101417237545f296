import { useState } from 'preact/hooks'
import type { Usage } from '../../model/api/responses.ts'
import { call, get, url } from '../api/call.ts'
import { canWrite, useCaller } from '../api/caller.ts'
import { bytesText, numberText } from '../../model/api/amounts.ts'
import { useLoaded } from '../api/load.ts'
import { Consumers } from '../parts/consumers.tsx'
import { NameForm } from '../parts/name-form.tsx'
import { Failure } from '../parts/notice.tsx'
import { Revert } from '../parts/revert.tsx'
import { Source } from '../parts/source.tsx'
import { Spread } from '../parts/spread.tsx'
import { Table } from '../parts/table.tsx'
import { link } from '../parts/route.ts'
import { readCollections } from '../api/tenants.ts'
import type { Written } from '../api/written.ts'

/** The own and inherited collections of a tenant with their sizes, and its consumers. */
export function TenantPage ({ tenant }: { tenant: string }) {
  const caller = useCaller()
  const [isReverting, setReverting] = useState(false)
  const [written, setWritten] = useState<Written>()
  const { value: collections, error, reload } = useLoaded(async (signal) => {
    const [usage, list] = await Promise.all([get<Usage>(url`usage?limit=1&tenant=${tenant}`, signal), readCollections(tenant, signal)])
    const sizes = new Map(usage.tenants[0]?.collections.map((size) => [size.name, size]))
    return list.map((collection) => ({ collection, size: sizes.get(collection.name) }))
  }, [])
  return (
    <>
      <div class='heading'>
        <h1>{tenant}</h1>
        <a class='button' href={link(['compare', tenant])}>Compare</a>
        <a class='button' href={link(['changes'], { tenant })}>Changes</a>
        {canWrite(caller, tenant) && <button onClick={() => setReverting(true)}>Revert</button>}
        {canWrite(caller, tenant) && (
          <NameForm
            label='New collection' onCreate={async (name) => {
              await call(url`tenants/${tenant}/collections`, { method: 'POST', body: JSON.stringify({ name }) })
              location.hash = link(['data', tenant, name])
            }}
          />
        )}
      </div>
      {isReverting && (
        <Revert
          tenant={tenant} onCancel={() => setReverting(false)}
          onDone={(reverted) => { setWritten(reverted); setReverting(false); reload() }}
        />
      )}
      {written !== undefined && !isReverting && (
        <Spread key={written.revision} {...written} onUndone={() => { setWritten(undefined); reload() }} />
      )}
      <Failure error={error} />
      {collections?.length === 0 && <p class='empty'>This tenant has no collections.</p>}
      {collections !== undefined && collections.length > 0 && (
        <Table
          label='Collections' headings={['Collection', 'Keys', 'Size', 'Changes']}
          rows={collections.map(({ collection, size }) => [
            <span key='name' class='labelled'>
              <a href={link(['data', tenant, collection.name])}>{collection.name}</a>
              {collection.shared === true && <span class='badge'>shared</span>}
              <Source tenant={tenant} value={collection} />
            </span>,
            ...size === undefined ? ['', '', ''] : [numberText(size.keys), bytesText(size.bytes), numberText(size.historyChanges)],
          ])}
        />
      )}
      {collections !== undefined && <Consumers tenant={tenant} />}
    </>
  )
}
