import { useState } from 'preact/hooks'
import { InPlaceForm, type InPlaceEdit } from '../../parts/in-place-form.tsx'
import { useLeaveWarning } from '../../parts/leave-warning.ts'
import { OldAndNew } from '../../parts/old-and-new.tsx'
import { fromMarkers, toMarkers } from '../../parts/text/invisible.ts'
import { excerptOf, simpleTypeOf, textOf } from '../../parts/text/text-value.ts'

const jsonNumber = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i

/** Edits a short text or a number, or confirms the flip of a boolean. The value keeps its type. */
export function InPlaceEditor (edit: InPlaceEdit) {
  const [original] = useState(() => edit.replaced!.data)
  const type = simpleTypeOf(original)
  const start = type === 'boolean' ? String(original === 'false') : toMarkers(textOf(original) ?? original)
  const [content, setContent] = useState(start)
  const json = type === 'text' ? JSON.stringify(fromMarkers(content)) : content.trim()
  useLeaveWarning(content !== start)
  const fault = type === 'number' && !jsonNumber.test(json) ? 'Enter a number. To change the type of the value, open the key.' : null
  const before = edit.replaced === null ? 'not set' : excerptOf(edit.replaced.data)
  return (
    <InPlaceForm {...edit} json={json} fault={fault} isPrivate={type !== 'boolean'} offersSealing={type === 'text'} hasFocus={type === 'boolean'}>
      {type === 'boolean' && <p>Set <code>{edit.name}</code> to <b>{json}</b> in {edit.tenant}.</p>}
      {type !== 'boolean' && (
        <input
          class='value-field' aria-label='Value' value={content} ref={selectText} spellcheck={false} autocapitalize='off' autocomplete='off'
          onInput={({ currentTarget }) => setContent(currentTarget.value)}
        />
      )}
      <OldAndNew label='Value' before={before} after={fault === null ? excerptOf(json) : before} />
    </InPlaceForm>
  )
}

function selectText (field: HTMLInputElement | null): void {
  field?.focus()
  field?.select()
}
