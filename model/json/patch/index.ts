import { Problem } from '../../problem.ts'
import { checkEncoding } from '../envelope.ts'
import { OpaqueReader } from '../opaque-reader.ts'
import { endOfBody, Scanner } from '../scanner.ts'
import { applyJsonPatch } from './json-patch.ts'
import { applyMergePatch, checkMergePatch } from './merge-patch.ts'
import { readOperations } from './operations.ts'
import { DuplicateMember, Tree } from './tree.ts'

export const patchTypes = ['application/merge-patch+json', 'application/json-patch+json'] as const

export type PatchType = typeof patchTypes[number]

export interface PatchLimits {
  /** Maximum size of the result. A value that is already larger can be patched if it does not grow. */
  bytesMax: number
  /** Maximum nesting depth of the result. */
  depthMax: number
  /** Maximum number of operations in a JSON Patch. */
  operationsMax: number
}

export interface Patch {
  /** The JSON text of the patch, without white space between tokens. */
  text: Buffer
  /**
   * Returns the new value. All parts that the patch does not change keep their exact text. Can be called repeatedly.
   *
   * @param value valid JSON without white space between tokens
   * @throws Problem PATCH_FAILED, VALUE_TOO_LARGE
   */
  apply: (value: Buffer) => Promise<Buffer>
}

/**
 * Checks a JSON Merge Patch (RFC 7396) or a JSON Patch (RFC 6902). The result keeps only the text, because an opened
 * patch needs many times more memory, and it may have to wait.
 *
 * @throws Problem INVALID_JSON, INVALID_FIELD
 */
export async function readPatch (type: PatchType, body: Buffer, limits: PatchLimits): Promise<Patch> {
  const isMerge = type === 'application/merge-patch+json'
  const reader = new Tree()
  checkEncoding(body)
  // The values of a JSON Patch are inside a list and an operation.
  const text = await compact(reader, body, limits.depthMax + (isMerge ? 0 : 2))
  try {
    if (isMerge) await checkMergePatch(reader, text.toString())
    else await readOperations(reader, text.toString(), limits.operationsMax)
  } catch (error) {
    throw error instanceof DuplicateMember ? new Problem('INVALID_JSON', { reason: error.message }) : error
  }

  async function apply (value: Buffer): Promise<Buffer> {
    const tree = new Tree()
    const bytesMax = Math.max(limits.bytesMax, value.length)
    const [target, patch] = [value.toString(), text.toString()]
    const result = await tree.render(isMerge
      ? await applyMergePatch(tree, target, patch)
      : await applyJsonPatch(tree, target, await readOperations(tree, patch, limits.operationsMax), bytesMax))
    if (result.length > bytesMax) throw new Problem('VALUE_TOO_LARGE', { limit: `${limits.bytesMax} bytes`, setting: 'CHANGEWELL_BODY_BYTES_MAX' })
    // The result is valid JSON, so only its depth can cause an error.
    return await compact(tree, result, limits.depthMax).catch((cause: unknown) => {
      throw new Problem('VALUE_TOO_LARGE', { limit: `${limits.depthMax} nested levels`, setting: 'CHANGEWELL_JSON_DEPTH_MAX' }, { cause })
    })
  }

  return { text, apply }
}

/** Checks the syntax and the depth of JSON text in slices, and removes white space between tokens. */
async function compact (tree: Tree, text: Buffer, depthMax: number): Promise<Buffer> {
  const scanner = new Scanner(text)
  const reader = new OpaqueReader(scanner, depthMax)
  for (;;) {
    await tree.pause()
    const value = reader.read(Math.min(scanner.at + 64 * 1024, text.length))
    if (value === null) continue
    if (scanner.next() !== endOfBody) scanner.fail('unexpected content after the value')
    return value.bytes
  }
}
