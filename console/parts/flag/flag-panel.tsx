import { useState } from 'preact/hooks'
import { canPropose, useCaller } from '../../api/caller.ts'
import type { Place, StoredKey } from '../../api/keys.ts'
import type { Written } from '../../api/written.ts'
import { isTemporary } from '../expiry.tsx'
import { FlagControls } from './flag-controls.tsx'
import { FlagEditor } from './flag-editor.tsx'
import { flagOf, type FlagMember } from './flag.ts'

interface Props extends Place {
  name: string
  value: StoredKey | null
  reload: () => void
  onWritten: (written: Written) => void
}

/** The description and the controls of a flag, above its JSON. It shows nothing for other values. */
export function FlagPanel ({ value, reload, onWritten, ...key }: Props) {
  // Only the full editor has the choices for an expiry.
  const mayEdit = canPropose(useCaller(), key.tenant) && value !== null && !isTemporary(value)
  const [member, setMember] = useState<FlagMember>()
  const flag = flagOf(value?.data ?? '')
  if (flag === null && member === undefined) return null
  const close = (): void => setMember(undefined)
  return (
    <section class='panel flag-panel' aria-label='Feature flag'>
      {flag?.description && <p>{flag.description}</p>}
      {flag !== null && <div class='key-value'><FlagControls name={key.name} flag={flag} onEdit={mayEdit ? setMember : null} /></div>}
      {member !== undefined && (
        <FlagEditor
          key={member} {...key} member={member} replaced={value} onConflict={reload} onClose={close}
          onWritten={(written) => { close(); onWritten(written); reload() }}
        />
      )}
    </section>
  )
}
