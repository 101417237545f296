import { useLayoutEffect, useState } from 'preact/hooks'
import { canWrite, useCaller } from '../../api/caller.ts'
import type { Place, StoredKey } from '../../api/keys.ts'
import { isSubmitted, type DryRun } from '../../api/submission.ts'
import { isConflict, writeKey } from '../../api/write-key.ts'
import type { Written } from '../../api/written.ts'
import { useLeaveWarning } from '../../parts/leave-warning.ts'
import { Failure } from '../../parts/notice.tsx'
import { Reach } from '../../parts/reach.tsx'
import { SealChoice, useSealing } from '../../parts/sealing.tsx'
import { sourceOf } from '../../parts/source.tsx'
import { openSubmitted, Submit, useSubmit } from '../../parts/submit.tsx'
import { fromMarkers, toMarkers } from '../../parts/text/invisible.ts'
import { simpleTypeOf, textOf } from '../../parts/text/text-value.ts'

interface Props extends Place {
  name: string
  /** A simple value at first. After a conflict, it is the new value, or null. */
  replaced: StoredKey | null
  onConflict: () => Promise<void>
  onWritten: (written: Written) => Promise<void>
  onClose: () => void
}

const jsonNumber = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i

/** Edits a short text or a number, or confirms the flip of a boolean. The value keeps its type. */
export function InPlaceEditor ({ tenant, collection, name, replaced, onConflict, onWritten, onClose }: Props) {
  const place = { tenant, collection }
  const mayWrite = canWrite(useCaller(), tenant)
  const sealing = useSealing(place, name, replaced?.data)
  const [original] = useState(() => replaced!.data)
  const type = simpleTypeOf(original)
  const start = type === 'boolean' ? String(original === 'false') : toMarkers(textOf(original) ?? original)
  const [content, setContent] = useState(start)
  const json = type === 'text' ? JSON.stringify(fromMarkers(content)) : content.trim()
  useLeaveWarning(content !== start)
  const [opener] = useState(document.activeElement as HTMLElement | null)
  useLayoutEffect(() => () => opener?.focus({ preventScroll: true }), [])

  const { onSubmit, isBusy, error, planner } = useSubmit(async (submission) => {
    if (type === 'number' && !jsonNumber.test(json)) throw new Error('Enter a number. To change the type of the value, open the key.')
    try {
      const result = await writeKey({ ...place, key: name, replaced, data: await sealing.prepare(json) }, submission)
      if (submission.dryRun) return result as DryRun
      if (isSubmitted(result)) {
        onClose()
        return openSubmitted(result)
      }
      await onWritten({ text: `Saved ${name} in ${tenant}`, tenant, previous: result.revision - 1, revision: result.revision })
    } catch (reason) {
      if (!isConflict(reason)) throw reason
      await onConflict()
      throw new Error(`Another write changed or deleted ${name}, so nothing was saved. Check the list, then confirm again.`)
    }
  })
  const isInherited = replaced !== null && sourceOf(tenant, replaced) === 'inherited'
  return (
    <form class='form' aria-label={toMarkers(`Edit ${name}`)} onSubmit={onSubmit} onKeyDown={({ key }) => { if (key === 'Escape') onClose() }}>
      {type === 'boolean' && <p>Set <code>{name}</code> to <b>{json}</b> in {tenant}.</p>}
      {type !== 'boolean' && (
        <input
          class='value-field' aria-label='Value' value={content} ref={selectText} spellcheck={false} autocapitalize='off' autocomplete='off'
          onInput={({ currentTarget }) => setContent(currentTarget.value)}
        />
      )}
      {isInherited && <p class='muted'>This overrides the value of {replaced.from}.</p>}
      {(type === 'text' || sealing.isOn) && <SealChoice sealing={sealing} json={json} />}
      <Reach {...place} keys={[name]} />
      <Failure error={error} />
      <Submit
        label='Save' mayWrite={mayWrite} targets={[{ ...place, keys: [name] }]} planner={planner} content={json}
        isPrivate={type !== 'boolean'} isDisabled={isBusy} hasFocus={type === 'boolean'} onCancel={onClose}
      />
    </form>
  )
}

function selectText (field: HTMLInputElement | null): void {
  field?.focus()
  field?.select()
}
