import { Details } from '../../parts/details.tsx'
import { DiffView } from '../../parts/diff-view.tsx'
import { KeyValue } from '../../parts/key-value.tsx'
import { sourceOf } from '../../parts/source.tsx'
import { link } from '../../parts/route.ts'
import type { Written } from '../../api/written.ts'
import type { Comparison } from './comparison.ts'

interface Props {
  comparison: Comparison
  tenant: string
  name: string
  onWritten: (written: Written) => void
  /** Null if the caller cannot promote from this tenant */
  onPromote: (() => void) | null
}

/** The whole value of a cell, and its differences from the other columns. */
export function CellDetails ({ comparison: { collection, columns, rows }, tenant, name, onWritten, onPromote }: Props) {
  const cells = rows.find(({ key }) => key === name)?.cells ?? []
  const own = columns.findIndex((column) => column.tenant === tenant)
  return (
    <>
      <p class='path muted'>{tenant} › {collection}</p>
      <KeyValue
        tenant={tenant} collection={collection} name={name} title={<h2>{name}</h2>} onWritten={onWritten}
        actions={(value) => (
          <>
            {value !== null && sourceOf(tenant, value) !== 'inherited' && onPromote !== null && <button onClick={onPromote}>Promote</button>}
            <a href={link(['data', tenant, collection, name])}>History</a>
          </>
        )}
      >
        {(value) => (
          <div class='others'>
            {cells.map(({ value: other }, at) => at !== own && other !== undefined && other.data !== value?.data && (
              <Details key={columns[at]!.tenant} isOpen={at === own - 1} summary={`Differences from ${columns[at]!.tenant}`}>
                <DiffView before={other.data} after={value?.data} />
              </Details>
            ))}
          </div>
        )}
      </KeyValue>
    </>
  )
}
