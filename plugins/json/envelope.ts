import { isUtf8 } from 'node:buffer'
import { TextCache } from '../../model/binary.ts'
import { Problem } from '../../model/problem.ts'
import { RawJson } from '../../model/json.ts'
import {
  closeBrace, closeBracket, endOfBody, openBrace, openBracket, Scanner, holdsNonAscii, letterF, letterN, letterT,
  quote, backslash,
} from './scanner.ts'

/** An open array or object. */
interface Level {
  container: unknown[] | Record<string, unknown>
  closer: number
  /** Name of the member whose value comes next. Empty if the container is an array. */
  name: string
}

/**
 * Parses a request body (RFC 8259). The value of `data` becomes a RawJson with the original bytes, both in the
 * top-level object and in the objects of its arrays, such as `/changes/0/data`. All other values become JavaScript
 * values.
 *
 * Unlike JSON.parse, it rejects duplicate members and unpaired surrogates, and `__proto__` is a normal member.
 *
 * @param depthMax maximum nesting depth. The depth of each `data` value is counted separately.
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function parseEnvelope (body: Buffer, depthMax: number): unknown {
  checkEncoding(body)
  const scanner = new Scanner(body)
  const value = parseValue(scanner, depthMax)
  if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
  return value
}

/**
 * Checks any JSON text and removes white space between tokens.
 *
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function compactJson (text: Buffer): Buffer {
  checkEncoding(text)
  const scanner = new Scanner(text)
  const { bytes } = readOpaque(scanner, Infinity)
  if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
  return bytes
}

/**
 * Splits an object into the names and the JSON texts of its members. Returns null for other values.
 *
 * @throws Problem INVALID_JSON with the offset in bytes
 */
export function splitMembers (text: Buffer): Map<string, Buffer> | null {
  checkEncoding(text)
  const scanner = new Scanner(text)
  if (scanner.next() !== openBrace) return null
  const values = new ValueReader(scanner)
  const members = new Map<string, Buffer>()
  for (let isOpen = scanner.enter(closeBrace); isOpen; isOpen = scanner.more(closeBrace)) {
    scanner.next()
    const start = scanner.at
    const name = values.memberName()
    if (members.has(name)) scanner.fail(`duplicate member ${JSON.stringify(name.slice(0, 64))}`, start)
    scanner.colon()
    members.set(name, readOpaque(scanner, Infinity).bytes)
  }
  if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
  return members
}

/** Not recursive, because deeply nested values would overflow the stack. */
function parseValue (scanner: Scanner, depthMax: number): unknown {
  const values = new ValueReader(scanner)
  const levels: Level[] = []
  for (;;) {
    const first = scanner.next()
    let value: unknown
    if (isDataNext(levels)) {
      value = readOpaque(scanner, depthMax)
    } else if (first === openBrace || first === openBracket) {
      if (levels.length === depthMax) scanner.fail(`more than ${depthMax} nested levels (CHANGEWELL_JSON_DEPTH_MAX)`)
      const level: Level = { container: first === openBrace ? {} : [], closer: closerOf(first), name: '' }
      const isChange = first === openBrace && canHaveData(levels, levels.length + 1)
      if (scanner.enter(level.closer) && (!isChange || readUsualMembers(scanner, values, level.container, depthMax))) {
        levels.push(level)
        readName(scanner, values, level)
        continue
      }
      value = level.container
    } else {
      value = values.scalar(first)
    }
    // The value is complete. Also complete the arrays and objects that end directly after this value.
    for (;;) {
      if (levels.length === 0) return value
      const level = levels[levels.length - 1]!
      add(level, value)
      if (scanner.more(level.closer)) {
        readName(scanner, values, level)
        break
      }
      value = level.container
      levels.pop()
    }
  }
}

