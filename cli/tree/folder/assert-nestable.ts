import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { keyOfNames, namesOfKey } from '../../../formats/config/parse/dotted-keys.ts'
import { nameOf } from '../../api/item.ts'
import type { Plan } from '../plan.ts'
import type { Folder } from './read-folder.ts'

/**
 * Rejects a plan that would leave a merged collection with both `db` and `db.port`, because `sync --nest` could not
 * write it.
 */
export function assertNestable ({ kept, held }: Pick<Plan, 'kept' | 'held'>, { tree, sources }: Folder): void {
  const parents = new Map<object, Set<string>>()
  const heldDeletions = held.map(({ change }) => change).filter(({ type }) => type === 'delete')
  const conflicts = [...kept, ...heldDeletions].filter(({ tenant, collection = '', key, before }) => {
    const values = tree.get(tenant)?.get(collection)?.values
    if (key === undefined || values === undefined || !sources.get(tenant)!.merged.includes(collection)) return false
    if (!parents.has(values)) parents.set(values, new Set([...values.keys()].flatMap(parentsOf)))
    const blocks = (json: Buffer | undefined): boolean => json !== undefined && json.toString() !== '{}'
    return (parents.get(values)!.has(key) && blocks(before)) ||
      parentsOf(key).some((parent) => blocks(values.get(parent)?.data))
  })
  if (conflicts.length === 0) return
  const names = shortList(conflicts.map(({ tenant, collection, key }) => nameOf(tenant, collection, key)))
  throw new ExplainedError(escapeLine(`nothing was written, because fields of the folder take the place of these keys: ${names}. ` +
    `To delete the keys, add ${heldDeletions.length > 0 ? '--overwrite with their names' : '--delete'}.`))
}

function parentsOf (key: string): string[] {
  const names = namesOfKey(key)
  return names.slice(1).map((_, at) => keyOfNames(names.slice(0, at + 1)))
}
