import { ExplainedError } from '../../../lib/explained-error.ts'

const escapes: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * Returns a line of a Java .properties file. The line is ASCII, because Java reads either ISO 8859-1 or UTF-8.
 *
 * @param json JSON text of the value
 * @throws ExplainedError for an object, a list and null
 */
export function renderProperty (key: string, json: string, warn: (warning: string) => void): string {
  if (/^[[{n]/.test(json)) {
    throw new ExplainedError(`the value of ${JSON.stringify(key)} is an object, a list or null. A .properties file can contain only strings. ` +
      'Use a .json or .yaml file.')
  }
  const isString = json.startsWith('"')
  if (!isString) warn(`the value of ${JSON.stringify(key)} is written as a string, because a .properties file has no other types.`)
  return `${escape(key, /[\\ =:]|^[#!]/g)}=${escape(isString ? JSON.parse(json) as string : json, /\\|^ /g)}\n`
}

function escape (text: string, special: RegExp): string {
  return text.replace(special, '\\$&')
    .replace(/[^ -~]/g, (character) => escapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