/** Returns true if the next value is a `data` member to keep as bytes. */
function isDataNext (levels: Level[]): boolean {
  return canHaveData(levels, levels.length) && levels[levels.length - 1]!.name === 'data'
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

/**
 * Reads the members that most changes have, until another member follows. This shortcut does not change the result. It
 * is faster, because V8 compiles assignments to fixed names. Returns false at the end of the object.
 */
function readUsualMembers (scanner: Scanner, values: ValueReader, object: object, depthMax: number): boolean {
  const to: Partial<Record<keyof typeof usual, unknown>> = object
  do {
    if (to.tenant === undefined && scanner.skip(usual.tenant)) to.tenant = values.openString(names)
    else if (to.collection === undefined && scanner.skip(usual.collection)) to.collection = values.openString(names)
    else if (to.key === undefined && scanner.skip(usual.key)) to.key = values.openString(null)
    else if (to.data === undefined && scanner.skip(usual.data)) to.data = readOpaque(scanner, depthMax)
    else if (to.type === undefined && scanner.skip(usual.type)) to.type = values.openString(names)
    else if (to.idempotencyKey !== undefined || !scanner.skip(usual.idempotencyKey)) return true
    else to.idempotencyKey = values.openString(null)
  } while (scanner.more(closeBrace))
  return false
}

function readName (scanner: Scanner, values: ValueReader, level: Level): void {
  if (level.closer !== closeBrace) return
  scanner.next()
  const start = scanner.at
  const name = values.memberName()
  if (Object.hasOwn(level.container, name)) {
    scanner.fail(`duplicate member ${JSON.stringify(name.slice(0, 64))}`, start)
  }
  scanner.colon()
  level.name = name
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

function checkEncoding (body: Buffer): void {
  if (body.length === 0) throw new Problem('INVALID_JSON', { reason: 'the body is empty', offset: 0 })
  if (body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf) {
    throw new Problem('INVALID_JSON', { reason: 'byte order marks are not allowed', offset: 0 })
  }
  if (!isUtf8(body)) {
    throw new Problem('INVALID_JSON', { reason: 'the body is not valid UTF-8', offset: invalidUtf8Offset(body) })
  }
}

/**
 * Returns the offset of the first byte that is not valid UTF-8. Decoding replaces invalid bytes, so this function
 * encodes the decoded text again and compares the result with the body.
 */
function invalidUtf8Offset (body: Buffer): number {
  const replaced = Buffer.from(body.toString('utf8'))
  let at = 0
  while (body[at] === replaced[at]) at++
  return at
}

/** Separate caches, because keys rarely repeat and would replace the names of members. */
const [names, strings] = [new TextCache(), new TextCache()]

/** Reads strings, numbers, true, false and null as JavaScript values, from the position of the scanner. */
class ValueReader {
  readonly #scanner: Scanner

  constructor (scanner: Scanner) {
    this.#scanner = scanner
  }

  /** @param first the byte at the position of the scanner */
  scalar (first: number): unknown {
    const scanner = this.#scanner
    const start = scanner.at
    if (first === quote) return this.#text(start, scanner.string(), strings)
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
    return this.#text(start, this.#scanner.string(), cache)
  }

  memberName (): string {
    const scanner = this.#scanner
    scanner.next()
    const start = scanner.at
    return this.#text(start, scanner.memberName(), names)
  }

  /** Returns the value of the last scanned string, which started at `start`. */
  #text (start: number, holds: number, cache: TextCache | null): string {
    const scanner = this.#scanner
    const end = scanner.at - 1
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

const space = 0x20

/**
 * Reads one value without parsing it. Checks the syntax and returns the bytes without white space between tokens.
 * `depthMax` limits the nesting within the value, regardless of the nesting of the request around the value.
 *
 * @throws Problem INVALID_JSON
 */
function readOpaque (scanner: Scanner, depthMax: number): RawJson {
  scanner.next()
  const start = scanner.at
  const spacesBefore = scanner.spaces
  skipValue(scanner, depthMax)
  const bytes = scanner.body.subarray(start, scanner.at)
  const spaces = scanner.spaces - spacesBefore
  return new RawJson(spaces === 0 ? bytes : compact(bytes, spaces))
}

/** The closing brackets and braces that `skipValue` expects, the outermost first. All calls share this array. */
const closers: number[] = []

/** Not recursive, because deeply nested values would overflow the stack. */
function skipValue (scanner: Scanner, depthMax: number): void {
  let depth = 0
  for (;;) {
    const first = scanner.next()
    if (first === quote) {
      scanner.string()
    } else if (first === openBrace || first === openBracket) {
      if (depth === depthMax) scanner.fail(`more than ${depthMax} nested levels (CHANGEWELL_JSON_DEPTH_MAX)`)
      const closer = closerOf(first)
      if (scanner.enter(closer)) {
        closers[depth++] = closer
        skipName(scanner, closer)
        continue
      }
    } else {
      scanner.scalar()
    }
    // The value is complete. Also complete the arrays and objects that end directly after this value.
    for (;;) {
      if (depth === 0) return
      const closer = closers[depth - 1]!
      if (scanner.more(closer)) {
        skipName(scanner, closer)
        break
      }
      depth--
    }
  }
}

/** The closing bracket or brace for an opening one. */
function closerOf (opener: number): number {
  // In ASCII, each closing character comes two places after its opening character: [ \ ] and { | }.
  return opener + 2
}

function skipName (scanner: Scanner, closer: number): void {
  if (closer !== closeBrace) return
  scanner.memberName()
  scanner.colon()
}

/** Returns a copy of valid JSON without white space between tokens. `spaces` is the number of bytes to remove. */
function compact (text: Buffer, spaces: number): Buffer {
  const bytes = Buffer.allocUnsafe(text.length - spaces)
  let to = 0
  let inString = false
  for (let from = 0; from < text.length; from++) {
    const byte = text[from]!
    // Outside strings, all bytes up to 0x20 in valid JSON are white space.
    if (!inString && byte <= space) continue
    bytes[to++] = byte
    if (byte === quote) inString = !inString
    else if (byte === backslash) bytes[to++] = text[++from]!
  }
  return bytes
}
