import type { Scalar, ScalarTag } from 'yaml'
import { firstInvisible, invisible, typographicQuotes } from './invisible.ts'
import { LineError } from './line-error.ts'

/** A number as text, because JavaScript numbers lose digits. */
export class NumberText {
  readonly text: string

  constructor (text: string) {
    this.text = text
  }
}

const numberTag: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^[-+]?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][-+]?\d+)?$/,
  identify: (value) => value instanceof NumberText,
  // JSON requires a digit before and after the point, and allows no plus sign at the start.
  resolve: (text) => new NumberText(text.replace(/^\+/, '').replace(/(?<!\d)\./, '0.').replace(/\.(?!\d)/, '')),
  stringify: ({ value }) => (value as NumberText).text,
}

/** Options of the library, for reading and writing. */
export const yamlOptions = {
  customTags: (tags: readonly unknown[]) => [numberTag, ...tags] as ScalarTag[],
  // The library compares each key with all others, which takes minutes for 20,000 keys.
  uniqueKeys: false,
}

/** Strings of YAML 1.2 that are booleans, dates or numbers in YAML 1.1. Source: https://yaml.org/type/ */
const oldBoolean = /^(?:[yYnN]|[yY]es|YES|[nN]o|NO|[oO]n|ON|[oO]ff|OFF)$/
const oldDate = /^\d{4}-\d\d-\d\d$|^\d{4}-\d\d?-\d\d?([Tt]|[ \t]+)\d\d?:\d\d:\d\d/
const oldNumber =
  /^[-+]?(?:0b[01_]+|0x[\da-fA-F_]+|\d[\d_]*(?:\.[\d_]*(?:[eE][-+]\d+)?)?|[1-9][\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?)$/

/** Returns true if two texts without quotes have the same type in YAML 1.1, other than a string. */
export function haveSameOldType (a: string, b: string): boolean {
  return [oldBoolean, oldDate, oldNumber].some((type) => type.test(a) && type.test(b))
}

/**
 * An invisible character in a place where YAML needs a space. As indentation, it moves nested keys to the top level.
 * After a colon or a hyphen, it turns a map or a list into a text.
 */
export const falseSpace = new RegExp(`(?:^-?|:)${invisible}|${invisible}(?:#|$)`, 'u')

function doubtOfPastedText ({ source, type }: Scalar.Parsed): string | null {
  if (type !== 'PLAIN') return null
  if (typographicQuotes.test(source)) return 'the typographic quotes are read as text. Replace them with ", or write the text in quotes.'
  const found = falseSpace.exec(source)?.[0]
  if (found === undefined) return null
  return `the space ${firstInvisible(found)} is read as text. Replace it with an ordinary space, or write the text in quotes.`
}

/** Returns true for a number of YAML 1.2 that is a string in YAML 1.1, such as `1e3` or `0o17`. */
export function isNewNumber (source: string): boolean {
  return source.startsWith('0o') || (/^[-+\d.]+[eE]/.test(source) && !/\.\d*[eE][-+]/.test(source))
}

/**
 * Returns the text of a number, a boolean or null, and returns strings unchanged.
 *
 * @throws LineError if JSON has no such value
 */
export function textOf (node: Scalar.Parsed): string {
  const { value } = node
  if (value instanceof NumberText) return value.text
  if (value === null || ['string', 'boolean', 'bigint'].includes(typeof value) || Number.isFinite(value)) return String(value)
  throw new LineError(`${node.tag?.replace('tag:yaml.org,2002:', '!!') ?? node.source} is not possible in JSON. Use a string.`, node.range[0])
}

/**
 * Returns a warning if other programs can read a different value, or null.
 *
 * @param version the version that the file declares with `%YAML`
 * @throws LineError if the value loses digits
 */
export function doubtOf (node: Scalar.Parsed, version: string | undefined): string | null {
  const { value, source, tag, type } = node
  const pasted = doubtOfPastedText(node)
  if (pasted !== null) return pasted
  const isNumber = value instanceof NumberText || typeof value === 'bigint' || typeof value === 'number'
  if (isNumber && losesDigits(node, version)) {
    // All versions of YAML agree on the value of these numbers.
    if (/^[-+]?0+[0-7]$/.test(source)) return `${source} is read as the number ${textOf(node)}. Write it in quotes to keep the zeros.`
    const octal = /^[-+]?0[0-7]+$/.test(source) ? `, but is ${parseInt(source, 8)} in YAML 1.1` : ''
    throw new LineError(`${source} would become ${textOf(node)}${octal}. Write it in quotes, or as a plain decimal number.`, node.range[0])
  }
  if (isNumber && /^\+\d{7,}$/.test(source)) return `${source} is read as a number without the plus. Write it in quotes to keep the plus.`
  if (version !== undefined || tag !== undefined || type !== 'PLAIN') return null
  if (isNumber) {
    if (!isNewNumber(source)) return null
    return `${source} is read as a number, but is a string in YAML 1.1. Write it in quotes, or as a plain decimal number.`
  }
  if (oldBoolean.test(source)) return `${source} is read as a string, but is a boolean in YAML 1.1. Write it in quotes, or write true or false.`
  if (oldDate.test(source)) return `${source} is read as a string, but is a date in YAML 1.1. Write it in quotes.`
  if (!oldNumber.test(source)) return null
  return `${source} is read as a string, but is a number in YAML 1.1. Write it in quotes, or as a plain decimal number.`
}

/** Like `doubtOf`, for a key. Few readers of YAML 1.1 take the keys `y` and `n` for booleans. */
export function doubtOfKey (node: Scalar.Parsed, version: string | undefined): string | null {
  const { source, tag, type } = node
  const pasted = doubtOfPastedText(node)
  if (pasted !== null) return pasted
  if (version !== undefined || tag !== undefined || type !== 'PLAIN' || source.length === 1 || !oldBoolean.test(source)) return null
  return `the key ${source} is read as a string, but is a boolean in YAML 1.1. Write it in quotes.`
}

function losesDigits ({ value, source, format }: Scalar.Parsed, version: string | undefined): boolean {
  if (version === '1.1' && format === 'OCT') return false
  // The library reads `1_000.5` of YAML 1.1 as a JavaScript number, which has 15 reliable digits.
  return /^[-+]?0\d/.test(source) || (typeof value === 'number' && source.replace(/\D/g, '').length > 15)
}
