/** Violations of schemas, and their places in the text of an editor. */
import type { CheckedValue } from '../../../presentation/responses.ts'
import { stringOr } from '../../../model/json/json-text.ts'
import type { Violation } from '../../../model/schema-violation.ts'
import { call, url } from '../../api/call.ts'
import { fromMarkers } from './invisible.ts'
import type { Place } from '../../api/keys.ts'

/** Returns the violations that saving a value would cause. */
export async function checkValue (
  { tenant, collection }: Place, key: string, json: string, signal: AbortSignal
): Promise<Violation[]> {
  const response = await call(url`tenants/${tenant}/collections/${collection}/keys/${key}/check`, { method: 'POST', body: `{"data":${json}}`, signal })
  return (await response.json() as CheckedValue).violations
}

export interface Span {
  /** Offsets of the value in the text. An object or a list has only its opening bracket. */
  start: number
  end: number
  /** The first line is 1. */
  line: number
}

/**
 * Finds the values of JSON Pointers (RFC 6901) in valid JSON with markers. A pointer to a missing value gets the
 * nearest value that would contain it.
 */
export function spansOf (text: string, pointers: string[]): Span[] {
  const wanted = new Set(pointers.flatMap(ancestorsOf))
  const found = new Map<string, Span>()
  /** For each open bracket: its pointer, and the index or name of the current value. Null before a name. */
  const open: { pointer: string, step: number | string | null }[] = []
  let line = 1
  for (const { 0: token, index } of text.matchAll(stringOr(/[[\]{},\n]|[\w.+-]+/))) {
    const parent = open.at(-1)
    if (token === '\n') line++
    else if (token === ']' || token === '}') open.pop()
    else if (token === ',') parent!.step = typeof parent!.step === 'number' ? parent!.step + 1 : null
    else if (parent?.step === null) parent.step = (JSON.parse(fromMarkers(token)) as string).replaceAll('~', '~0').replaceAll('/', '~1')
    else {
      const pointer = parent === undefined ? '' : `${parent.pointer}/${parent.step}`
      if (wanted.has(pointer)) found.set(pointer, { start: index, end: index + token.length, line })
      if (token === '[' || token === '{') open.push({ pointer, step: token === '[' ? 0 : null })
    }
  }
  return pointers.map((pointer) => found.get(ancestorsOf(pointer).findLast((ancestor) => found.has(ancestor))!)!)
}

/** Returns '', '/a' and '/a/b' for '/a/b'. */
function ancestorsOf (pointer: string): string[] {
  return pointer.split('/').map((_, at, steps) => steps.slice(0, at + 1).join('/'))
}
