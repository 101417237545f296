import { readdir, realpath, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ExplainedError } from '../../../model/explained-error.ts'

/**
 * Lists the files in a folder and its subfolders, in order. Follows symbolic links.
 *
 * @param parents real paths of the folders that contain this folder
 * @returns the paths of the files, and the paths of hidden files and folders
 * @throws ExplainedError for a link without a target, and for a link to a folder that contains the link
 */
export async function listFolder (
  folder: string, parents: string[] = []
): Promise<{ files: string[], hidden: string[] }> {
  const location = await realpath(folder)
  if (parents.includes(location)) {
    throw new ExplainedError(`${folder} is a link to a folder that contains the link. Remove the link.`)
  }
  const files: string[] = []
  const hidden: string[] = []
  for (const name of (await readdir(folder)).sort()) {
    const path = join(folder, name)
    if (name.startsWith('.')) {
      hidden.push(path)
    } else if (await isFolder(path)) {
      const found = await listFolder(path, [...parents, location])
      for (const file of found.files) files.push(file)
      for (const file of found.hidden) hidden.push(file)
    } else {
      files.push(path)
    }
  }
  return { files, hidden }
}

async function isFolder (path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory()
  } catch (error) {
    if (!['ENOENT', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    throw new ExplainedError(`${path} is a link to a file that does not exist. Correct or remove the link.`)
  }
}
