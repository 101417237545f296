import { Icon } from '../icon.tsx'
import { toMarkers } from '../text/invisible.ts'
import { resultOf, resultText, type Flag, type FlagMember } from './flag.ts'

interface Props {
  name: string
  flag: Flag
  /** Without it, the flag is only shown. */
  onEdit: ((member: FlagMember) => void) | null
}

/** The result of a flag, and its controls. The switch follows the result, because an enabled flag can be off. */
export function FlagControls ({ name, flag, onEdit }: Props) {
  if (onEdit === null) return <span class='flag'><FlagResult flag={flag} /> <FlagNotes flag={flag} /></span>
  const result = resultOf(flag)
  const isSwitch = result === 'true' || result === 'false'
  const verb = flag.isEnabled ? 'Disable' : 'Enable'
  return (
    <span class='flag'>
      <button
        role={isSwitch ? 'switch' : undefined} aria-checked={isSwitch ? result === 'true' : undefined}
        aria-label={toMarkers(`${name} returns ${resultText(flag)}`)} onClick={() => onEdit('defaultVariant')}
      >
        <FlagResult flag={flag} />{!isSwitch && <Icon name='pencil' />}
      </button>
      <FlagNotes flag={flag} />
      <button class='flag-state' aria-label={toMarkers(`${verb} ${name}`)} onClick={() => onEdit('state')}>{verb}</button>
    </span>
  )
}

export function FlagResult ({ flag }: { flag: Flag }) {
  const text = resultText(flag)
  return <span><span class='muted'>Returns</span> {resultOf(flag) === null ? text : <code>{text}</code>}</span>
}

/** Says why programs get no variant, or that some get another one. */
export function FlagNotes ({ flag: { isEnabled, variants, defaultVariant, hasRules } }: { flag: Flag }) {
  return (
    <>
      {!isEnabled && <span class='badge rename'>disabled</span>}
      {defaultVariant !== null && !variants.has(defaultVariant) && <span class='badge delete'>unknown variant</span>}
      {isEnabled && hasRules && <span class='badge'>unless a rule applies</span>}
    </>
  )
}
