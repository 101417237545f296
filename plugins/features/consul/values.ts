import { isUtf8 } from 'node:buffer'
import { OpaqueReader } from '../../../model/json/opaque-reader.ts'
import { Scanner } from '../../../model/json/scanner.ts'
import { textOfValue, valueOfText } from '../../../model/json/text-value.ts'
import { Problem } from '../../../model/problem.ts'
import { nextTurn } from '../../../lib/pacing/slices.ts'

/**
 * Converts between the bytes of Consul and JSON values, so that `bytesOf` reverses `dataOf`. Clients of Consul compare
 * what they read with what they wrote, so bytes become JSON only if they come back unchanged.
 */

export interface ValueLimits {
  depthMax: number
  bytesMax: number
}

const sliceBytes = 64 * 1024
const quote = 0x22
const binaryStart = Buffer.from('{"base64":"')
const binaryEnd = '"}'

/**
 * Returns the value for the bytes: compact JSON stays as it is, other text becomes a string, and binary data becomes
 * `{"base64":"..."}`.
 *
 * @throws Problem VALUE_TOO_LARGE
 */
export async function dataOf (bytes: Buffer, { depthMax, bytesMax }: ValueLimits): Promise<Buffer> {
  const isText = isUtf8(bytes)
  const isJson = isText && bytes[0] !== quote && binaryOf(bytes) === null && await isCompactJson(bytes, depthMax)
  if (isText && !isJson) return valueOfText(bytes, bytesMax)
  const data = isJson ? bytes : Buffer.from(`${binaryStart}${bytes.toString('base64')}${binaryEnd}`)
  if (data.length <= bytesMax) return data
  throw new Problem('VALUE_TOO_LARGE', { limit: `${bytesMax} bytes`, setting: 'CHANGEWELL_BODY_BYTES_MAX' })
}

/** Returns a string without quotes and escapes, the bytes of binary data, and the JSON text of all other values. */
export function bytesOf (data: Buffer): Buffer {
  return textOfValue(data) ?? binaryOf(data) ?? data
}

/** Returns null unless `dataOf` creates this value for binary data. */
function binaryOf (data: Buffer): Buffer | null {
  if (!binaryStart.equals(data.subarray(0, binaryStart.length))) return null
  const rest = data.toString('latin1', binaryStart.length)
  const bytes = Buffer.from(rest.slice(0, -binaryEnd.length), 'base64')
  return bytes.toString('base64') + binaryEnd === rest && !isUtf8(bytes) ? bytes : null
}

async function isCompactJson (text: Buffer, depthMax: number): Promise<boolean> {
  const scanner = new Scanner(text)
  const reader = new OpaqueReader(scanner, depthMax)
  try {
    for (;;) {
      const value = reader.read(scanner.at + sliceBytes)
      if (value !== null) return value.bytes.length === text.length
      await nextTurn()
    }
  } catch (error) {
    if (error instanceof Problem) return false
    throw error
  }
}
