import { canonicalDecimal, parseDecimal, type Decimal } from './decimal.ts'

/*
 * `JSON.parse` rounds long numbers and drops duplicate members, but the database stores both. A validator must see what
 * is stored, or an invalid value could pass.
 */

export interface ExactJson {
  value: unknown
  /**
   * Null if a double holds each number. Otherwise, each number in `value` is a position in this list, plus 0.5 if the
   * number is no integer. Equal numbers have the same position.
   */
  numbers: ExactNumber[] | null
  /** The path to the first member whose name appears twice in its object, or null. */
  duplicate: Array<string | number> | null
}

export interface ExactNumber extends Decimal {
  text: string
}

/** A double holds each number with this many characters and without an exponent. */
const exactLengthMax = 15

const quote = 0x22
const backslash = 0x5c
const colon = 0x3a

/** @param text valid JSON without white space between tokens */
export function parseExactly (text: string): ExactJson {
  let members = 0
  let hasLongNumber = false
  for (let at = 0; at < text.length;) {
    const unit = text.charCodeAt(at)
    if (unit === quote) at = endOfString(text, at)
    else if (startsNumber(unit)) {
      const start = at
      while (isPlainDigit(text.charCodeAt(++at)));
      hasLongNumber ||= at - start > exactLengthMax || (text.charCodeAt(at) | 0x20) === 0x65
    } else {
      if (unit === colon) members++
      at++
    }
  }
  const numbers = hasLongNumber ? [] : null
  const value: unknown = JSON.parse(numbers === null ? text : replaceNumbers(text, numbers))
  return { value, numbers, duplicate: countMembers(value) === members ? null : findDuplicate(text) }
}

/** Returns a number in `ExactJson.value` as JSON text. */
export function textOfNumber (number: number, numbers: ExactJson['numbers']): string {
  return numbers === null ? String(number) : numbers[Math.floor(number)]!.text
}

export function decimalOf (number: number, numbers: ExactJson['numbers']): Decimal {
  return numbers === null ? parseDecimal(String(number)) : numbers[Math.floor(number)]!
}

/** Returns the same text for values that JSON Schema regards as equal. */
export function canonicalValue (value: unknown, numbers: ExactJson['numbers']): string {
  if (typeof value === 'number') return canonicalDecimal(decimalOf(value, numbers))
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map((item) => canonicalValue(item, numbers)).join()}]`
  return `{${Object.entries(value).map(([name, item]) => JSON.stringify(name) + canonicalValue(item, numbers)).sort().join()}}`
}

/** Returns the JSON text of a part of `ExactJson.value`. Stops soon after `lengthMax` characters. */
export function startOfText (value: unknown, numbers: ExactJson['numbers'], lengthMax: number): string {
  if (typeof value === 'number') return textOfNumber(value, numbers)
  if (typeof value === 'string') return JSON.stringify(value.slice(0, Math.max(0, lengthMax)))
  if (typeof value !== 'object' || value === null) return String(value)
  const isArray = Array.isArray(value)
  let text = isArray ? '[' : '{'
  for (const name of isArray ? value.keys() : Object.keys(value)) {
    if (text.length > lengthMax) return text
    if (text.length > 1) text += ','
    if (!isArray) text += `${startOfText(name, numbers, lengthMax)}:`
    text += startOfText((value as Record<string, unknown>)[name], numbers, lengthMax - text.length)
  }
  return text + (isArray ? ']' : '}')
}

function startsNumber (unit: number): boolean {
  return unit === 0x2d || (unit >= 0x30 && unit <= 0x39)
}

function isPlainDigit (unit: number): boolean {
  return unit === 0x2e || (unit >= 0x30 && unit <= 0x39)
}

/** Returns the position after the closing quote. */
function endOfString (text: string, start: number): number {
  for (let end = start; (end = text.indexOf('"', end + 1)) !== -1;) {
    let before = end - 1
    while (text.charCodeAt(before) === backslash) before--
    if ((end - before) % 2 === 1) return end + 1
  }
  return text.length
}

function countMembers (value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0
  const items: unknown[] = Array.isArray(value) ? value : Object.values(value)
  let count = items === value ? 0 : items.length
  for (const item of items) count += countMembers(item)
  return count
}

/** Adds the numbers of the text to `numbers`, and replaces them with their positions. */
function replaceNumbers (text: string, numbers: ExactNumber[]): string {
  const places = new Map<string, number>()
  const token = /"|-?\d[\d.e+-]*/gi
  let [result, end] = ['', 0]
  for (let match; (match = token.exec(text)) !== null;) {
    if (match[0] === '"') {
      token.lastIndex = endOfString(text, match.index)
      continue
    }
    const { sign, digits, exponent } = parseDecimal(match[0])
    const number = { sign, digits, exponent, text: match[0] }
    const name = canonicalDecimal(number)
    if (!places.has(name)) places.set(name, numbers.push(number) - 1)
    result += `${text.slice(end, match.index)}${places.get(name)}${exponent < 0n ? '.5' : ''}`
    end = token.lastIndex
  }
  return result + text.slice(end)
}

function findDuplicate (text: string): Array<string | number> | null {
  const path: Array<string | number> = []
  const names: Array<Set<string> | null> = []
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '{' || character === '[') {
      path.push(0)
      names.push(character === '{' ? new Set() : null)
    } else if (character === '}' || character === ']') {
      path.pop()
      names.pop()
    } else if (character === ',' && names.at(-1) === null) path.push(path.pop() as number + 1)
    else if (character === '"') {
      const end = endOfString(text, at)
      if (text[end] === ':') {
        const name = path[path.length - 1] = JSON.parse(text.slice(at, end)) as string
        if (names.at(-1)!.has(name)) return path
        names.at(-1)!.add(name)
      }
      at = end - 1
    }
  }
  return null
}

/** Returns the JSON pointer (RFC 6901) of a path. */
export function pointerOf (path: ReadonlyArray<string | number>): string {
  return path.map((name) => `/${String(name).replaceAll('~', '~0').replaceAll('/', '~1')}`).join('')
}
