import { Fragment } from 'preact'
import { useMemo } from 'preact/hooks'
import { readEnvelope } from '../../../model/sealed/format.ts'
import { canPropose, useCaller } from '../../api/caller.ts'
import type { Place, StoredKey } from '../../api/keys.ts'
import { Expiry, isTemporary } from '../../parts/expiry.tsx'
import { FlagControls } from '../../parts/flag/flag-controls.tsx'
import { flagOf, type FlagMember } from '../../parts/flag/flag.ts'
import { Icon } from '../../parts/icon.tsx'
import { KeyAuthor } from '../../parts/key-author.tsx'
import { Moment } from '../../parts/moment.tsx'
import { link } from '../../parts/route.ts'
import { Source, sourceOf } from '../../parts/source.tsx'
import { toMarkers } from '../../parts/text/invisible.ts'
import { excerptOf, simpleTypeOf } from '../../parts/text/text-value.ts'

interface Props extends Place {
  value: StoredKey
  onEdit: (member?: FlagMember) => void
}

/** A key with the start of its value, its author and its time. */
export function KeyRow ({ tenant, collection, value, onEdit }: Props) {
  // The page of the key has the choices for an expiry.
  const mayEdit = canPropose(useCaller(), tenant) && !isTemporary(value)
  return (
    <tr class={sourceOf(tenant, value)}>
      <th scope='row'><a href={link(['data', tenant, collection, value.key])}>{value.key}</a></th>
      <td>
        <div class='key-value'>
          <Value value={value} onEdit={mayEdit ? onEdit : null} />
          <Expiry value={value} />
          <Source tenant={tenant} value={value} />
        </div>
      </td>
      <td>
        <Moment time={value.timestamp} /> <KeyAuthor tenant={tenant} collection={collection} value={value} isBrief />
      </td>
    </tr>
  )
}

function Value ({ value: { key, data }, onEdit }: { value: StoredKey, onEdit: Props['onEdit'] | null }) {
  const flag = useMemo(() => flagOf(data), [data])
  const text = useMemo(() => excerptOf(data), [data])
  if (flag !== null) return <FlagControls name={key} flag={flag} onEdit={onEdit} />
  if (readEnvelope(data) !== null) return <span class='sealed'><Icon name='key' />{text}</span>
  const type = simpleTypeOf(data)
  const excerpt = <code class='excerpt'>{text.split(/(?<=,)/).map((part, at) => <Fragment key={at}>{part}<wbr /></Fragment>)}</code>
  if (type === null || onEdit === null) return excerpt
  if (type === 'boolean') {
    return <button role='switch' aria-checked={data === 'true'} aria-label={toMarkers(key)} onClick={() => onEdit()}>{excerpt}</button>
  }
  return <button aria-label={toMarkers(`Edit ${key}: ${text}`)} onClick={() => onEdit()}>{excerpt}<Icon name='pencil' /></button>
}
