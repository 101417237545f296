import { basename, join, relative, sep } from 'node:path'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { isWithin, parentOf } from '../../../model/names.ts'
import { nameOf } from '../../api/item.ts'
import { nameOfStem, stemsOf } from '../file-names.ts'
import { deferredChangesOf, isRemoval, type Plan } from '../plan.ts'
import type { Folder } from './read-folder.ts'
import { intendedTenant } from './tenant-file.ts'

/** Names the ignored files that are probably configuration. */
export function ignoredWarnings ({ ignored, hidden, isSpring }: Folder): string[] {
  const unknown = ignored.filter((file) => /\.\w+$/.test(file) && !/\.(md|txt)$/i.test(file))
  // Other hidden files, such as .gitlab-ci.yml, belong to tools.
  const variables = hidden.filter((file) => /^\.env(\.|$)/i.test(basename(file)))
    .filter((file) => !/\.(example|sample|template)$/i.test(file))
  const kind = isSpring ? 'in subfolders or with an unknown format' : 'with an unknown format'
  const advice = 'To apply one, name it after its collection, such as web.env or production/web.env'
  return [
    ...unknown.length > 0 ? [`files ${kind} are ignored: ${shortList(unknown)}`] : [],
    ...variables.length > 0 && !isSpring ? [`hidden files are ignored: ${shortList(variables)}. ${advice}`] : [],
  ].map(escapeLine)
}

/** Returns why a folder is probably not meant for its tenant, or null. */
export async function placeDoubt ({ path, top, tree }: Folder): Promise<string | null> {
  const intended = await intendedTenant(path)
  if (intended !== undefined) return intended === top ? null : `${path} is meant for the tenant ${intended}, not for ${top}`
  // People also name the repository instead of the folder in it.
  for (const tenant of tree.keys()) {
    if (parentOf(tenant) !== top) continue
    const folder = join(path, tenant.slice(top.length + 1))
    const named = await intendedTenant(folder).catch(() => undefined)
    if (named !== undefined && named !== tenant) return `${folder} is meant for the tenant ${named}, not for ${tenant}`
  }
  return null
}

/** Returns why the deletions of a plan are probably a mistake, or null. */
export function deletionDoubt (plan: Plan, folder: Folder): string | null {
  const { path, top, tree, sources, ignored, empty } = folder
  const removals = plan.changes.concat(deferredChangesOf(plan)).filter(isRemoval)
  if (removals.length === 0) return null
  if ([...tree.values()].every(({ size }) => size === 0)) return `${path} contains no collection`
  // Git removes a folder with its last file, but leaves an empty one for a submodule.
  for (const subfolder of empty) {
    const tenant = [top, ...relative(path, subfolder).normalize('NFC').split(sep).map(nameOfStem)].join('/')
    if (!removals.some((change) => isWithin(change.tenant, tenant))) continue
    return `${subfolder} is empty, like a submodule that is not checked out, so the tenant ${tenant} would be deleted`
  }
  if (removals.length > plan.common) return `${path} lacks more than half of ${top}`
  const hidden = ignored.find((file) => basename(file).startsWith('_tenant.'))
  if (hidden !== undefined && removals.some(({ type }) => type === 'collection-update')) {
    return `${hidden} has an unknown format, so sharing or schemas would be removed`
  }
  for (const { type, tenant, collection } of removals) {
    const source = type === 'delete' ? sources.get(tenant)?.files.get(collection!) : undefined
    if (source?.isBlank) return `${source.path} is empty, without even a comment, so all its keys would be deleted`
    if (type !== 'collection-delete' || ignored.length === 0) continue
    const names = [...tenant.split('/').slice(top.split('/').length), collection!]
    const stem = join(...names.map((name) => stemsOf([name]).get(name)!))
    const file = ignored.find((file) => [`${stem}.`, stem + sep].some((start) => `${relative(path, file)}.`.startsWith(start)))
    if (file !== undefined) return `${file} has an unknown format, so the collection ${nameOf(tenant, collection)} would be deleted`
  }
  return null
}
