import { isUtf8 } from 'node:buffer'
import { StringDecoder } from 'node:string_decoder'
import { Problem } from '../problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { invalidUtf8Offset } from './envelope.ts'

/** A text value is a JSON string. These functions convert between the value and the bytes of the text. */

const stepBytes = 64 * 1024

/**
 * Returns the JSON string for a text. Keeps line ends and a byte order mark. Works in slices.
 *
 * @param bytesMax maximum size of the result, which can be six times as large as the text
 * @throws Problem INVALID_TEXT, VALUE_TOO_LARGE
 */
export async function valueOfText (text: Buffer, bytesMax = Infinity): Promise<Buffer> {
  const slices = new Slices()
  if (!isUtf8(text)) {
    const offset = invalidUtf8Offset(text)
    let line = 1
    for (let at = 0; at < offset; at++) if (text[at] === 0x0a) line++
    throw new Problem('INVALID_TEXT', { offset, line })
  }
  const decoder = new StringDecoder()
  const parts: Buffer[] = []
  let bytes = 2
  for (let at = 0; at < text.length; at += stepBytes) {
    if (slices.isOver) await slices.next()
    const part = Buffer.from(JSON.stringify(decoder.write(text.subarray(at, at + stepBytes)))).subarray(1, -1)
    parts.push(part)
    bytes += part.length
    if (bytes > bytesMax) throw new Problem('VALUE_TOO_LARGE', { limit: `${bytesMax} bytes`, setting: 'CHANGEWELL_BODY_BYTES_MAX' })
  }
  return Buffer.concat([Buffer.from('"'), ...parts, Buffer.from('"')])
}

/** Returns the text of a JSON string. Returns null for other values, and for strings that UTF-8 cannot encode. */
export function textOfValue (value: Buffer): Buffer | null {
  if (value[0] !== 0x22) return null
  const text = JSON.parse(value.toString()) as string
  return /\p{Surrogate}/u.test(text) ? null : Buffer.from(text)
}
