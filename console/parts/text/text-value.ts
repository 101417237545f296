/** A value that is a JSON string is a text, such as the content of `nginx.conf`. */
import { shownValue } from '../../../model/sealed/format.ts'

/** Returns the text of a value, or null if the value is not a string. */
export function textOf (json: string): string | null {
  return json.startsWith('"') ? JSON.parse(json) as string : null
}

/** Properties of a text that a browser does not show, or that its text fields do not keep. */
export interface Layout {
  /** The byte order mark at the start, or an empty string */
  mark: string
  /** The end of all lines. It is LF for mixed line ends, so that each CR is a visible part of its line. */
  lineEnd: '\n' | '\r\n' | '\r'
}

/** Returns the layout that the texts have in common. */
export function layoutOf (...texts: string[]): Layout {
  const mark = texts.every((text) => text.startsWith('\ufeff')) ? '\ufeff' : ''
  const all = texts.join(' ')
  if (!all.includes('\n')) return { mark, lineEnd: all.includes('\r') ? '\r' : '\n' }
  return { mark, lineEnd: /(?<!\r)\n/.test(all) ? '\n' : '\r\n' }
}

/** Removes the byte order mark, and changes the line ends to LF. `withLayout` reverses this exactly. */
export function withoutLayout (text: string, { mark, lineEnd }: Layout): string {
  return text.slice(mark.length).replaceAll(lineEnd, '\n')
}

export function withLayout (text: string, { mark, lineEnd }: Layout): string {
  return mark + text.replaceAll('\n', lineEnd)
}

/** Describes a layout, such as `Text with CRLF line ends`. */
export function layoutText ({ mark, lineEnd }: Layout): string {
  const facts = [{ '\n': '', '\r\n': 'CRLF line ends', '\r': 'CR line ends' }[lineEnd], mark && 'a byte order mark']
  return ['Text', facts.filter((fact) => fact !== '').join(' and ')].filter((part) => part !== '').join(' with ')
}

/** Returns a value as one line. A text with one line keeps its quotation marks, to tell `"3"` from `3`. */
export function oneLineOf (json: string): string {
  const text = textOf(json)
  if (text === null) return shownValue(json)
  return /[\r\n]/.test(text) ? withoutLayout(text, layoutOf(text)).replace(/\r?\n[ \t]*/g, ' ↵ ') : `"${text}"`
}

/** Returns the type of a value that fits a field with one line, and null for other values. */
export function simpleTypeOf (json: string): 'boolean' | 'number' | 'text' | null {
  if (json.length > 200) return null
  if (json === 'true' || json === 'false') return 'boolean'
  if (/^[-\d]/.test(json)) return 'number'
  const text = textOf(json)
  return text === null || /[\r\n]/.test(text) ? null : 'text'
}

/** Returns the start of a value for a row of a list. */
export function excerptOf (json: string): string {
  const line = oneLineOf(json)
  // A slice would keep the whole value in memory, and could split a character.
  const start = [...line.slice(0, 400)].slice(0, 200).join('')
  return start.length < line.length ? `${start}…` : start
}
