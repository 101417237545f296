import { useState } from 'preact/hooks'
import type { Lease, LeasePage } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { call, get, url } from '../api/call.ts'
import { placeOf } from '../api/change.ts'
import { ageText } from '../parts/text/format.ts'
import { countText, numberText } from '../../lib/amounts.ts'
import { useLoaded } from '../api/load.ts'
import { Failure } from '../parts/notice.tsx'
import { Table } from '../parts/table.tsx'
import { link } from '../parts/route.ts'

const updateSeconds = 2

/** The leases of the caller, or all leases for an administrator. Locks and elections appear here with their keys. */
export function LeasesPage ({ after }: { after: string | null }) {
  const { value, error, reload } = useLoaded((signal) => (
    get<LeasePage>(after === null ? 'leases' : url`leases?after=${after}`, signal)), [after], updateSeconds)
  const [failure, setFailure] = useState<Error>()
  const revoke = async ({ id, keyCount }: Lease): Promise<void> => {
    if (!confirm(`Revoke the lease ${id}, and delete its ${countText(keyCount, 'key')}? If it holds a lock, another program can get the lock while the holder still runs.`)) return
    await call(url`leases/${id}`, { method: 'DELETE' })
    setFailure(undefined)
    reload()
  }
  return (
    <>
      <h1>Leases</h1>
      <Failure error={failure ?? error} />
      {value?.leases.length === 0 && <p class='muted'>There are no leases. Programs use them for locks, elections and presence.</p>}
      {value !== undefined && value.leases.length > 0 && (
        <Table
          label='Leases' headings={['Lease', 'Holder', 'Time left', 'Keys', 'Actions']}
          rows={value.leases.map((lease) => [
            <div key='id'><code>{lease.id}</code><div class='wrapped muted'>{lease.description}</div></div>,
            authorText(lease.holder, lease) ?? <span key='holder' class='muted'>anonymous</span>,
            `${ageText(lease.secondsLeft)} of ${ageText(lease.ttlSeconds)}`,
            <Keys key='keys' {...lease} />,
            <button key='revoke' class='quiet danger' aria-label={`Revoke ${lease.id}`} onClick={() => { revoke(lease).catch(setFailure) }}>Revoke</button>,
          ])}
        />
      )}
      {typeof value?.next === 'string' && <div class='actions'><a class='button' href={link(['leases'], { after: value.next })}>Next page</a></div>}
    </>
  )
}

function Keys ({ keys, keyCount }: Pick<Lease, 'keys' | 'keyCount'>) {
  return (
    <>
      {keys.map((place) => (
        <div key={placeOf(place)}><a href={link(['data', place.tenant, place.collection, place.key])}>{placeOf(place)}</a></div>
      ))}
      {keyCount > keys.length && <div class='muted'>{numberText(keyCount - keys.length)} more</div>}
    </>
  )
}
