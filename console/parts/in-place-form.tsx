import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { canWrite, useCaller } from '../api/caller.ts'
import type { Place, StoredKey } from '../api/keys.ts'
import { isSubmitted, type DryRun } from '../api/submission.ts'
import { isConflict, writeKey } from '../api/write-key.ts'
import type { Written } from '../api/written.ts'
import { Failure } from './notice.tsx'
import { Reach } from './reach.tsx'
import { SealChoice, useSealing } from './sealing.tsx'
import { sourceOf } from './source.tsx'
import { openSubmitted, Submit, useSubmit } from './submit.tsx'
import { toMarkers } from './text/invisible.ts'

export interface InPlaceEdit extends Place {
  name: string
  /** After a conflict, it is the new value, which can have another type, or null. */
  replaced: StoredKey | null
  onConflict: () => Promise<void> | void
  onWritten: (written: Written) => Promise<void> | void
  onClose: () => void
}

interface Props extends InPlaceEdit {
  /** The value to write */
  json: string
  /** The reason why the value cannot be saved, or null */
  fault: string | null
  /** If it is true, the value leaves the browser only after a click. */
  isPrivate?: boolean
  offersSealing?: boolean
  /** If it is true, the first button takes the focus. */
  hasFocus: boolean
  /** The fields */
  children: ComponentChildren
}

/** Saves a small change without the full editor. The focus then returns to the control that has opened it. */
export function InPlaceForm (props: Props) {
  const { tenant, collection, name, replaced, json, fault, onClose } = props
  const place = { tenant, collection }
  const mayWrite = canWrite(useCaller(), tenant)
  const sealing = useSealing(place, name, replaced?.data)
  const [opener] = useState(document.activeElement as HTMLElement | null)
  const form = useRef<HTMLFormElement>(null)
  useLayoutEffect(() => () => {
    // The user may have moved on to another control, which opens the next form.
    const focused = document.activeElement
    if (focused?.contains(form.current) || form.current?.contains(focused)) opener?.focus({ preventScroll: true })
  }, [])

  const { onSubmit, isBusy, error, planner } = useSubmit(async (submission) => {
    if (fault !== null) throw new Error(fault)
    try {
      const result = await writeKey({ ...place, key: name, replaced, data: await sealing.prepare(json) }, submission)
      if (submission.dryRun) return result as DryRun
      if (isSubmitted(result)) {
        onClose()
        return openSubmitted(result)
      }
      await props.onWritten({ text: `Saved ${name} in ${tenant}`, tenant, previous: result.revision - 1, revision: result.revision })
    } catch (reason) {
      if (!isConflict(reason)) throw reason
      await props.onConflict()
      throw new Error(`Another write changed or deleted ${name}, so nothing was saved. Check the new value, then confirm again.`)
    }
  })
  const isInherited = replaced !== null && sourceOf(tenant, replaced) === 'inherited'
  return (
    <form ref={form} class='form' aria-label={toMarkers(`Edit ${name}`)} onSubmit={onSubmit} onKeyDown={({ key }) => { if (key === 'Escape') onClose() }}>
      {props.children}
      {isInherited && <p class='muted'>This overrides the value of {replaced.from}.</p>}
      {(props.offersSealing || sealing.isOn) && <SealChoice sealing={sealing} json={json} />}
      <Reach {...place} keys={[name]} />
      <Failure error={error} />
      <Submit
        label='Save' mayWrite={mayWrite} targets={[{ ...place, keys: [name] }]} planner={planner} content={json}
        isPrivate={props.isPrivate} isDisabled={isBusy} hasFocus={props.hasFocus} onCancel={onClose}
      />
    </form>
  )
}
