import { Problem } from '../../problem.ts'
import { DuplicateMember, isObject, type JsonNode, type JsonObject, type Tree } from './tree.ts'

/**
 * Applies a JSON Merge Patch (RFC 7396, section 2). New members go to the end of their object. Each merged member
 * becomes text again at once, so only the objects on one path are open.
 *
 * @param patch text that has passed `checkMergePatch`
 * @throws Problem PATCH_FAILED
 */
export async function applyMergePatch (tree: Tree, target: JsonNode, patch: string): Promise<JsonNode> {
  if (!isObject(patch)) return patch
  const merged = await tree.open(isObject(target) ? target : '{}').catch((error: unknown) => {
    throw error instanceof DuplicateMember ? new Problem('PATCH_FAILED', { reason: error.message }) : error
  }) as JsonObject
  for (const [name, value] of await tree.open(patch) as Map<string, string>) {
    if (value === 'null') merged.delete(name)
    else {
      const member = await applyMergePatch(tree, merged.get(name) ?? 'null', value)
      merged.set(name, typeof member === 'string' ? member : (await tree.render(member)).toString())
    }
    await tree.pause()
  }
  return merged
}

/**
 * Checks all objects of a merge patch, except those in arrays.
 *
 * @throws DuplicateMember
 */
export async function checkMergePatch (tree: Tree, text: string): Promise<void> {
  if (!isObject(text)) return
  for (const value of (await tree.open(text) as Map<string, string>).values()) {
    await checkMergePatch(tree, value)
    await tree.pause()
  }
}
