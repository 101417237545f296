import { useState } from 'preact/hooks'
import { isTemporary } from '../expiry.tsx'
import { takeFocus } from '../focus.ts'
import { InPlaceForm, type InPlaceEdit } from '../in-place-form.tsx'
import { sourceOf } from '../source.tsx'
import { excerptOf } from '../text/text-value.ts'
import { changeFlag, flagOf, type Flag, type FlagMember } from './flag.ts'

/** Switches a flag, or chooses its default variant. After a conflict, the choice applies to the new flag. */
export function FlagEditor ({ member, ...edit }: InPlaceEdit & { member: FlagMember }) {
  const { name, tenant, replaced } = edit
  const flag = flagOf(replaced?.data ?? '')
  const [value, setValue] = useState(() => {
    if (member === 'defaultVariant') return flag?.defaultVariant ?? null
    return flag?.isEnabled ? 'DISABLED' : 'ENABLED'
  })
  const faultOf = (): string | null => {
    if (flag === null || replaced === null) return `${name} is no longer a flag. Cancel this change.`
    if (isTemporary(replaced)) return `${name} is now temporary. To change it, open the key and select Edit.`
    return member === 'state' || value === null || flag.variants.has(value) ? null : 'Choose one of the variants.'
  }
  return (
    <InPlaceForm {...edit} json={flag === null ? '' : changeFlag(flag, member, value)} fault={faultOf()} hasFocus={member === 'state'}>
      {flag !== null && member === 'state' && (
        <p>
          <b>{value === 'ENABLED' ? 'Enable' : 'Disable'}</b> <code>{name}</code> in {tenant}.{' '}
          {effectOf({ ...flag, isEnabled: value === 'ENABLED' })}
        </p>
      )}
      {flag !== null && member === 'defaultVariant' && (
        <>
          <VariantChoice flag={flag} chosen={value} onChange={setValue} />
          <p>{!flag.isEnabled && 'The flag stays disabled. '}{effectOf({ ...flag, defaultVariant: value })}</p>
        </>
      )}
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
function effectOf ({ isEnabled, defaultVariant, hasRules }: Flag): string {
  if (!isEnabled) return 'Programs then use the default in their code.'
  const result = defaultVariant === null ? 'use the default in their code' : `get the variant "${defaultVariant}"`
  return `Programs then ${result}${hasRules ? ', unless a rule of the flag chooses a variant' : ''}.`
}
