import type { AuditPage } from '../../../presentation/responses.ts'
import { get } from '../../api/call.ts'
import { timeText } from '../../parts/text/format.ts'
import { usePages } from '../../api/load.ts'
import { Failure } from '../../parts/notice.tsx'
import { Table } from '../../parts/table.tsx'

/** Changes of tokens, rules, issuers, settings, members and hooks, newest first. */
export function Audit () {
  const { items, isComplete, error, more } = usePages<AuditPage['records'][number], number>(async (before, signal) => {
    const { records, next } = await get<AuditPage>(`audit?limit=100${before === null ? '' : `&before=${before}`}`, signal)
    return { items: records, next }
  }, [])
  return (
    <section>
      <div class='heading'><h2>Audit log</h2></div>
      <Failure error={error} />
      {isComplete && items.length === 0 && <p class='muted'>The audit log is empty.</p>}
      {items.length > 0 && (
        <Table
          label='Records of the audit log' headings={['Time', 'Identity', 'Action', 'Target', 'Details']}
          rows={items.map(({ timestamp, identity, action, target, details }) => [
            <time key='time' dateTime={timestamp}>{timeText(timestamp)}</time>,
            identity ?? <span key='identity' class='muted'>none</span>,
            <span key='action' class={`badge ${/(delete|revoke|remove)$/.test(action) ? 'delete' : action.split('-').at(-1)}`}>{action}</span>,
            target,
            <div key='details' class='wrapped audit-details muted'>{detailsText(details)}</div>,
          ])}
        />
      )}
      {!isComplete && items.length > 0 && <div class='actions'><button onClick={more}>Show older records</button></div>}
    </section>
  )
}

function detailsText (details: Record<string, unknown>): string {
  return Object.entries(details).filter(([, value]) => value !== '')
    .map(([name, value]) => `${name}: ${detailText(value)}`).join(' · ')
}

function detailText (value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? 'none' : value.map(detailText).join(', ')
  return typeof value === 'string' ? value : JSON.stringify(value)
}
