import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { spansOf, type Span } from './text/violations.ts'
import type { Violation } from '../../model/schema-violation.ts'

export interface Check {
  /** False for a value that must stay in the browser */
  allows: (json: string) => boolean
  run: (json: string, signal: AbortSignal) => Promise<Violation[]>
}

const pauseMs = 250

/**
 * Checks a value after each pause in typing. Returns the violations of the last checked value, and whether that is the
 * current one. A failed check reports nothing, because the node checks again when the value is saved.
 *
 * @param draft null if the text is not JSON
 */
export function useViolations (
  draft: string | null, check: Check | undefined
): { violations: Violation[], isCurrent: boolean } {
  const json = draft !== null && check?.allows(draft) ? draft : null
  const [checked, setChecked] = useState({ json: '', violations: [] as Violation[] })
  useLayoutEffect(() => {
    if (json === null || check === undefined) return
    const aborter = new AbortController()
    const timer = setTimeout(async () => {
      const violations = await check.run(json, aborter.signal).catch(() => [])
      if (!aborter.signal.aborted) setChecked({ json, violations })
    }, pauseMs)
    return () => {
      clearTimeout(timer)
      aborter.abort()
    }
  }, [json])
  return { violations: json === null ? [] : checked.violations, isCurrent: checked.json === json }
}

interface Props {
  label: string
  content: string
  /** If it is false, the content is one string. */
  isJson: boolean
  /** The reason why the content is not a value */
  fault: string | null
  violations: Violation[]
  onInput: (content: string) => void
}

const violationsMax = 20

/** A text field that marks the lines with violations. A copy of the text behind the field has the marks. */
export function CheckedText ({ label, content, isJson, fault, violations, onInput }: Props) {
  const [field, copy] = [useRef<HTMLTextAreaElement>(null), useRef<HTMLDivElement>(null)]
  const shown = violations.slice(0, violationsMax)
  const spans = isJson && shown.length > 0 ? spansOf(content, shown.map(({ pointer }) => pointer)) : []
  const scrollCopy = (): void => copy.current?.scrollTo(0, field.current!.scrollTop)
  useLayoutEffect(scrollCopy)
  useLayoutEffect(() => field.current!.focus(), [])
  const select = ({ start, end }: Span): void => {
    field.current!.setSelectionRange(start, end)
    field.current!.focus()
  }
  return (
    <>
      <div class='checked'>
        {spans.length > 0 && <div ref={copy} class='marks' aria-hidden='true'>{marked(content, spans, shown)}</div>}
        <textarea
          ref={field} aria-label={label} aria-invalid={fault !== null || shown.length > 0} aria-describedby='faults'
          spellcheck={false} autocapitalize='off' autocomplete='off' value={content}
          rows={Math.min(Math.max(content.split('\n').length + 1, 4), 30)}
          onInput={({ currentTarget }) => onInput(currentTarget.value)} onScroll={scrollCopy}
        />
      </div>
      <div id='faults' role='status'>
        {fault !== null && <p class='fault'>{fault}</p>}
        {shown.map(({ pointer, message, pattern, from }, at) => (
          <p key={at} class='fault'>
            {spans[at] !== undefined && <button type='button' class='quiet' onClick={() => select(spans[at]!)}>Line {spans[at].line}</button>}{' '}
            <code>{pointer}</code> {message} <span class='muted'>(schema {pattern} of {from})</span>
          </p>
        ))}
        {violations.length > shown.length && <p class='fault'>and {violations.length - shown.length} more</p>}
      </div>
    </>
  )
}

/** Splits the text into blocks, so that each line with a violation is an element. */
function marked (content: string, spans: Span[], violations: Violation[]) {
  const lines = content.split('\n')
  const numbers = [...new Set(spans.map(({ line }) => line))].sort((a, b) => a - b)
  const block = (after: number, before: number) => (
    <div key={-before}>{lines.slice(after, before - 1).map((line) => `${line}\n`).join('')}</div>)
  return [
    ...numbers.flatMap((number, at) => [
      block(numbers[at - 1] ?? 0, number),
      <div key={number} class='invalid'>
        {lines[number - 1]}<span>{violations[spans.findIndex(({ line }) => line === number)]!.message}</span>
      </div>,
    ]),
    block(numbers.at(-1)!, lines.length + 1),
  ]
}
