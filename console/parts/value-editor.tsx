import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { compactJson, indentJson } from '../../model/json/json-text.ts'
import { canWrite, useCaller } from '../api/caller.ts'
import { useLoaded } from '../api/load.ts'
import type { Send, Submission } from '../api/submission.ts'
import { fromMarkers, toMarkers } from './text/invisible.ts'
import {
  excerptOf, layoutOf, layoutText, simpleTypeOf, textOf, withLayout, withoutLayout, type Layout,
} from './text/text-value.ts'
import { CheckedText, useViolations, type Check } from './checked-text.tsx'
import { DiffView } from './diff-view.tsx'
import { useLeaveWarning } from './leave-warning.ts'
import { Failure } from './notice.tsx'
import { OldAndNew } from './old-and-new.tsx'
import type { Target } from './restrictions.tsx'
import { SealChoice, type Sealing } from './sealing.tsx'
import { Submit, useSubmit } from './submit.tsx'

interface Props {
  label: string
  /** The value that saving replaces, as compact JSON text. Undefined if there is none. The editor starts with it. */
  json: string | undefined
  /** The value of a key can also be a text, and can be checked, sealed and proposed. */
  ofKey?: { target: Target, sealing: Sealing, check: Check }
  /** Receives compact JSON text. The editor shows a rejection. */
  onSave: (json: string, submission: Submission) => ReturnType<Send>
  onCancel: () => void
  /** More fields, between the differences and the buttons */
  children?: ComponentChildren
}

interface Draft {
  /** Content of the text field, with markers for invisible characters */
  content: string
  /** Null if the content is JSON */
  layout: Layout | null
}

const emptyText = textDraft('')

/**
 * Edits a value without changing its digits, order or line ends, and shows the differences before it saves.
 * Ctrl+Enter does the next step.
 */
export function ValueEditor ({ label, json, ofKey, onSave, onCancel, children }: Props) {
  const caller = useCaller()
  const isSealing = ofKey?.sealing.isOn === true
  const [stored] = useState(() => ofKey?.sealing.wasSealed ? emptyText : draftOf(json ?? '{}'))
  // Most secrets are texts.
  const original = json === undefined && isSealing ? emptyText : stored
  const [draft = original, setDraft] = useState<Draft>()
  const [previewed, setPreviewed] = useState<Draft>()
  const { content, layout } = draft
  const isChanged = content !== original.content
  useLeaveWarning(isChanged)
  const fault = faultOf(draft)
  const typed = fault === null ? jsonOf(draft) : null
  const { violations, isCurrent } = useViolations(typed, ofKey?.check)
  // No page could show that an empty text has replaced a secret.
  const isEmptySecret = isSealing && content === ''
  const isInvalid = fault !== null || isEmptySecret || (isCurrent && violations.length > 0)
  const { onSubmit, isBusy, error, planner } = useSubmit((submission) => onSave(jsonOf(draft), submission))
  const isPreviewed = previewed === draft
  const preview = (event: Event): void => {
    event.preventDefault()
    setPreviewed(draft)
  }
  const editAsText = (): void => {
    if (layout !== null) return
    // Content that is not a JSON string is probably a text that the user has pasted.
    const text = fault === null ? textOf(jsonOf(draft)) : null
    setDraft(textDraft(text ?? (json === undefined && !isChanged ? '' : fromMarkers(content))))
  }
  const editAsJson = (): void => {
    if (layout !== null) setDraft(jsonDraft(jsonOf(draft)))
  }
  return (
    <form class='editor' onSubmit={isPreviewed ? onSubmit : preview} onKeyDown={submitOnControlEnter}>
      {ofKey !== undefined && (
        <div class='tabs' role='group' aria-label='Type of the value'>
          <button type='button' aria-pressed={layout === null} onClick={editAsJson}>JSON</button>
          <button type='button' aria-pressed={layout !== null} onClick={editAsText}>Text</button>
        </div>
      )}
      <CheckedText
        label={label} content={content} isJson={layout === null} fault={fault} violations={violations}
        onInput={(text) => setDraft({ layout, content: text })}
      />
      <p class='hint muted'>
        {layout !== null && `${layoutText(layout)}. `}
        {fromMarkers(content) !== content && 'Each <U+…> is saved as the one character with this code.'}
      </p>
      {!isPreviewed && !isSealing && <ShortChange before={json} after={typed ?? json} />}
      {ofKey !== undefined && <SealChoice sealing={ofKey.sealing} json={typed} />}
      {isPreviewed && isSealing && <SealedDiff sealing={ofKey.sealing} json={jsonOf(draft)} />}
      {isPreviewed && !isSealing && <DiffView before={json} after={jsonOf(draft)} />}
      {children}
      <Failure error={error} />
      {ofKey !== undefined && (
        <Submit
          label='Save' mayWrite={canWrite(caller, ofKey.target.tenant)} targets={[ofKey.target]} planner={planner}
          content={draft} isPrivate={!isPreviewed || !ofKey.check.allows(jsonOf(draft))}
          needsPreview={!isPreviewed} isDisabled={isInvalid || isBusy} onCancel={onCancel}
        />
      )}
      {ofKey === undefined && (
        <div class='actions'>
          <button class='primary' disabled={isInvalid}>{isPreviewed ? 'Save' : 'Preview'}</button>
          <button type='button' onClick={onCancel}>Cancel</button>
        </div>
      )}
    </form>
  )
}

/** The old and the new value while the user types. Longer values wait for the preview. */
function ShortChange ({ before, after }: { before: string | undefined, after: string | undefined }) {
  if (before === undefined || after === undefined || simpleTypeOf(before) === null) return null
  return <OldAndNew label='Value' before={excerptOf(before)} after={excerptOf(after)} />
}

/** The differences as all readers will see them. Saving reports why a value cannot be sealed. */
function SealedDiff ({ sealing, json }: { sealing: Sealing, json: string }) {
  const { value: sealed } = useLoaded(() => sealing.prepare(json), [json])
  return sealed === undefined ? null : <DiffView before={sealing.replaced} after={sealed} />
}

function submitOnControlEnter (event: KeyboardEvent): void {
  if (event.key !== 'Enter' || event.repeat || !(event.ctrlKey || event.metaKey)) return
  event.preventDefault()
  const form = event.currentTarget as HTMLFormElement
  form.querySelector<HTMLElement>('button.primary')!.click()
}

function draftOf (json: string): Draft {
  const text = textOf(json)
  return text === null ? jsonDraft(json) : textDraft(text)
}

function jsonDraft (json: string): Draft {
  return { content: toMarkers(indentJson(json)), layout: null }
}

function textDraft (text: string): Draft {
  const layout = layoutOf(text)
  return { content: toMarkers(withoutLayout(text, layout)), layout }
}

function jsonOf ({ content, layout }: Draft): string {
  return layout === null ? compactJson(fromMarkers(content)) : JSON.stringify(withLayout(fromMarkers(content), layout))
}

function faultOf ({ content, layout }: Draft): string | null {
  try {
    if (layout === null) JSON.parse(fromMarkers(content))
    return null
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`
  }
}
