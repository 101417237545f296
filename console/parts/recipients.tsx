import type { RecipientList } from '../../presentation/responses.ts'
import { get, url } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import { Failure } from './notice.tsx'
import { Table } from './table.tsx'

/** The public keys for which the values of a tenant are sealed. */
export function Recipients ({ tenant }: { tenant: string }) {
  const { value, error } = useLoaded((signal) => get<RecipientList>(url`tenants/${tenant}/recipients`, signal), [])
  return (
    <section>
      <h2>Recipients of sealed values</h2>
      <Failure error={error} />
      {value?.recipients.length === 0 && (
        <p class='muted'>Sealing needs a recipient. An administrator can add one with <code>changewell recipients create</code>.</p>
      )}
      {value !== undefined && value.recipients.length > 0 && (
        <Table
          label='Recipients' headings={['Name', 'Tenant', 'Key id']}
          rows={value.recipients.map((each) => [each.name, each.tenant, <code key='id'>{each.keyId}</code>])}
        />
      )}
    </section>
  )
}
