import { ExplainedError } from '../../../lib/explained-error.ts'
import { parseEnv } from '../parse/env.ts'
import type { Members } from '../parse/tree.ts'
import { renderVariable } from '../render/env.ts'
import { editLines, type Assignment } from './lines.ts'
import type { Splice } from './splice.ts'

const head = /((?:export[ \t]+)?([^\s=]+)[ \t]*=)/
const quoted = /([ \t]*)('[^']*'|"(?:\\[^]|[^"\\])*"|`[^`]*`)/
const plain = /((?:(?![^\S\n]#)[^\n])*)/

/** Matches a comment, or a variable without the comment after it. The file must be valid. */
const parts = new RegExp(`#[^\\n]*|${head.source}(?:${quoted.source}|${plain.source})`, 'g')

/** Matches `$NAME`, `${NAME}`, `${NAME:-default}` and `$(command)`. */
const references = /\$(?:[A-Za-z_]\w*|\{[A-Za-z_]\w*(?::?[-+?][^{}$`"'\\\n]*)?\}|\([^()]*\))/g

export function edit (text: string, wanted: Members): Splice[] {
  const values = new Map(Object.entries(JSON.parse(parseEnv(text, () => {})) as Record<string, string>))
  const assignments: Assignment[] = []
  let prefix = ''
  for (const { 1: head, 2: name, 3: space, 4: quoted, 5: plain, index } of text.matchAll(parts)) {
    if (head === undefined) continue
    const indent = space?.length ?? (plain!.trim() === '' ? 0 : plain!.length - plain!.trimStart().length)
    const start = index + head.length + indent
    const end = start + (quoted ?? plain!.trim()).length
    assignments.push({ name: name!, value: values.get(name!)!, nameStart: index, start, end })
    prefix = /^export[ \t]+(?![ \t=])/.exec(head)?.[0] ?? ''
  }
  return editLines(text, assignments, wanted, {
    line: (name, json) => prefix + renderVariable(name, json, () => {}),
    value ({ start, end }, json) {
      const [value, quote] = [JSON.parse(json) as string, text[start]!]
      const expanding = withReferences(text.slice(start, end), value)
      if (expanding !== null) return expanding
      const rendered = renderVariable('A', json, () => {}).slice(2, -1)
      if (quote === '"' && !/["`$\\]/.test(value)) return `"${value}"`
      // Only a quoted value can have a comment directly after it.
      return (quote === "'" || text[end] === '#') && rendered === value ? `'${value}'` : rendered
    },
  })
}

/**
 * Returns the text of a value that a shell or Docker Compose must expand like the earlier one, or null for a literal.
 * Only the file can bring a command or a name without braces, because a password can look like them.
 *
 * @param old the earlier text, with its quotes
 * @throws ExplainedError if the value keeps a reference, but the rest of it needs single quotes
 */
function withReferences (old: string, value: string): string | null {
  const known: string[] = /^['`]/.test(old) ? [] : old.replace(/\\[^]|\$\$/g, '').match(references) ?? []
  if (known.length === 0) return null
  const rest = value.replace(references, (each) => each.startsWith('${') || known.includes(each) ? '' : each)
  if (rest === value) return null
  if (/["`$\\\0\r\p{Surrogate}]/u.test(rest)) {
    if (known.some((each) => value.includes(each))) throw new ExplainedError('the value needs both kinds of quotes')
    return null
  }
  return !old.startsWith('"') && /^[\w./:@%+,-]*$/.test(rest) && !/\s/.test(value) ? value : `"${value}"`
}

export function commentsOf (text: string): string[] {
  return [...text.matchAll(parts)].map(([part]) => part).filter((part) => part.startsWith('#'))
}
