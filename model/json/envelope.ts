import { isUtf8 } from 'node:buffer'
import { TextCache } from '../../lib/binary.ts'
import { Problem } from '../problem.ts'
import { OpaqueReader } from './opaque-reader.ts'
import {
  closeBrace, closeBracket, closerOf, endOfBody, openBrace, openBracket, Scanner, holdsNonAscii, incomplete, letterF,
  letterN, letterT, quote,
} from './scanner.ts'

/** Except for `depthMax`, these limits do not apply to `data`. */
export interface EnvelopeLimits {
  /** Maximum nesting depth. The depth of each `data` value is counted separately. */
  depthMax: number
  /** Maximum number of values in the body. */
  valuesMax: number
  /** Maximum number of members of one object. */
  membersMax: number
  /** Maximum size of the JSON text of a string or a member name. */
  stringBytesMax: number
}

/** An open array or object. */
interface Level {
  container: unknown[] | Record<string, unknown>
  closer: number
  /** Name of the member whose value comes next. Empty if the container is an array. */
  name: string
  /** Number of complete elements or members, without those that `#readFirstMembers` has read. */
  size: number
}

/**
 * Parses a request body (RFC 8259). The value of `data` becomes a RawJson with the original bytes, both in the
 * top-level object and in the objects of its arrays, such as `/changes/0/data`. So does `/changes/0/schema`. All
 * other values become JavaScript values.
 *
 * Unlike JSON.parse, it rejects duplicate members and unpaired surrogates, and `__proto__` is a normal member.
 *
 * @param depthMax maximum nesting depth. The depth of each `data` value is counted separately.
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function parseEnvelope (body: Buffer, depthMax: number): unknown {
  const { length } = body
  const parser = new EnvelopeParser(body, { depthMax, valuesMax: length, membersMax: length, stringBytesMax: length })
  parser.advance(length)
  return parser.value
}

/**
 * Checks any JSON text and removes white space between tokens.
 *
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function compactJson (text: Buffer): Buffer {
  checkEncoding(text)
  const scanner = new Scanner(text)
  const { bytes } = new OpaqueReader(scanner, Infinity).read(text.length)!
  if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
  return bytes
}

/**
 * Splits an object into the names and the JSON texts of its members. Returns null for other values.
 *
 * @param countMax after one more member, the rest of the text is not read
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function splitMembers (text: Buffer, countMax = Infinity): Map<string, Buffer> | null {
  checkEncoding(text)
  const scanner = new Scanner(text)
  if (scanner.next() !== openBrace) return null
  const values = new ValueReader(scanner, text.length)
  const opaque = new OpaqueReader(scanner, Infinity)
  const members = new Map<string, Buffer>()
  for (let isOpen = scanner.enter(closeBrace); isOpen; isOpen = scanner.more(closeBrace)) {
    scanner.next()
    const start = scanner.at
    const name = values.memberName()
    if (members.has(name)) scanner.fail(`duplicate member ${JSON.stringify(name.slice(0, 64))}`, start)
    scanner.colon()
    members.set(name, opaque.read(text.length)!.bytes)
    if (members.size > countMax) return members
  }
  if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
  return members
}

/** Like `parseEnvelope`, but with limits, and in steps. */
export class EnvelopeParser {
  /** The result, after `advance` has returned true. */
  value: unknown
  readonly #scanner: Scanner
  readonly #values: ValueReader
  readonly #opaque: OpaqueReader
  readonly #limits: EnvelopeLimits
  readonly #levels: Level[] = []
  #count = 0

  /** @throws Problem INVALID_JSON */
  constructor (body: Buffer, limits: EnvelopeLimits) {
    checkEncoding(body)
    this.#scanner = new Scanner(body)
    this.#values = new ValueReader(this.#scanner, limits.stringBytesMax)
    this.#opaque = new OpaqueReader(this.#scanner, limits.depthMax)
    this.#limits = limits
  }

