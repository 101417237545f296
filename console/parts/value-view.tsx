import { indentJson, stringOr } from '../../model/json/json-text.ts'
import { readEnvelope } from '../../model/sealed/format.ts'
import { layoutOf, layoutText, textOf, withoutLayout } from './text/text-value.ts'

/** Colors would make the page slow for longer texts. */
const coloredLengthMax = 200_000

/** The group makes `split` return the tokens too. */
const tokens = new RegExp(`(${stringOr(/[\w.+-]+/).source})`)

/** Shows a string as text, a sealed value by its recipients, and other values as JSON with line breaks and colors. */
export function ValueView ({ json }: { json: string }) {
  const envelope = readEnvelope(json)
  if (envelope !== null) return <SealedView names={envelope.names} />
  const text = textOf(json)
  return text === null ? <JsonView text={indentJson(json)} /> : <TextView text={text} />
}

function SealedView ({ names }: { names: string[] }) {
  return (
    <>
      <pre class='json' tabIndex={0} aria-label='Value'><span class='badge'>sealed</span> for {names.join(', ')}</pre>
      <p class='hint muted'>Only the private key of a recipient opens this value.</p>
    </>
  )
}

function TextView ({ text }: { text: string }) {
  const layout = layoutOf(text)
  return (
    <>
      <pre class='json' tabIndex={0} aria-label='Value'>{withoutLayout(text, layout)}</pre>
      <p class='hint muted'>{text === '' ? 'Empty text' : layoutText(layout)}</p>
    </>
  )
}

function JsonView ({ text }: { text: string }) {
  return <pre class='json' tabIndex={0} aria-label='Value'>{text.length > coloredLengthMax ? text : colored(text)}</pre>
}

function colored (text: string) {
  const parts = text.split(tokens)
  return parts.map((part, at) => {
    if (at % 2 === 0) return part
    const kind = part.startsWith('"') ? 'string' : 'number'
    const isName = parts[at + 1]!.startsWith(':')
    return <span key={at} class={`json-${isName ? 'name' : kind}`}>{part}</span>
  })
}
