import { ExplainedError } from '../../lib/explained-error.ts'
import { flatten, type FlattenOptions } from '../../formats/config/parse/dotted-keys.ts'
import { fitsMemory } from '../../formats/config/parse/memory.ts'
import { jsonOf, treeOf } from '../../formats/config/parse/tree.ts'
import { memoryBytes } from './available-memory.ts'

/**
 * Returns a key for each nested field of a file.
 *
 * @param members JSON texts by name
 * @param options.advice what avoids the conversion, such as "remove --flatten"
 * @throws ExplainedError
 */
export async function flattenMembers (
  members: Map<string, Buffer>, path: string, options: FlattenOptions & { advice: string }
): Promise<Map<string, Buffer>> {
  const json = Buffer.concat([...members.values()])
  if (json.length > memoryBytes / 8 || !await fitsMemory(json.toString(), 'json', memoryBytes)) {
    throw new ExplainedError(`${path} has too many values for the available memory. Split the file, or ${options.advice}.`)
  }
  try {
    const flat = flatten(new Map([...members].map(([name, data]) => [name, treeOf(data.toString())])), options)
    return new Map([...flat].map(([key, tree]) => [key, Buffer.from(jsonOf(tree))]))
  } catch (error) {
    throw new ExplainedError(error instanceof RangeError ? `${path} has too many nested levels.` : `${path}: ${(error as Error).message}`)
  }
}
