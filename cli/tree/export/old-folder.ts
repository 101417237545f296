import { realpath, stat } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTextFile } from '../../../formats/config/file-names.ts'
import { parentOf } from '../../../model/names.ts'
import { listFolder } from '../../files/list-folder.ts'
import { nameOfStem, stemOfFile, tenantStem } from '../file-names.ts'
import { OldFile } from './old-file.ts'
import { SourceFile } from '../source-file.ts'
import { emptySettings, intendedTenant, parseSettings, type TenantSettings } from '../folder/tenant-file.ts'

/** The folder of a tenant before an export. */
export interface OldTenant {
  path: string
  settings: TenantSettings
  settingsFile?: OldFile
  /** By collection. */
  files: Map<string, OldFile>
}

/**
 * Returns true if the file of a collection has nested fields for its dotted keys.
 *
 * @param above the result of `mergedAbove`
 */
export function isMergedIn (tenants: Map<string, OldTenant>, above: string[], tenant: string, name: string): boolean {
  if (tenant === '') return above.includes(name)
  const isListed = tenants.get(tenant)?.settings.merged.includes(name) === true
  return isListed || isMergedIn(tenants, above, parentOf(tenant), name)
}

/**
 * Reads the files that `readFolder` would read. Unlike that function, it accepts invalid files of collections.
 *
 * @param above the result of `mergedAbove`
 * @returns the tenants by their full names, parents first
 * @throws ExplainedError if the export must not write to the folder; any error of the file system
 */
export async function readOldFolder (
  folder: string, top: string, above: string[]
): Promise<Map<string, OldTenant>> {
  const paths = await listOwnFiles(folder)
  if (paths.length > 0 && await intendedTenant(folder) !== top) {
    throw new ExplainedError(`${folder} has files that the export would replace or remove, such as ${paths[0]}. ` +
      `Choose another folder. If this one is meant for ${top}, set the field "tenant" in its file ${tenantStem}.yaml.`)
  }
  const tenants = new Map<string, OldTenant>([[top, { path: join(folder, '.'), settings: emptySettings(), files: new Map() }]])
  const nameOf = (tenant: string, stem: string): string => (
    tenants.get(tenant)!.settings.names.get(stem) ?? nameOfStem(stem))
  function tenantOf (directory: string): string {
    if (directory === '.') return top
    const parent = tenantOf(dirname(directory))
    const [tenant, path] = [`${parent}/${nameOf(parent, basename(directory).normalize('NFC'))}`, join(folder, directory)]
    if (!tenants.has(tenant)) tenants.set(tenant, { path, settings: emptySettings(), files: new Map() })
    if (tenants.get(tenant)!.path !== path) throw repeated(path, tenants.get(tenant)!.path, 'tenant')
    return tenant
  }
  const isSettings = (path: string): boolean => stemOfFile(basename(path)) === tenantStem
  // The settings of a tenant can rename its files and its subfolders.
  for (const path of paths.filter(isSettings).sort((a, b) => a.split(sep).length - b.split(sep).length)) {
    const tenant = tenantOf(dirname(path))
    const old = tenants.get(tenant)!
    if (old.settingsFile !== undefined) throw repeated(join(folder, path), old.settingsFile.path, 'tenant')
    const { settings, faults } = await parseSettings(await SourceFile.read(join(folder, path), () => {}))
    if (faults.length > 0) throw new ExplainedError(faults.join('\n'))
    old.settings = settings
    old.settingsFile = await OldFile.read(join(folder, path), { tenant })
  }
  for (const path of paths.filter((path) => !isSettings(path))) {
    const tenant = tenantOf(dirname(path))
    const [{ files }, collection] = [tenants.get(tenant)!, nameOf(tenant, stemOfFile(basename(path)))]
    if (files.has(collection)) throw repeated(join(folder, path), files.get(collection)!.path, 'collection')
    const isMerged = isMergedIn(tenants, above, tenant, collection)
    files.set(collection, await OldFile.read(join(folder, path), { tenant, collection, isMerged }))
  }
  return tenants
}

function repeated (path: string, other: string, noun: string): ExplainedError {
  return new ExplainedError(`${other} and ${path} describe the same ${noun}. Remove one of them.`)
}

/** Returns paths that are relative to the folder. */
async function listOwnFiles (folder: string): Promise<string[]> {
  if (!(await stat(folder)).isDirectory()) throw new ExplainedError(`${folder} is not a folder. Choose another path.`, 2)
  const { files } = listFolder(folder)
  const paths = files.filter((file) => !isTextFile(file)).map((file) => relative(folder, file))
  const location = await realpath(folder)
  for (const path of paths) {
    if (await realpath(join(folder, path)) === join(location, path)) continue
    throw new ExplainedError(`${join(folder, path)} is reached through a link, so the export could change other files. Export to a new folder.`)
  }
  return paths
}
