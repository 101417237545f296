import { useState } from 'preact/hooks'
import type { Submitted, Tenant, Usage } from '../../presentation/responses.ts'
import { call, get, url } from '../api/call.ts'
import { roleOf, useCaller } from '../api/caller.ts'
import { bytesText, numberText } from '../../lib/amounts.ts'
import { useLoaded } from '../api/load.ts'
import { Consumers } from '../parts/consumers.tsx'
import { NameForm } from '../parts/name-form.tsx'
import { Failure } from '../parts/notice.tsx'
import { Recipients } from '../parts/recipients.tsx'
import { Revert } from '../parts/revert.tsx'
import { Source } from '../parts/source.tsx'
import { Spread } from '../parts/spread.tsx'
import { openSubmitted } from '../parts/submit.tsx'
import { Table } from '../parts/table.tsx'
import { link } from '../parts/route.ts'
import { submitChanges, type SentChange } from '../api/submission.ts'
import { isBelow, readCollections } from '../api/tenants.ts'
import type { Written } from '../api/written.ts'
import { TenantProtection } from './tenant-protection.tsx'

interface Props {
  tenant: string
  /** The tenants that the caller can read */
  all: readonly Tenant[]
  /** Called after the creation of a ring. */
  onCreated: () => void
}

/** The own and inherited collections of a tenant with their sizes, and its consumers, rings and recipients. */
export function TenantPage ({ tenant, all, onCreated }: Props) {
  const role = roleOf(useCaller(), tenant)
  const [isReverting, setReverting] = useState(false)
  const [written, setWritten] = useState<Written>()
  const { value: collections, error, reload } = useLoaded(async (signal) => {
    const [usage, list] = await Promise.all([get<Usage>(url`usage?limit=1&tenant=${tenant}`, signal), readCollections(tenant, signal)])
    const sizes = new Map(usage.tenants[0]?.collections.map((size) => [size.name, size]))
    return list.map((collection) => ({ collection, size: sizes.get(collection.name) }))
  }, [])
  const action = role === 'write' ? 'Create' : 'Propose'
  const createCollection = async (name: string): Promise<void> => {
    if (role !== 'write') return await propose({ type: 'collection-create', tenant, collection: name })
    await call(url`tenants/${tenant}/collections`, { method: 'POST', body: JSON.stringify({ name }) })
    location.hash = link(['data', tenant, name])
  }
  const createRing = async (segment: string): Promise<void> => {
    if (segment.includes('/')) throw new Error('Enter only the last segment of the name, such as canary.')
    const name = `${tenant}/${segment}`
    if (role !== 'write') return await propose({ type: 'tenant-create', tenant: name, ring: true })
    await call('tenants', { method: 'POST', body: JSON.stringify({ name, ring: true }) })
    onCreated()
  }
  const below = all.filter(({ name, ring }) => ring && isBelow(name, tenant))
  const rings = below.map(({ name }) => name.slice(tenant.length + 1)).filter((name) => !name.includes('/'))
  return (
    <>
      <div class='heading'>
        <h1>{tenant}</h1>
        <a class='button' href={link(['compare', tenant])}>Compare</a>
        <a class='button' href={link(['changes'], { tenant })}>Changes</a>
        {role !== 'read' && <button onClick={() => setReverting(true)}>Revert</button>}
        {role !== 'read' && <NameForm label='New collection' action={action} onCreate={createCollection} />}
      </div>
      {collections !== undefined && <TenantProtection tenant={tenant} />}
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
      {collections !== undefined && (
        <>
          <Consumers tenant={tenant} />
          <section aria-label='Rings'>
            <div class='heading'>
              <h2>Rings</h2>
              {role !== 'read' && <NameForm label='New ring' action={action} onCreate={createRing} />}
            </div>
            <p class='muted'>A ring sees all values of this tenant, and a stage can name it instead of a percentage.</p>
            <div class='actions'>
              {rings.map((ring) => <a key={ring} class='button' href={link(['data', `${tenant}/${ring}`])}>{ring}</a>)}
            </div>
          </section>
          <Recipients tenant={tenant} />
        </>
      )}
    </>
  )
}

async function propose (change: SentChange): Promise<void> {
  openSubmitted(await submitChanges([change], { propose: true }) as Submitted)
}
