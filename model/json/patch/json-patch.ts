import { Problem } from '../../problem.ts'
import { isEqual } from './equality.ts'
import type { PatchOperation } from './operations.ts'
import { DuplicateMember, JsonObject, type JsonNode, type Tree } from './tree.ts'

/** Thrown if an operation does not fit the value. */
class Mismatch extends Error {}

/** The position that a pointer selects. It has no value if the member or element does not exist. */
type PointerTarget = { parent: JsonNode[], index: number } | { parent: JsonObject, name: string }

/**
 * Applies a JSON Patch (RFC 6902). New members go to the end of their object.
 *
 * @param bytesMax limit for the total size of all copies. Each copy can double the size of the value.
 * @throws Problem PATCH_FAILED, VALUE_TOO_LARGE
 */
export async function applyJsonPatch (
  tree: Tree, target: JsonNode, operations: readonly PatchOperation[], bytesMax: number
): Promise<JsonNode> {
  // With a parent, the whole value is a member like any other.
  const top = new JsonObject([['', target]])
  let copiedBytes = 0

  /** Opens all arrays and objects on the path. */
  async function locate (pointer: string, mustExist: boolean): Promise<PointerTarget> {
    const tokens = pointer.split('/')
    const pathTo = (count: number): string => count === 1 ? 'the value' : quoted(tokens.slice(0, count).join('/'))
    let place: PointerTarget = { parent: top, name: '' }
    for (let at = 1; at < tokens.length; at++) {
      const parent = await tree.open(valueAt(place)!)
      if (typeof parent === 'string') throw new Mismatch(`${pathTo(at)} is not an object or array`)
      replace(place, parent)
      const token = tokens[at]!
      if (parent instanceof JsonObject) {
        place = { parent, name: token.replaceAll('~1', '/').replaceAll('~0', '~') }
      } else {
        place = { parent, index: token === '-' ? parent.length : /^(0|[1-9]\d*)$/.test(token) ? Number(token) : Infinity }
        if (place.index > parent.length) throw new Mismatch(`${pathTo(at)} is an array of length ${parent.length}, and ${quoted(token)} is not a position in it`)
      }
      if (valueAt(place) === undefined && (mustExist || at < tokens.length - 1)) throw new Mismatch(`${pathTo(at + 1)} does not exist`)
    }
    return place
  }

  async function copyOf (node: JsonNode): Promise<string> {
    const bytes = await tree.render(node)
    copiedBytes += bytes.length
    if (copiedBytes > bytesMax) throw new Problem('VALUE_TOO_LARGE', { limit: `${bytesMax} copied bytes`, setting: 'CHANGEWELL_BODY_BYTES_MAX' })
    return bytes.toString()
  }

  async function apply (operation: PatchOperation): Promise<void> {
    const { path } = operation
    if (operation.op === 'add') return add(await locate(path, false), operation.value)
    const place = await locate('from' in operation ? operation.from : path, true)
    const value = valueAt(place)!
    switch (operation.op) {
      case 'remove': return remove(place)
      case 'replace': return replace(place, operation.value)
      case 'copy': {
        const copy = await copyOf(value)
        return add(await locate(path, false), copy)
      }
      case 'move':
        if (operation.from === path) return
        remove(place)
        return add(await locate(path, false), value)
      case 'test':
        if (await isEqual(tree, value, operation.value)) return
        throw new Mismatch(`${path === '' ? 'the key' : quoted(path)} has a different value`)
    }
  }

  for (const [at, operation] of operations.entries()) {
    await tree.pause()
    await apply(operation).catch((error: unknown) => {
      if (!(error instanceof Mismatch || error instanceof DuplicateMember)) throw error
      throw new Problem('PATCH_FAILED', { op: operation.op, reason: error.message }, { pointer: `/${at}` })
    })
  }
  return top.get('')!
}

function valueAt (place: PointerTarget): JsonNode | undefined {
  return 'index' in place ? place.parent[place.index] : place.parent.get(place.name)
}

function replace (place: PointerTarget, value: JsonNode): void {
  if ('index' in place) place.parent[place.index] = value
  else place.parent.set(place.name, value)
}

function add (place: PointerTarget, value: JsonNode): void {
  if ('index' in place) place.parent.splice(place.index, 0, value)
  else place.parent.set(place.name, value)
}

function remove (place: PointerTarget): void {
  if ('index' in place) place.parent.splice(place.index, 1)
  else place.parent.delete(place.name)
}

function quoted (text: string): string {
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}...` : text)
}
