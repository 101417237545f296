/* The file of a merged collection has nested fields. The cluster has one key for each of them. */
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { namesOfKey, nest } from '../../../formats/config/parse/dotted-keys.ts'
import { jsonOf, treeOf, type Tree } from '../../../formats/config/parse/tree.ts'
import { flattenMembers } from '../../files/flatten-members.ts'
import { formatOf } from '../../files/format.ts'
import type { CollectionSource } from '../source-file.ts'

type Members = Map<string, Buffer>

/** @throws ExplainedError */
export function keysOfFields (members: Members, path: string): Promise<Members> {
  return flattenMembers(members, path, { keepDots: true, advice: 'remove its collection from "merged"' })
}

/** @throws ExplainedError */
export async function mergedSource (file: CollectionSource): Promise<CollectionSource> {
  const { path, isBlank = false } = file
  if (formatOf(path) === 'properties') {
    throw new ExplainedError(`${path}: the collection is listed in "merged", but this format has no nested fields. ` +
      'Convert the file to YAML, or remove the name from the list.')
  }
  const members = await keysOfFields(file.members, path)
  return { path, isBlank, members, placeOf: (key, ...steps) => file.placeOf(...namesOfKey(String(key)), ...steps) }
}

/**
 * The inverse of `keysOfFields`.
 *
 * @param old the members of the existing file, whose order stays
 * @throws ExplainedError if one key is a field of another
 */
export function fieldsOfKeys (keys: Members, old: Members | null | undefined, collectionName: string): Members {
  try {
    const fields = nest([...keys].map(([key, json]) => ({ key, json: json.toString() })))
    const earlier = new Map([...old ?? []].map(([name, json]) => [name, treeOf(json.toString())]))
    return new Map([...inOrderOf(earlier, fields)].map(([name, tree]) => [name, Buffer.from(jsonOf(tree))]))
  } catch (error) {
    throw new ExplainedError(escapeLine(`nothing was written, because in ${collectionName}, ${(error as Error).message}`))
  }
}

function inOrderOf (old: Tree | undefined, fields: Map<string, Tree>): Map<string, Tree> {
  if (!(old instanceof Map)) return fields
  const names = new Set([...old.keys(), ...fields.keys()].filter((name) => fields.has(name)))
  return new Map([...names].map((name) => {
    const tree = fields.get(name)!
    return [name, tree instanceof Map ? inOrderOf(old.get(name), tree) : tree]
  }))
}
