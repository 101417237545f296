import { readdirSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'

/**
 * Lists the files in a folder and its subfolders, in order. Follows symbolic links. Synchronous calls are several
 * times faster for many small folders.
 *
 * @param parents real paths of the folders that contain this folder
 * @returns the paths of the files, and the paths of hidden files and folders
 * @throws ExplainedError for a link without a target, and for a link to a folder that contains the link
 */
export function listFolder (folder: string, parents: string[] = []): { files: string[], hidden: string[] } {
  const location = realpathSync.native(folder)
  if (parents.includes(location)) {
    throw new ExplainedError(`${folder} is a link to a folder that contains the link. Remove the link.`)
  }
  const files: string[] = []
  const hidden: string[] = []
  for (const name of readdirSync(folder).sort()) {
    const path = join(folder, name)
    if (name.startsWith('.')) {
      hidden.push(path)
    } else if (isFolder(path)) {
      const found = listFolder(path, [...parents, location])
      for (const file of found.files) files.push(file)
      for (const file of found.hidden) hidden.push(file)
    } else {
      files.push(path)
    }
  }
  return { files, hidden }
}

function isFolder (path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch (error) {
    if (!['ENOENT', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new ExplainedError(`${path} is a link to a file that does not exist. Correct or remove the link.`)
  }
}
