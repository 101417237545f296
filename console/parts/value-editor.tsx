import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { compactJson, indentJson } from '../../model/json/json-text.ts'
import { fromMarkers, toMarkers } from './text/invisible.ts'
import { holdPage } from './route.ts'
import { layoutOf, layoutText, textOf, withLayout, withoutLayout, type Layout } from './text/text-value.ts'
import { CheckedText, useViolations, type Check } from './checked-text.tsx'
import { DiffView } from './diff-view.tsx'

interface Props {
  label: string
  /** The value that saving replaces, as compact JSON text. Undefined if there is none. The editor starts with it. */
  json: string | undefined
  /** Offers the choice between JSON and text. */
  allowsText?: boolean
  /** Finds violations of schemas while the user types. */
  check?: Check
  /** Receives compact JSON text. */
  onSave: (json: string) => void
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

/**
 * Edits a value without changing its digits, order or line ends, and shows the differences before it saves.
 * Ctrl+Enter does the next step.
 */
export function ValueEditor ({ label, json, allowsText = false, check, onSave, onCancel, children }: Props) {
  const [original] = useState(() => draftOf(json ?? '{}'))
  const [draft, setDraft] = useState(original)
  const [previewed, setPreviewed] = useState<Draft>()
  const { content, layout } = draft
  const isChanged = content !== original.content
  useLayoutEffect(() => isChanged ? warnBeforeLeaving() : undefined, [isChanged])
  const fault = faultOf(draft)
  const { violations, isCurrent } = useViolations(fault === null ? jsonOf(draft) : null, check)
  const isInvalid = fault !== null || (isCurrent && violations.length > 0)
  const submit = (event: Event): void => {
    event.preventDefault()
    if (isInvalid) return
    if (previewed === draft) onSave(jsonOf(draft))
    else setPreviewed(draft)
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
    <form
      class='editor' onSubmit={submit}
      onKeyDown={(event) => { if (event.key === 'Enter' && !event.repeat && (event.ctrlKey || event.metaKey)) submit(event) }}
    >
      {allowsText && (
        <div class='tabs' role='group' aria-label='Type of the value'>
          <button type='button' aria-pressed={layout === null} onClick={editAsJson}>JSON</button>
          <button type='button' aria-pressed={layout !== null} onClick={editAsText}>Text</button>
        </div>
      )}
      <CheckedText
        label={label} content={content} isJson={layout === null} fault={fault} violations={violations}
        onInput={(typed) => setDraft({ layout, content: typed })}
      />
      <p class='hint muted'>
        {layout !== null && `${layoutText(layout)}. `}
        {fromMarkers(content) !== content && 'Each <U+…> is saved as the one character with this code.'}
      </p>
      {previewed === draft && <DiffView before={json} after={jsonOf(draft)} />}
      {children}
      <div class='actions'>
        <button class='primary' disabled={isInvalid}>{previewed === draft ? 'Save' : 'Preview'}</button>
        <button type='button' onClick={onCancel}>Cancel</button>
      </div>
    </form>
  )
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

/** Asks the user before a link, the Back button or a reload discards the text. Returns a function that ends this. */
function warnBeforeLeaving (): () => void {
  const release = holdPage(() => confirm('Discard your changes?'))
  const onUnload = (event: Event): void => event.preventDefault()
  addEventListener('beforeunload', onUnload)
  return () => {
    release()
    removeEventListener('beforeunload', onUnload)
  }
}