  /**
   * Parses about `bytes` more bytes. Returns true at the end of the body.
   *
   * @throws Problem INVALID_JSON; INVALID_FIELD at the first value that exceeds a limit
   */
  advance (bytes: number): boolean {
    const scanner = this.#scanner
    try {
      if (!this.#parseUntil(Math.min(scanner.at + bytes, scanner.body.length))) return false
    } catch (error) {
      if (!(error instanceof LongString)) throw error
      const reason = `is too long: outside of "data", no string can have more than ${this.#limits.stringBytesMax} bytes`
      if (error.isName) throw invalid(this.#levels.slice(0, -1), `has a field name that ${reason}`)
      throw invalid(this.#levels, reason)
    }
    if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
    return true
  }

  /** Not recursive, because deeply nested values would overflow the stack. */
  #parseUntil (until: number): boolean {
    const scanner = this.#scanner
    const levels = this.#levels
    const { depthMax, valuesMax, membersMax } = this.#limits
    while (scanner.at <= until) {
      const first = isDataNext(levels) ? null : scanner.next()
      let value: unknown
      if (first === null) {
        value = this.#opaque.read(until)
        if (value === null) return false
      } else if (first === openBrace || first === openBracket) {
        if (levels.length === depthMax) scanner.fail(`more than ${depthMax} nested levels (CHANGEWELL_JSON_DEPTH_MAX)`)
        const level: Level = { container: first === openBrace ? {} : [], closer: closerOf(first), name: '', size: 0 }
        levels.push(level)
        if (scanner.enter(level.closer) && this.#readFirstMembers(level, until)) continue
        value = level.container
        levels.pop()
      } else {
        value = this.#values.scalar(first)
      }
      // The value is complete. Also complete the arrays and objects that end directly after this value.
      for (;;) {
        if (levels.length === 0) {
          this.value = value
          return true
        }
        const level = levels[levels.length - 1]!
        add(level, value)
        if (++this.#count > valuesMax) throw this.#tooManyValues()
        if (++level.size > membersMax && level.closer === closeBrace) {
          throw invalid(levels.slice(0, -1), `must have at most ${membersMax} fields`)
        }
        if (scanner.more(level.closer)) {
          this.#readName(level)
          break
        }
        value = level.container
        levels.pop()
      }
    }
    return false
  }

  /**
   * Reads up to the next value of a new container. Returns false at the end of the container.
   *
   * Also reads the members that most changes have. This shortcut does not change the result. It is faster, because V8
   * compiles assignments to fixed names.
   */
  #readFirstMembers (level: Level, until: number): boolean {
    const scanner = this.#scanner
    const to: Partial<Record<keyof typeof usual, unknown>> = level.container as object
    if (level.closer === closeBrace && canHaveData(this.#levels, this.#levels.length)) {
      for (;;) {
        if (to.tenant === undefined && scanner.skip(usual.tenant)) to.tenant = this.#openString(level, 'tenant', names)
        else if (to.collection === undefined && scanner.skip(usual.collection)) to.collection = this.#openString(level, 'collection', names)
        else if (to.key === undefined && scanner.skip(usual.key)) to.key = this.#openString(level, 'key', null)
        else if (to.data === undefined && scanner.skip(usual.data)) {
          level.name = 'data'
          to.data = this.#opaque.read(until)
          if (to.data === null) return true
        } else if (to.type === undefined && scanner.skip(usual.type)) to.type = this.#openString(level, 'type', names)
        else if (to.idempotencyKey !== undefined || !scanner.skip(usual.idempotencyKey)) break
        else to.idempotencyKey = this.#openString(level, 'idempotencyKey', null)
        if (!scanner.more(closeBrace)) return false
      }
    }
    this.#readName(level)
    return true
  }

  #openString (level: Level, name: string, cache: TextCache | null): string {
    level.name = name
    return this.#values.openString(cache)
  }

  #readName (level: Level): void {
    if (level.closer !== closeBrace) return
    const scanner = this.#scanner
    scanner.next()
    const start = scanner.at
    const name = this.#values.memberName()
    if (Object.hasOwn(level.container, name)) {
      scanner.fail(`duplicate member ${JSON.stringify(name.slice(0, 64))}`, start)
    }
    scanner.colon()
    level.name = name
  }

  /** The field of the problem is the largest open container. */
  #tooManyValues (): Problem {
    const sizes = this.#levels.map(({ size }) => size)
    return invalid(this.#levels.slice(0, sizes.indexOf(Math.max(...sizes))),
      `has too many items: a request can have at most ${this.#limits.valuesMax} JSON values outside of data (CHANGEWELL_BATCH_CHANGES_MAX, CHANGEWELL_TAGS_MAX)`)
  }
}

/** Returns a problem for the next value of the last level. The field is a JSON pointer (RFC 6901). */
function invalid (levels: Level[], reason: string): Problem {
  const field = levels.map(({ closer, name, size }) => (
    `/${closer === closeBrace ? name.slice(0, 64).replaceAll('~', '~0').replaceAll('/', '~1') : size}`)).join('')
  return new Problem('INVALID_FIELD', { field: field || 'body', reason })
}

/** Returns true if the next value is a member to keep as bytes. */
function isDataNext (levels: Level[]): boolean {
  if (!canHaveData(levels, levels.length)) return false
  const { name } = levels[levels.length - 1]!
  return name === 'data' || (name === 'schema' && levels.length === 3 && levels[0]!.name === 'changes')
}

function canHaveData (levels: Level[], depth: number): boolean {
  return depth === 1 || (depth === 3 && levels[0]!.closer === closeBrace && levels[1]!.closer === closeBracket)
}

const usual = {
  tenant: Buffer.from('"tenant":"'),
  collection: Buffer.from('"collection":"'),
  key: Buffer.from('"key":"'),
  data: Buffer.from('"data":'),
  type: Buffer.from('"type":"'),
  idempotencyKey: Buffer.from('"idempotencyKey":"'),
}

function add ({ container, name }: Level, value: unknown): void {
  if (Array.isArray(container)) {
    container.push(value)
  } else if (name === '__proto__') {
    // An assignment would set the prototype. The schema validation would then not detect the member.
    Object.defineProperty(container, name, { value, writable: true, enumerable: true, configurable: true })
  } else {
    container[name] = value
  }
}

/** @throws Problem INVALID_JSON if the body is empty, is not valid UTF-8, or starts with a byte order mark */
export function checkEncoding (body: Buffer): void {
  if (body.length === 0) throw new Problem('INVALID_JSON', { reason: 'the body is empty', offset: 0 })
  if (body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf) {
    throw new Problem('INVALID_JSON', { reason: 'byte order marks are not allowed', offset: 0 })
  }
  if (!isUtf8(body)) {
    throw new Problem('INVALID_JSON', { reason: 'the body is not valid UTF-8', offset: invalidUtf8Offset(body) })
  }
}

/** Decoding is much slower than `isUtf8`, so `invalidUtf8Offset` decodes only one block of this size. */
const blockBytes = 4096

/**
 * Returns the offset of the first byte that is not valid UTF-8. Decoding replaces invalid bytes, so this function
 * encodes the decoded text again and compares the result with the body.
 */
export function invalidUtf8Offset (body: Buffer): number {
  for (let start = 0, end = 0; ; start = end) {
    // A block must not end before one of the up to three continuation bytes of a character.
    end = start + blockBytes
    while (end < start + blockBytes + 3 && ((body[end] ?? 0) & 0xc0) === 0x80) end++
    const block = body.subarray(start, end)
    if (isUtf8(block)) continue
    const replaced = Buffer.from(block.toString('utf8'))
    let at = 0
    while (block[at] === replaced[at]) at++
    return start + at
  }
}

/** Separate caches, because keys rarely repeat and would replace the names of members. */
const [names, strings] = [new TextCache(), new TextCache()]

/** Thrown for a string that exceeds `stringBytesMax`. */
class LongString extends Error {
  readonly isName: boolean
  constructor (isName: boolean) {
    super('the string is too long')
    this.isName = isName
  }
}

/** Reads strings, numbers, true, false and null as JavaScript values, from the position of the scanner. */
class ValueReader {
  readonly #scanner: Scanner
  /** Maximum distance between the quotes of a string. */
  readonly #distanceMax: number

