import { useState } from 'preact/hooks'
import { isTemporary } from '../expiry.tsx'
import { takeFocus } from '../focus.ts'
import { InPlaceForm, type InPlaceEdit } from '../in-place-form.tsx'
import { OldAndNew } from '../old-and-new.tsx'
import { sourceOf } from '../source.tsx'
import { excerptOf } from '../text/text-value.ts'
import { changeFlag, flagOf, oppositeVariantOf, resultText, type Flag, type FlagMember } from './flag.ts'

/** Enables or disables a flag, or chooses its default variant. After a conflict, the choice applies to the new flag. */
export function FlagEditor ({ member, ...edit }: InPlaceEdit & { member: FlagMember }) {
  const { name, tenant, replaced } = edit
  const flag = flagOf(replaced?.data ?? '')
  const [value, setValue] = useState(() => {
    if (member === 'defaultVariant') return flag && (oppositeVariantOf(flag) ?? flag.defaultVariant)
    return flag?.isEnabled ? 'DISABLED' : 'ENABLED'
  })
  const faultOf = (): string | null => {
    if (flag === null || replaced === null) return `${name} is no longer a flag. Cancel this change.`
    if (isTemporary(replaced)) return `${name} is now temporary. To change it, open the key and select Edit.`
    return member === 'state' || value === null || flag.variants.has(value) ? null : 'Choose one of the variants.'
  }
  const json = flag === null ? '' : changeFlag(flag, member, value)
  return (
    <InPlaceForm {...edit} json={json} fault={faultOf()} hasFocus={member === 'state'}>
      {member === 'state' && <p><b>{value === 'ENABLED' ? 'Enable' : 'Disable'}</b> <code>{name}</code> in {tenant}.</p>}
      {flag !== null && member === 'defaultVariant' && <VariantChoice flag={flag} chosen={value} onChange={setValue} />}
      {flag !== null && <Effect member={member} before={flag} after={flagOf(json)!} />}
      {replaced !== null && sourceOf(tenant, replaced) === 'inherited' && <p class='muted'>{tenant} gets its own copy of the whole flag.</p>}
    </InPlaceForm>
  )
}

interface ChoiceProps {
  flag: Flag
  chosen: string | null
  onChange: (name: string | null) => void
}

function VariantChoice ({ flag, chosen, onChange }: ChoiceProps) {
  const names = [...flag.variants.keys(), null]
  const [focused] = useState(names.includes(chosen) ? chosen : names[0])
  return (
    <fieldset class='variants' aria-label='Default variant'>
      {names.map((name) => (
        <label key={JSON.stringify(name)} class='choice'>
          <input type='radio' name='variant' checked={name === chosen} ref={name === focused ? takeFocus : null} onChange={() => onChange(name)} />
          {name === null
            ? 'No default variant'
            : <span><code>{name}</code> <code class='muted'>= {excerptOf(flag.variants.get(name)!)}</code></span>}
        </label>
      ))}
    </fieldset>
  )
}

/** A disabled flag is not the same as the variant `off`, and rules come before the default variant. */
function Effect ({ member, before, after }: { member: FlagMember, before: Flag, after: Flag }) {
  return (
    <div>
      {member === 'defaultVariant' && (
        <OldAndNew label='Default variant' before={before.defaultVariant ?? 'none'} after={after.defaultVariant ?? 'none'} />
      )}
      <OldAndNew label='Returns' before={resultText(before)} after={resultText(after)} />
      {!before.isEnabled && !after.isEnabled && <p class='muted'>The flag stays disabled.</p>}
      {after.isEnabled && after.hasRules && <p class='muted'>The rules of the flag can still choose another variant.</p>}
    </div>
  )
}
