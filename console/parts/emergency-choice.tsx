import { guardLimits } from '../../model/protection.ts'
import { takeFocus } from './focus.ts'

/** Offers a write that passes protections and freezes. A form reads its reason from the field `emergency`. */
export function EmergencyChoice ({ isOn, onChange }: { isOn: boolean, onChange: (isOn: boolean) => void }) {
  return (
    <div class='emergency-choice'>
      <label class='choice'>
        <input type='checkbox' checked={isOn} onChange={({ currentTarget }) => onChange(currentTarget.checked)} />
        Emergency write
      </label>
      {isOn && (
        <label>
          Reason for the emergency
          <input name='emergency' required maxLength={guardLimits.reasonCharacters} autocomplete='off' ref={takeFocus} />
          <small>The write takes effect at once, and aborts overlapping rollouts. All readers see the reason.</small>
        </label>
      )}
    </div>
  )
}
