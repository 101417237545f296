import type { ErrorObject } from 'ajv'
import type { Fault } from '../../../../model/schema-violation.ts'
import { canonicalValue, parseExactly, pointerOf, startOfText, type ExactJson } from './exact-json.ts'

/** Limit for each text in a fault. The database stores the faults of a queued write. */
const lengthMax = 200

/** Converts errors of Ajv, at most `countMax`. */
export function faultsOf (errors: readonly ErrorObject[], json: ExactJson, countMax: number): Fault[] {
  const faults = new Map<string, Fault>()
  for (const { keyword, instancePath, params, message = '', propertyName } of errors) {
    if (faults.size >= countMax) break
    // `if` only repeats that `then` or `else` has failed. An error of a name is followed by `propertyNames`.
    if (keyword === 'if' || propertyName !== undefined) continue
    const member: string | undefined = params.additionalProperty ?? params.unevaluatedProperty ?? params.propertyName
    const path = instancePath.split('/').slice(1).map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
    const isRefused = member !== undefined || keyword === 'false schema'
    const text = keyword === 'propertyNames' ? 'has a name that is not allowed' : isRefused ? 'is not allowed' : message
    const fault = faultAt(member === undefined ? path : [...path, member], keyword.replace(' schema', ''),
      keyword === 'type' ? text.replaceAll(',', ' or ') : text.replace('must NOT', 'must not'), json)
    faults.set(`${fault.rule} ${fault.message} ${fault.pointer}`, fault)
  }
  return [...faults.values()]
}

/** Programs disagree about which of two members with the same name counts, so no schema accepts such a value. */
export function duplicateFault (json: ExactJson): Fault {
  return faultAt(json.duplicate!, 'duplicateMember', 'must not appear twice', json)
}

function faultAt (
  path: ReadonlyArray<string | number>, rule: string, message: string, { value: root, numbers }: ExactJson
): Fault {
  const part = path.reduce((parent, name) => (
    Object.hasOwn(parent ?? {}, name) ? (parent as Record<string, unknown>)[name] : null), root)
  const fault = { pointer: cut(pointerOf(path), 5 * lengthMax), rule, message: cut(message, 2 * lengthMax) }
  const text = startOfText(part, numbers, lengthMax)
  if (text.length > lengthMax) return { ...fault, excerpt: cut(text, lengthMax) }
  const value: unknown = JSON.parse(text)
  const rounded = parseExactly(JSON.stringify(value))
  const isExact = canonicalValue(rounded.value, rounded.numbers) === canonicalValue(part, numbers)
  return isExact ? { ...fault, value } : { ...fault, excerpt: text }
}

function cut (text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length).replace(/[\ud800-\udbff]$/, '')}...`
}
