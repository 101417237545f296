import { join, relative, sep } from 'node:path'
import { nameOf } from '../api/item.ts'
import { stemsOf } from './file-names.ts'
import { isRemoval, type Plan } from './plan.ts'
import type { Folder } from './read-folder.ts'

/**
 * Returns why the deletions of a plan are probably a mistake, or null.
 *
 * @param intended the tenant that the folder names
 */
export function deletionDoubt (plan: Plan, folder: Folder, intended: string | undefined): string | null {
  const { path, top, tree, ignored } = folder
  const removals = plan.changes.filter(isRemoval)
  if (removals.length === 0) return null
  if (intended !== undefined && intended !== top) return `${path} is meant for the tenant ${intended}, not for ${top}`
  if ([...tree.values()].every(({ size }) => size === 0)) return `${path} contains no collection`
  if (removals.length > plan.common) return `${path} lacks more than half of ${top}`
  for (const { type, tenant, collection } of removals) {
    if (type !== 'collection-delete' || ignored.length === 0) continue
    const names = [...tenant.split('/').slice(top.split('/').length), collection!]
    const stem = join(...names.map((name) => stemsOf([name]).get(name)!))
    const file = ignored.find((file) => [`${stem}.`, stem + sep].some((start) => `${relative(path, file)}.`.startsWith(start)))
    if (file !== undefined) return `${file} has an unknown format, so the collection ${nameOf(tenant, collection)} would be deleted`
  }
  return null
}
