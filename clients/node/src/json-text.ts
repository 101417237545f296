/**
 * A JSON text that is written as it is. Use it to keep all digits of a number, for example
 * `new RawJson('12345678901234567890')`.
 */
export class RawJson {
  readonly text: string

  /** @throws SyntaxError if the text is not valid JSON */
  constructor (text: string) {
    JSON.parse(text)
    // Each write is one line. Line feeds in strings are escaped, so these are white space.
    this.text = text.replace(/[\r\n]/g, ' ')
      // UTF-8 cannot encode unpaired surrogates.
      .replace(/\p{Surrogate}/gu, (unit) => JSON.stringify(unit).slice(1, -1))
  }
}

/**
 * Converts a value to JSON.
 *
 * @throws TypeError if the JSON text would not contain the value
 */
export function jsonTextOf (value: unknown): string {
  if (value instanceof RawJson) return value.text
  const text = JSON.stringify(value) as string | undefined
  if (text === undefined) throw new TypeError('The value cannot be converted to JSON')
  // JSON.stringify replaces some values with null or {}. Checking all members is slow, so other texts are not checked.
  if (/null|\{\}/.test(text)) JSON.stringify(value, assertConvertible)
  return text
}

/** Converts a name to a JSON string. Most names need no escapes, and this check is faster than `JSON.stringify`. */
export function quote (name: string): string {
  return /[^\w./:-]/.test(name) ? JSON.stringify(name) : `"${name}"`
}

const emptyInJson = /^\[object (Map|Set|Promise|Error|RegExp)\]$/

/** @param value the result of `toJSON`, if the member has this method */
function assertConvertible (this: any, name: string, value: unknown): unknown {
  const original = this[name]
  const isNull = (typeof value === 'number' && !Number.isFinite(value)) || (value === null && original !== null) ||
    (value === undefined && Array.isArray(this))
  if (!isNull && !emptyInJson.test(Object.prototype.toString.call(value))) return value
  const place = name === '' ? 'The value' : `The member ${JSON.stringify(name)} of the value`
  throw new TypeError(`${place} cannot be converted to JSON, because it is ${String(original)}`)
}
