import { inspect } from 'node:util'

// JSON omits members that are undefined. A write without its key or condition would then have a different meaning, so
// these functions check what TypeScript cannot check at run time.

/** @throws TypeError unless the value is a text that is not empty */
export function assertName (what: string, value: unknown): void {
  if (typeof value !== 'string' || value === '') throw new TypeError(`${what} must be a text, but it is ${value === '' ? 'empty' : String(value)}`)
}

/** @throws TypeError if a member of the object is undefined */
export function assertDefined (members: object): void {
  for (const [name, value] of Object.entries(members)) {
    if (value !== undefined) continue
    const solution = name === 'ifRevision' ? 'Use 0 if the key must not exist.' : 'Omit it, or set a value.'
    throw new TypeError(`${name} must not be undefined. ${solution}`)
  }
}

/** @throws TypeError unless the options are an object that has only these members */
export function assertOptions (options: unknown, names: string[]): void {
  if (typeof options !== 'object' || options === null) throw new TypeError(`The options must be an object, but they are ${inspect(options)}`)
  const unknown = Object.keys(options).find((name) => !names.includes(name))
  if (unknown !== undefined) throw new TypeError(`The option "${unknown}" does not exist. The options are ${names.join(', ')}.`)
}

/** @throws TypeError unless the value is an integer */
export function assertInteger (what: string, value: unknown): void {
  if (!Number.isSafeInteger(value)) throw new TypeError(`${what} must be an integer, but it is ${inspect(value)}`)
}

/** @throws RangeError if a timer does not support this time */
export function assertTimeout (timeoutMs: number, name = 'timeoutMs'): void {
  if (!(timeoutMs > 0 && timeoutMs < 2 ** 31)) throw new RangeError(`${name} must be between 1 and 2147483647, but it is ${timeoutMs}`)
}

/** @throws RangeError if a timer does not support this time */
export function assertDelay (name: string, ms: number): void {
  if (!(ms >= 0 && ms < 2 ** 31)) throw new RangeError(`${name} must be between 0 and 2147483647, but it is ${ms}`)
}
