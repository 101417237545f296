/* The file that OpenFeature's flagd providers read. One invalid flag makes a provider refuse the whole file. */
import { ExplainedError } from '../../../lib/explained-error.ts'
import { jsonOf, treeOf, type Members, type Tree } from '../../../formats/config/parse/tree.ts'
import type { KeyValue } from '../../sealing/opener.ts'

const members = ['state', 'variants', 'defaultVariant', 'targeting', 'metadata']

/** Files of flagd have these members, but no evaluation uses them. The Python provider refuses the first two. */
const omitted = ['description', 'key', 'source', 'selector']

/**
 * Returns the members of the file, with one flag for each key.
 *
 * @throws ExplainedError if the provider for Node.js, Python or Go would refuse the file
 */
export function flagFileOf (values: KeyValue[]): KeyValue[] {
  const flags = values.map(({ key, data }) => {
    try {
      const flag = treeOf(data)
      assertFlag(flag)
      for (const name of omitted) flag.delete(name)
      return `${JSON.stringify(key)}:${jsonOf(flag)}`
    } catch (error) {
      throw new ExplainedError(`the flag ${JSON.stringify(key)} is invalid: ${(error as Error).message}`)
    }
  })
  return [{ key: 'flags', data: `{${flags.join()}}` }]
}

function assertFlag (flag: Tree): asserts flag is Members {
  if (!(flag instanceof Map)) throw new Error('it must be an object with "state" and "variants"')
  const unknown = [...flag.keys()].find((name) => !members.includes(name) && !omitted.includes(name))
  if (unknown !== undefined) throw new Error(`${JSON.stringify(unknown)} is unknown. Use only ${members.join(', ')} and description.`)

  const state = scalarOf(flag.get('state'))
  if (state !== 'ENABLED' && state !== 'DISABLED') throw new Error('"state" must be "ENABLED" or "DISABLED"')

  const variants = flag.get('variants')
  if (!(variants instanceof Map) || variants.size === 0) throw new Error('"variants" must be an object with at least one member')
  const names: unknown[] = [...variants.keys()]
  const defaultVariant = scalarOf(flag.get('defaultVariant'))
  // flagd writes an empty text for a flag without a default variant.
  if (![...names, null, ''].includes(defaultVariant)) throw new Error(`"defaultVariant" must be one of ${JSON.stringify(names)}`)

  if (flag.has('targeting') && !(flag.get('targeting') instanceof Map)) throw new Error('"targeting" must be an object')
  if (!isMetadata(flag.get('metadata') ?? new Map())) throw new Error('"metadata" must be an object of named strings, numbers and booleans')
  if (hasHugeNumber(flag)) throw new Error('a number exceeds the range of a 64-bit float')
}

/** Returns null for a missing value, and undefined for an object or an array. */
function scalarOf (tree: Tree = 'null'): unknown {
  return typeof tree === 'string' ? JSON.parse(tree) : undefined
}

function isMetadata (tree: Tree): boolean {
  return tree instanceof Map && [...tree].every(([name, value]) => name !== '' && scalarOf(value) != null)
}

function hasHugeNumber (tree: Tree): boolean {
  return typeof tree === 'string' ? Math.abs(Number(tree)) === Infinity : [...tree.values()].some(hasHugeNumber)
}
