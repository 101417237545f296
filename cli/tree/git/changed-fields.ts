import { hash } from 'node:crypto'
import { isSealed } from '../../../model/sealed/format.ts'

/** Returns true for a list, and for an object that is not a sealed value. */
export function hasFields (json: Buffer | undefined): json is Buffer {
  return json !== undefined && /^[[{]/.test(json.toString('latin1', 0, 1)) && !isSealed(json)
}

/**
 * Returns a short hash for each field that a write sets or removes, and for each element that it adds to a list or
 * removes. The hashes of two writes from the same state are equal if they make the same change.
 *
 * @param countMax with more changes, the result is empty
 */
export function changedFields (before: Buffer | undefined, after: Buffer, countMax = Infinity): string[] {
  const [earlier, later] = [fieldsOf(before), fieldsOf(after)]
  const changed = [...new Set([...earlier.keys(), ...later.keys()])]
    .filter((path) => earlier.get(path) !== later.get(path))
  return changed.length > countMax ? [] : changed.map((path) => hash('sha256', `${path} ${later.get(path)}`, 'base64url').slice(0, 4))
}

function fieldsOf (json: Buffer | undefined): Map<string, string> {
  const fields = new Map<string, string>()
  // The loop also visits the values that it adds.
  const values: Array<[string, unknown]> = json === undefined ? [] : [['', JSON.parse(json.toString())]]
  for (const [path, value] of values) {
    if (Array.isArray(value)) for (const element of value) fields.set(`${path}[${JSON.stringify(element)}`, '')
    else if (typeof value !== 'object' || value === null) fields.set(path, JSON.stringify(value))
    else for (const [name, member] of Object.entries(value)) values.push([path + JSON.stringify(name), member])
  }
  return fields
}
