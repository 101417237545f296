import { useState } from 'preact/hooks'
import type { Submitted, Tenant, Usage } from '../../presentation/responses.ts'
import { call, get, url } from '../api/call.ts'
import { roleOf, useCaller } from '../api/caller.ts'
import { bytesText, numberText } from '../../lib/amounts.ts'
import { useLoaded } from '../api/load.ts'
import { Consumers } from '../parts/consumers.tsx'
import { Dropdown } from '../parts/dropdown.tsx'
import { FormDialog } from '../parts/form-dialog.tsx'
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
import { ProtectionActions, TenantProtection, type ProtectionTask } from './tenant-protection.tsx'

interface Props {
  tenant: string
  /** The tenants that the caller can read */
  all: readonly Tenant[]
  /** Called after the creation of a ring. */
  onCreated: () => void
}

const ringText = 'A ring sees all values of this tenant, and a stage can name it instead of a percentage.'

/** The own and inherited collections of a tenant with their sizes, and its consumers, rings and recipients. */
export function TenantPage ({ tenant, all, onCreated }: Props) {
  const role = roleOf(useCaller(), tenant)
  const [isReverting, setReverting] = useState(false)
  const [isAddingRing, setAddingRing] = useState(false)
  const [protectionTask, setProtectionTask] = useState<ProtectionTask>()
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
  const createRing = async (form: FormData): Promise<void> => {
    const segment = String(form.get('name'))
    if (segment.includes('/')) throw new Error('Enter only the last segment of the name, such as canary.')
    const name = `${tenant}/${segment}`
    if (role !== 'write') return await propose({ type: 'tenant-create', tenant: name, ring: true })
    await call('tenants', { method: 'POST', body: JSON.stringify({ name, ring: true }) })
    setAddingRing(false)
    onCreated()
  }
  const below = all.filter(({ name, ring }) => ring && isBelow(name, tenant))
  const rings = below.map(({ name }) => name.slice(tenant.length + 1)).filter((name) => !name.includes('/'))
  return (
    <>
      <div class='heading'>
        <h1>{tenant}</h1>
        {role !== 'read' && <NameForm label='New collection' action={action} isPrimary onCreate={createCollection} />}
        <Dropdown label='Actions'>
          <a href={link(['compare', tenant])}>Compare</a>
          <a href={link(['changes'], { tenant })}>Changes</a>
          {collections !== undefined && <ProtectionActions tenant={tenant} onChoose={setProtectionTask} />}
          {role !== 'read' && (
            <>
              <hr />
              <button onClick={() => setReverting(true)}>Revert</button>
              <button onClick={() => setAddingRing(true)}>New ring</button>
            </>
          )}
        </Dropdown>
      </div>
      {collections !== undefined && (
        <TenantProtection tenant={tenant} task={protectionTask} onClose={() => setProtectionTask(undefined)} />
      )}
      {isAddingRing && (
        <FormDialog title='New ring' action={action} onSubmit={createRing} onClose={() => setAddingRing(false)}>
          <p>{ringText}</p>
          <label>Name<input name='name' required autoFocus spellcheck={false} autocapitalize='off' autocomplete='off' /></label>
        </FormDialog>
      )}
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
          {rings.length > 0 && <Rings tenant={tenant} names={rings} />}
          <Recipients tenant={tenant} />
        </>
      )}
    </>
  )
}

function Rings ({ tenant, names }: { tenant: string, names: string[] }) {
  return (
    <section aria-label='Rings'>
      <h2>Rings</h2>
      <p class='muted'>{ringText}</p>
      <p class='labelled'>{names.map((name) => <a key={name} href={link(['data', `${tenant}/${name}`])}>{name}</a>)}</p>
    </section>
  )
}

async function propose (change: SentChange): Promise<void> {
  openSubmitted(await submitChanges([change], { propose: true }) as Submitted)
}