  constructor (scanner: Scanner, stringBytesMax: number) {
    this.#scanner = scanner
    this.#distanceMax = stringBytesMax + 1
  }

  /** @param first the byte at the position of the scanner */
  scalar (first: number): unknown {
    const scanner = this.#scanner
    const start = scanner.at
    if (first === quote) return this.#text(start, scanner.string(start + this.#distanceMax), strings)
    scanner.scalar()
    switch (first) {
      case letterT: return true
      case letterF: return false
      case letterN: return null
      default: return Number(scanner.body.toString('latin1', start, scanner.at))
    }
  }

  /** Reads a string whose opening quote was just scanned. */
  openString (cache: TextCache | null): string {
    const start = --this.#scanner.at
    return this.#text(start, this.#scanner.string(start + this.#distanceMax), cache)
  }

  memberName (): string {
    const scanner = this.#scanner
    scanner.next()
    const start = scanner.at
    return this.#text(start, scanner.memberName(start + this.#distanceMax), names, true)
  }

  /** Returns the value of the last scanned string, which started at `start`. */
  #text (start: number, holds: number, cache: TextCache | null, isName = false): string {
    const scanner = this.#scanner
    const end = scanner.at - 1
    if (holds === incomplete) throw new LongString(isName)
    if (holds === 0 && cache !== null) return cache.decode(scanner.body, start + 1, end)
    if (holds <= holdsNonAscii) return scanner.body.toString(undefined, start + 1, end)
    return this.#unescape(start, scanner.body.toString('utf8', start, scanner.at))
  }

  /** Decodes a valid JSON string. Rejects unpaired surrogates, because UTF-8 cannot encode them. */
  #unescape (start: number, literal: string): string {
    const text: string = JSON.parse(literal)
    if (/\p{Surrogate}/u.test(text)) this.#scanner.fail('unpaired surrogate escape', start)
    return text
  }
}
