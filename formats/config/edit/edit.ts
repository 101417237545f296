import { isUtf8 } from 'node:buffer'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { encodingOf } from '../parse/decode-text.ts'
import type { Format } from '../parse/format.ts'
import { LineError } from '../parse/line-error.ts'
import { treeOf, type Members, type Tree } from '../parse/tree.ts'
import { restoreSpelling, type Spelling } from './spelling.ts'
import type { Splice } from './splice.ts'

/** Each function gets a text in which all lines end with LF. See `isExpected` for the errors. */
interface Editor {
  /** Returns splices that bring the text closer to the wanted members, and none if it has them. */
  edit: (text: string, wanted: Members) => Splice[]
  commentsOf: (text: string) => string[]
  /** Only for formats in which the text of a scalar says more than its JSON value. */
  spellingOf?: (text: string) => Spelling
}

/** Each library is loaded only for its format, to keep other commands fast. */
const editors: Record<Format, () => Promise<Editor>> = {
  env: () => import('./env.ts'),
  json: () => import('./json.ts'),
  properties: () => import('./properties.ts'),
  toml: () => import('./toml.ts'),
  yaml: () => import('./yaml.ts'),
}

/** Each level of a value needs a few passes at most. */
const passesMax = 100

/**
 * Changes the values of a file, and keeps all other bytes. The caller must read the result and compare it, because an
 * unusual layout can give a change another meaning.
 *
 * @param members JSON texts by name, in the order of the file
 * @returns null if the file is invalid, or if its format or its layout cannot contain the values
 */
export async function editFile (content: Buffer, format: Format, members: Map<string, Buffer>): Promise<Buffer | null> {
  const { edit, spellingOf } = await editors[format]()
  const wanted: Members = new Map([...members].map(([name, json]) => [name, treeOrText(json.toString())]))
  const { text: original, encode } = decode(content)
  const lineEnd = /\r\n|\n/.exec(original)?.[0] ?? (original.includes('\r') ? '\r' : '\n')
  const lastLine = original.slice(Math.max(original.lastIndexOf('\n'), original.lastIndexOf('\r')) + 1)
  let text = lastLine === '' ? original : original + lineEnd
  try {
    for (let pass = 0; pass < passesMax; pass++) {
      const splices = edit(withLineFeeds(text), wanted)
      if (splices.length === 0) {
        if (spellingOf !== undefined) {
          const [before, after] = [original, text].map(withLineFeeds).map(spellingOf)
          text = spliced(text, restoreSpelling(before!, after!), lineEnd)
        }
        // In YAML, the last line end can be a part of a new value.
        const ending = format === 'yaml' ? lineEnd + lastLine + lineEnd : lineEnd
        return encode(lastLine !== '' && text.endsWith(ending) ? text.slice(0, -lineEnd.length) : text)
      }
      text = spliced(text, splices, lineEnd)
    }
  } catch (error) {
    if (!isExpected(error)) throw error
  }
  return null
}

/** Returns the comments of a file, or null if it is invalid. */
export async function commentsIn (content: Buffer, format: Format): Promise<string[] | null> {
  const { commentsOf } = await editors[format]()
  try {
    return commentsOf(withLineFeeds(decode(content).text)).map((comment) => comment.trimEnd())
  } catch (error) {
    if (!isExpected(error)) throw error
    return null
  }
}

/** Returns true for a value or a layout that an editor rejects, for invalid syntax, and for too many nested levels. */
function isExpected (error: unknown): boolean {
  return error instanceof ExplainedError || error instanceof LineError ||
    (error instanceof RangeError && error.message.includes('call stack'))
}

/** An object that has a field twice stays JSON text. */
function treeOrText (json: string): Tree {
  try {
    return treeOf(json)
  } catch (error) {
    if (!isExpected(error)) throw error
    return json
  }
}

function withLineFeeds (text: string): string {
  return text.replace(/\r\n?/g, '\n')
}

/** The offsets of the splices count CR LF as one character. Splices at one offset keep their order. */
function spliced (text: string, splices: Splice[], lineEnd: string): string {
  let [result, at, skipped] = ['', 0, 0]
  let pair = text.indexOf('\r\n')
  function offsetOf (offset: number): number {
    for (; pair >= 0 && pair < offset + skipped; skipped++) pair = text.indexOf('\r\n', pair + 2)
    return offset + skipped
  }
  for (const splice of splices.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
    const start = offsetOf(splice.start)
    if (start < at) throw new ExplainedError('two changes overlap')
    result += text.slice(at, start) + splice.text.replaceAll('\n', lineEnd)
    at = offsetOf(splice.end)
  }
  return result + text.slice(at)
}

/** Returns the text without a byte order mark, and a function that gives a text the same mark and encoding. */
function decode (content: Buffer): { text: string, encode: (text: string) => Buffer } {
  const encoding = encodingOf(content)
  const markBytes = encoding !== 'utf-8' ? 2 : content.toString('latin1', 0, 3) === '\xef\xbb\xbf' ? 3 : 0
  const [mark, body] = [content.subarray(0, markBytes), content.subarray(markBytes)]
  const withMark = (bytes: Buffer): Buffer => Buffer.concat([mark, bytes])
  if (encoding !== 'utf-8') {
    const inOrder = (bytes: Buffer): Buffer => encoding === 'utf-16be' ? Buffer.from(bytes).swap16() : bytes
    return { text: new TextDecoder(encoding).decode(content), encode: (text) => withMark(inOrder(Buffer.from(text, 'utf16le'))) }
  }
  // A comment can have another encoding. Its bytes become lone surrogates, as in PEP 383 of Python.
  const text = body.toString('latin1').replace(/[\x80-\xff]+/g, (run) => {
    const bytes = Buffer.from(run, 'latin1')
    return isUtf8(bytes) ? bytes.toString() : Array.from(bytes, (byte) => String.fromCharCode(0xdc00 + byte)).join('')
  })
  const bytesOf = (part: string, at: number): Buffer => Buffer.from(part, at % 2 === 0 ? 'utf8' : 'latin1')
  return { text, encode: (text) => withMark(Buffer.concat(text.split(/([\udc80-\udcff]+)/u).map(bytesOf))) }
}
