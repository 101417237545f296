import { BoundedMap } from '../../lib/bounded-map.ts'

/**
 * A JSON value kept as text, from the request to the disk and back to the reader. Large integers, member order and
 * duplicate members survive unchanged.
 */
export class RawJson {
  /** Valid JSON in UTF-8 without whitespace between tokens, so it fits on one line. */
  readonly bytes: Buffer

  constructor (bytes: Buffer) {
    this.bytes = bytes
  }

  /**
   * Serializes a plain value. Throws a TypeError for values without a JSON form: undefined, functions, cycles, bigints.
   */
  static of (value: unknown): RawJson {
    const text: string | undefined = JSON.stringify(value)
    if (text === undefined) throw new TypeError(`a value of type ${typeof value} has no JSON text`)
    return new RawJson(Buffer.from(text))
  }
}

export function jsonBytes (value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}

const [quote, backslash] = [0x22, 0x5c]

/** Returns a string as JSON, without the quotes. For a short string, this is faster than `JSON.stringify`. */
export function escaped (text: string): string {
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    if (unit < 0x20 || unit > 0x7e || unit === quote || unit === backslash) return JSON.stringify(text).slice(1, -1)
  }
  return text
}

/** The JSON texts of members, by names that need no escapes. Undefined omits a member. */
type RawMembers = Record<string, string | Buffer | undefined>

/**
 * Serializes an object, and appends members whose values keep their exact text.
 *
 * @param object the other members, or their compact JSON text
 */
export function jsonWith (object: object | string, members: RawMembers): string {
  return partsOf(object, members).join('')
}

/** Like `jsonWith`, but does not decode the buffers, which can be large. */
export function jsonBytesWith (object: object, members: RawMembers): Buffer {
  return Buffer.concat(partsOf(object, members).map((part) => typeof part === 'string' ? Buffer.from(part) : part))
}

function partsOf (object: object | string, members: RawMembers): Array<string | Buffer> {
  const text = typeof object === 'string' ? object : JSON.stringify(object)
  const parts: Array<string | Buffer> = [text.slice(0, -1)]
  for (const [name, value] of Object.entries(members)) {
    const isFirst = text === '{}' && parts.length === 1
    if (value !== undefined) parts.push(`${isFirst ? '' : ','}"${name}":`, value)
  }
  return [...parts, '}']
}

/** Joins JSON texts to an array. */
export function jsonArray (items: Buffer[]): Buffer {
  const comma = Buffer.from(',')
  return Buffer.concat([Buffer.from('['), ...items.flatMap((item) => [comma, item]).slice(1), Buffer.from(']')])
}

const lineSeparators = ['\u0085', '\u2028', '\u2029'].map((character) => Buffer.from(character))
const escapes = ['\\u0085', '\\u2028', '\\u2029'].map((escape) => Buffer.from(escape))

/**
 * Escapes the characters U+0085, U+2028 and U+2029 in JSON text. JSON strings can contain these characters, but line
 * readers such as Node's `readline` and Python's `str.splitlines` treat them as line ends.
 */
export function escapeLineSeparators (json: Buffer): Buffer {
  if (!lineSeparators.some((separator) => json.includes(separator))) return json
  // A regular expression takes a second for a large value that consists of these characters.
  const result = Buffer.allocUnsafe(3 * json.length)
  let to = 0
  for (let from = 0; from < json.length; from++) {
    const byte = json[from]!
    const isNextLine = byte === 0xc2 && json[from + 1] === 0x85
    if (!isNextLine && (byte !== 0xe2 || json[from + 1] !== 0x80 || (json[from + 2]! & 0xfe) !== 0xa8)) {
      result[to++] = byte
      continue
    }
    from += isNextLine ? 1 : 2
    const escape = escapes[isNextLine ? 0 : 1 + (json[from]! & 1)]!
    for (let at = 0; at < 6; at++) result[to++] = escape[at]!
  }
  return Buffer.from(result.subarray(0, to))
}

/** Cache of the last result. Many writes have the same timestamp, and each timestamp is formatted more than once. */
let last = { timestamp: NaN, text: '' }

/** Formats milliseconds since 1970 as ISO 8601. */
export function timestampText (timestamp: number): string {
  if (timestamp !== last.timestamp) last = { timestamp, text: `${dateText(timestamp)}T${timeText(timestamp)}Z` }
  return last.text
}

const dayMs = 86_400_000

/** `toISOString` would take a twentieth of the time of a get, so it runs only once for each day. */
const dates = new BoundedMap<number, string>(4096)

function dateText (timestamp: number): string {
  const day = Math.floor(timestamp / dayMs)
  if (!dates.has(day)) dates.set(day, new Date(timestamp).toISOString().split('T')[0]!)
  return dates.get(day)!
}

const twoDigits = Array.from({ length: 100 }, (_, number) => String(number).padStart(2, '0'))

function timeText (timestamp: number): string {
  const ms = timestamp - Math.floor(timestamp / dayMs) * dayMs
  const hours = twoDigits[Math.floor(ms / 3_600_000)]
  const minutes = twoDigits[Math.floor(ms / 60_000) % 60]
  const seconds = twoDigits[Math.floor(ms / 1000) % 60]
  const hundredths = twoDigits[Math.floor(ms / 10) % 100]
  return `${hours}:${minutes}:${seconds}.${hundredths}${ms % 10}`
}

/** Returns the JSON text that reports a committed change to its writer. */
export function writtenText ({ revision, timestamp }: { revision: number, timestamp: number }): string {
  return `{"revision":${revision},"timestamp":"${timestampText(timestamp)}"}`
}
