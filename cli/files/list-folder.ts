import { readdirSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'

export interface Listing {
  files: string[]
  /** Hidden files and folders. */
  hidden: string[]
  /** Folders that contain nothing, or only `.git`. */
  empty: string[]
}

/**
 * Lists the files in a folder and its subfolders, in order. Follows symbolic links. Synchronous calls are several
 * times faster for many small folders.
 *
 * @param parents real paths of the folders that contain this folder
 * @param found receives the paths
 * @throws ExplainedError for a link without a target, and for a link to a folder that contains the link
 */
export function listFolder (
  folder: string, parents: string[] = [], found: Listing = { files: [], hidden: [], empty: [] }
): Listing {
  const location = realpathSync.native(folder)
  if (parents.includes(location)) {
    throw new ExplainedError(`${escapeLine(folder)} is a link to a folder that contains the link. Remove the link.`)
  }
  const names = readdirSync(folder).sort()
  if (names.every((name) => name === '.git')) found.empty.push(folder)
  for (const name of names) {
    const path = join(folder, name)
    if (name.startsWith('.')) found.hidden.push(path)
    else if (isFolder(path)) listFolder(path, [...parents, location], found)
    else found.files.push(path)
  }
  return found
}

function isFolder (path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch (error) {
    if (!['ENOENT', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new ExplainedError(`${escapeLine(path)} is a link to a file that does not exist. Correct or remove the link.`)
  }
}
