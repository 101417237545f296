import { invalidField } from '../../problem.ts'
import { isObject, type JsonObject, type Tree } from './tree.ts'

const operationNames = ['add', 'remove', 'replace', 'move', 'copy', 'test'] as const

/** One operation of a JSON Patch. `path` and `from` are valid JSON pointers (RFC 6901). `value` is JSON text. */
export type PatchOperation =
  { op: 'add' | 'replace' | 'test', path: string, value: string } |
  { op: 'move' | 'copy', path: string, from: string } |
  { op: 'remove', path: string }

/** The limit for other strings in a request. Splitting a much longer pointer would block the event loop. */
const pointerLengthMax = 128 * 1024

/**
 * Reads and checks a JSON Patch (RFC 6902, section 4). Ignores unknown members, as the RFC requires.
 *
 * @throws Problem INVALID_FIELD
 * @throws DuplicateMember
 */
export async function readOperations (tree: Tree, text: string, operationsMax: number): Promise<PatchOperation[]> {
  if (!text.startsWith('[')) {
    throw invalidField('body', 'must be a list of operations. To send only the changed fields, use application/merge-patch+json')
  }
  const items = await tree.open(text) as string[]
  if (items.length > operationsMax) throw invalidField('body', `must have at most ${operationsMax} operations (CHANGEWELL_BATCH_CHANGES_MAX)`)
  const operations: PatchOperation[] = []
  for (const [at, item] of items.entries()) {
    if (!isObject(item)) throw invalidField(`/${at}`, 'must be an object with "op" and "path"')
    operations.push(operationOf(await tree.open(item) as JsonObject, `/${at}`))
  }
  return operations
}

function operationOf (members: JsonObject, field: string): PatchOperation {
  const op = operationNames.find((name) => name === stringOf(members, 'op'))
  if (op === undefined) throw invalidField(`${field}/op`, `must be one of ${operationNames.join(', ')}`)
  const path = pointerOf(members, 'path', field)
  if (op === 'remove') {
    if (path === '') throw invalidField(`${field}/path`, 'must not be empty. To remove the whole value, delete the key')
    return { op, path }
  }
  if (op === 'move' || op === 'copy') {
    const from = pointerOf(members, 'from', field)
    if (op === 'move' && path.startsWith(`${from}/`)) throw invalidField(`${field}/path`, 'must not be inside the value that is moved')
    return { op, path, from }
  }
  const value = members.get('value') as string | undefined
  if (value === undefined) throw invalidField(`${field}/value`, `is required for ${op}`)
  return { op, path, value }
}

function pointerOf (members: JsonObject, name: string, field: string): string {
  const pointer = stringOf(members, name)
  if (pointer === null || /^[^/]|~(?![01])/.test(pointer)) {
    throw invalidField(`${field}/${name}`, 'must be a JSON pointer such as "/servers/0/host". In a name, write ~ as ~0 and / as ~1')
  }
  if (pointer.length > pointerLengthMax) throw invalidField(`${field}/${name}`, `must have at most ${pointerLengthMax} characters`)
  return pointer
}

function stringOf (members: JsonObject, name: string): string | null {
  const text = members.get(name) as string | undefined
  return text?.startsWith('"') === true ? JSON.parse(text) as string : null
}
