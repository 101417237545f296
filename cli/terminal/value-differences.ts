import { RawJson } from '../../model/json/raw-json.ts'
import { splitMembers } from '../../model/json/envelope.ts'
import { quote } from '../../model/json/scanner.ts'
import { isSealed, readEnvelope, shownValue } from '../../model/sealed/format.ts'
import { hideUnsealed } from '../../presentation/hide-unsealed.ts'

/** Maximum length of a value in a description. */
const shownMax = 60

/** Number of characters that a description shows before the first difference of two long values. */
const contextMax = 20

export interface ValueChanges {
  /** One line for each change, such as `retries: 3 → 5` or `+ timeoutMs: 250`. */
  lines: string[]
  /** Changed strings with line breaks. `name` is the path of the member, or empty for the whole value. */
  texts: Array<{ name: string, before: string, after: string }>
}

/**
 * Finds the differences between two JSON values. Objects are equal if only the order of their members differs.
 *
 * @param findsTexts false to describe strings with line breaks in `lines`, like other values
 * @param lengthMax longer values are shortened
 */
export function valueChanges (before: Buffer, after: Buffer, findsTexts: boolean, lengthMax = shownMax): ValueChanges {
  const shown = (value: Buffer): string => startOf(value.toString(), lengthMax)
  const found: ValueChanges = { lines: [], texts: [] }
  /** @param path names of the parent members, each followed by a full stop */
  function compare (from: Buffer, to: Buffer, path: string): void {
    if (from.equals(to)) return
    const [old, current] = [membersOf(from), membersOf(to)]
    if (old === null || current === null) {
      const texts = findsTexts ? textsOf(from, to) : null
      if (texts !== null) found.texts.push({ name: path.slice(0, -1), ...texts })
      else found.lines.push(`${path === '' ? '' : `${path.slice(0, -1)}: `}${shorten(from.toString(), to.toString(), lengthMax).join(' → ')}`)
      return
    }
    for (const name of new Set([...old.keys(), ...current.keys()])) {
      if (!old.has(name)) found.lines.push(`+ ${path}${name}: ${shown(current.get(name)!)}`)
      else if (!current.has(name)) found.lines.push(`- ${path}${name}`)
      else compare(old.get(name)!, current.get(name)!, `${path}${name}.`)
    }
  }
  if (before.equals(after)) return found
  if (isSealed(before) !== isSealed(after) || isEnvelope(before) || isEnvelope(after)) {
    found.lines.push(hideUnsealed(before.toString(), after.toString()).map((json) => startOf(json, lengthMax)).join(' → '))
  } else {
    compare(before, after, '')
  }
  return found
}

function isEnvelope (value: Buffer): boolean {
  return isSealed(value) && readEnvelope(value.toString()) !== null
}

/** Returns the texts if both values are strings and one of them has a line break. */
function textsOf (from: Buffer, to: Buffer): { before: string, after: string } | null {
  if (from[0] !== quote || to[0] !== quote) return null
  const [before, after] = [JSON.parse(from.toString()) as string, JSON.parse(to.toString()) as string]
  return before !== after && (before.includes('\n') || after.includes('\n')) ? { before, after } : null
}

/** Returns the JSON Patch (RFC 6902) that turns one value into the other. Arrays are replaced as a whole. */
export function jsonPatch (before: Buffer, after: Buffer): RawJson {
  return new RawJson(Buffer.from(`[${patchOperations(before, after, '').join()}]`))
}

function patchOperations (before: Buffer, after: Buffer, path: string): string[] {
  if (before.equals(after)) return []
  const [old, current] = [membersOf(before), membersOf(after)]
  const operation = (op: string, at: string, value?: Buffer): string => (
    `{"op":"${op}","path":${JSON.stringify(at)}${value === undefined ? '' : `,"value":${value.toString()}`}}`)
  if (old === null || current === null) return [operation('replace', path, after)]
  return [...new Set([...old.keys(), ...current.keys()])].flatMap((name) => {
    const [from, to] = [old.get(name), current.get(name)]
    // RFC 6901, section 3.
    const at = `${path}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
    if (from === undefined) return [operation('add', at, to)]
    return to === undefined ? [operation('remove', at)] : patchOperations(from, to, at)
  })
}

/** Returns null if the value is not an object, or has duplicate members. */
function membersOf (value: Buffer): Map<string, Buffer> | null {
  try {
    return splitMembers(value)
  } catch {
    return null
  }
}

/** Shortens two different texts to the part that contains their first difference. */
function shorten (before: string, after: string, lengthMax: number): [string, string] {
  if (lengthMax === Infinity) return [before, after]
  let same = 0
  while (before[same] === after[same]) same++
  const start = same > contextMax ? same - contextMax : 0
  const part = (text: string): string => `${start > 0 ? '…' : ''}${startOf(text.slice(start), lengthMax)}`
  return [part(before), part(after)]
}

/** Returns a value for people: its text, the start of a long text, or the recipients of a sealed value. */
export function startOf (json: string, lengthMax = shownMax): string {
  const text = shownValue(json)
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`
}
