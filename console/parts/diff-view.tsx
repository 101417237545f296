import { structuredPatch } from 'diff'
import { useMemo } from 'preact/hooks'
import { indentJson } from '../../model/json/json-text.ts'
import { readEnvelope, shownValue } from '../../model/sealed/format.ts'
import { hideUnsealed } from '../../presentation/hide-unsealed.ts'
import { splitLines } from './text/split-lines.ts'
import { layoutOf, textOf, withoutLayout } from './text/text-value.ts'

const kinds: Record<string, string> = { '+': 'added', '-': 'removed', ' ': 'same', '\\': 'muted' }

interface Props {
  /** JSON text, or undefined if there is no value */
  before: string | undefined
  after: string | undefined
}

/** Shows the lines that differ between two values. A sealed value is one line, and hides the other value. */
export function DiffView ({ before, after }: Props) {
  const hunks = useMemo(() => hunksOf(...hideUnsealed(before, after)).map(splitLines), [before, after])
  if (hunks.length === 0) return <p class='empty'>The values are equal.</p>
  return (
    <pre class='diff' tabIndex={0} aria-label='Differences'>
      {hunks.map((lines, hunk) => (
        <div class='hunk' key={hunk}>
          {lines.map(({ sign, start, changed, end }, at) => (
            <div key={at} class={kinds[sign]}><span class='sign'>{sign}</span>{start}{changed && <b>{changed}</b>}{end}</div>
          ))}
        </div>
      ))}
    </pre>
  )
}

/** Returns groups of lines as in a unified diff. */
function hunksOf (before: string | undefined, after: string | undefined): string[][] {
  const render = rendererOf([before, after].filter((json) => json !== undefined))
  const [old, next] = [before, after].map((json) => {
    if (json === undefined) return ''
    return readEnvelope(json) === null ? render(json) : `${shownValue(json)}\n`
  }) as [string, string]
  // Two ciphertexts for the same recipients can hide different values.
  if (old === next && before !== after && readEnvelope(after ?? '') !== null) {
    return [[`-${old.trimEnd()}`, `+${next.trimEnd()} (sealed again, possibly with another value)`]]
  }
  const patch = structuredPatch('', '', old, next, '', '', { context: 3, timeout: 1000 })
  if (patch !== undefined) return patch.hunks.map(({ lines }) => lines)
  // The comparison took too long, so all lines count as changed.
  const linesOf = (text: string, sign: string): string[] => text.replace(/\n$/, '').split('\n').map((line) => sign + line)
  return [[...linesOf(old, '-'), ...linesOf(next, '+')]]
}

/** Compares values as texts if all are texts and one has several lines. Otherwise, quotation marks show the type. */
function rendererOf (values: string[]): (json: string) => string {
  const texts = values.map(textOf)
  if (!texts.every((text) => text !== null) || !texts.some((text) => /[\r\n]/.test(text))) return (json) => `${indentJson(json)}\n`
  const layout = layoutOf(...texts)
  return (json) => withoutLayout(textOf(json)!, layout)
}
