import { Icon } from '../icon.tsx'
import { toMarkers } from '../text/invisible.ts'
import type { Flag, FlagMember } from './flag.ts'

interface Props {
  name: string
  flag: Flag
  /** Without it, the flag is only shown. */
  onEdit: ((member: FlagMember) => void) | null
}

/** The state and the default variant of a flag, in one line. */
export function FlagControls ({ name, flag: { isEnabled, variants, defaultVariant, hasRules }, onEdit }: Props) {
  const state = isEnabled ? 'Enabled' : 'Disabled'
  const variant = defaultVariant ?? 'none'
  const choice = <><span class='muted'>Default variant</span> {defaultVariant === null ? variant : <code class='excerpt'>{variant}</code>}</>
  return (
    <span class='flag'>
      {onEdit === null && <><span>{state}</span> <span>{choice}</span></>}
      {onEdit !== null && (
        <>
          <button role='switch' aria-checked={isEnabled} aria-label={toMarkers(name)} onClick={() => onEdit('state')}>{state}</button>
          <button aria-label={toMarkers(`${name}: Default variant ${variant}`)} onClick={() => onEdit('defaultVariant')}>
            {choice}<Icon name='pencil' />
          </button>
        </>
      )}
      {defaultVariant !== null && !variants.has(defaultVariant) && <span class='badge delete'>unknown variant</span>}
      {hasRules && <span class='badge'>has rules</span>}
    </span>
  )
}
