import type { IssuerList } from '../../../presentation/responses.ts'
import { get } from '../../api/call.ts'
import { useLoaded } from '../../api/load.ts'
import { Failure } from '../../parts/notice.tsx'
import { Table } from '../../parts/table.tsx'

const refreshSeconds = 10

/** The issuers that rules can name, with their keys on this node. Only administrators can read them. */
export function Issuers () {
  const { value, error } = useLoaded((signal) => get<IssuerList>('issuers', signal), [], refreshSeconds)
  if (value === undefined || value.issuers.length === 0) return <Failure error={error} />
  return (
    <section>
      <div class='heading'><h2>Issuers</h2></div>
      <Failure error={error} />
      <Table
        label='List of issuers' headings={['Name', 'URL', 'Audience', 'Keys on this node', 'Change with']}
        rows={value.issuers.map(({ name, url, audience, setting, status: { keys, failure } }) => [
          <b key='name'>{name}</b>,
          <span key='url' class='wrapped'>{url}</span>,
          <span key='audience' class='wrapped'>{audience}</span>,
          <span key='keys' class='wrapped'>{failure === null ? keys : `${keys} (${failure})`}</span>,
          setting === undefined
            ? <code key='source'>changewell issuers</code>
            : <span key='source' class='wrapped'>The setting <code>{setting}</code> of each node</span>,
        ])}
      />
    </section>
  )
}
