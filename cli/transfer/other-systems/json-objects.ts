import { isUtf8 } from 'node:buffer'
import { ExplainedError } from '../../../lib/explained-error.ts'

const quote = 0x22
const backslash = 0x5c
const [openBrace, openBracket, closeBrace, closeBracket] = Buffer.from('{[}]')

/** Limit for the text outside of the entries. A real export has three bytes of it for each entry. */
const outlineBytesMax = 256 * 1024 * 1024

export type Part =
  /** An object in a list. */
  | { entry: Record<string, unknown>, outline?: undefined }
  /** A whole JSON text, with `{}` in place of each entry. It follows its entries. */
  | { entry?: undefined, outline: unknown }

/**
 * Reads consecutive JSON texts without keeping their entries in memory.
 *
 * @throws ExplainedError if a text is incomplete or invalid
 */
export async function * readParts (chunks: AsyncIterable<Buffer>, path: string): AsyncGenerator<Part> {
  /** The open braces and brackets. */
  const open: number[] = []
  let outline = ''
  let entry: Buffer[] = []
  /** Length of `open` outside of the current entry, or -1 between two entries. */
  let entryDepth = -1
  let isInString = false
  let isEscaped = false
  for await (const chunk of chunks) {
    let start = 0
    const keepUntil = (end: number): void => {
      if (entryDepth === -1) outline += chunk.toString('latin1', start, end).trim()
      else entry.push(chunk.subarray(start, end))
      start = end
    }
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]!
      if (isEscaped) isEscaped = false
      else if (byte === quote) isInString = !isInString
      else if (isInString) isEscaped = byte === backslash
      else if (byte === openBrace || byte === openBracket) {
        if (byte === openBrace && entryDepth === -1 && open.at(-1) === openBracket) {
          keepUntil(at)
          entryDepth = open.length
        }
        open.push(byte)
      } else if (byte === closeBrace || byte === closeBracket) {
        open.pop()
        if (open.length === entryDepth) {
          keepUntil(at + 1)
          yield { entry: parse(Buffer.concat(entry), path) as Record<string, unknown> }
          outline += '{}'
          entry = []
          entryDepth = -1
        } else if (open.length === 0) {
          keepUntil(at + 1)
          yield { outline: parse(Buffer.from(outline, 'latin1'), path) }
          outline = ''
        }
      }
    }
    keepUntil(chunk.length)
    if (outline.length > outlineBytesMax) throw new ExplainedError(`${path} is not an export of etcd or Consul. Choose another file.`)
  }
  if (open.length > 0) throw new ExplainedError(`${path} is incomplete: a closing bracket is missing. Create the file again.`)
  if (outline !== '') throw new ExplainedError(`${path} has other text after its JSON: ${JSON.stringify(outline.slice(0, 100))}. Create the file again.`)
}

function parse (bytes: Buffer, path: string): unknown {
  try {
    if (!isUtf8(bytes)) throw new Error('the text is not UTF-8')
    return JSON.parse(bytes.toString())
  } catch (error) {
    const start = JSON.stringify(bytes.toString('utf8', 0, 100).trim())
    throw new ExplainedError(`${path} has invalid JSON near ${start} (${(error as Error).message}). Create the file again.`)
  }
}
