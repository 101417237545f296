import { mkdir, open, rename, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/**
 * Creates a directory and its parents, accessible only to the current user. Syncs each parent: otherwise a power
 * failure could remove the directory and all synced files in it.
 */
export async function makeDirectory (directory: string, mode = 0o700): Promise<void> {
  const path = resolve(directory)
  try {
    await makeInParent(path, mode)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || path === dirname(path)) throw error
    // `mkdir` with `recursive` never returns in places where no directory can be created, such as /proc.
    await makeDirectory(dirname(path), mode)
    await makeInParent(path, mode)
  }
}

/** Creates a directory in an existing parent. Another process can create the same directory at the same time. */
async function makeInParent (path: string, mode: number): Promise<void> {
  try {
    await mkdir(path, { mode })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST' && await isDirectory(path)) return
    throw error
  }
  await syncDirectory(dirname(path))
}

function isDirectory (path: string): Promise<boolean> {
  return stat(path).then((found) => found.isDirectory(), () => false)
}

/**
 * Makes the creation, renaming and removal of files in a directory durable. Windows neither supports nor needs the sync
 * of a directory.
 */
export async function syncDirectory (directory: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await open(directory, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

/** Replaces a file atomically and durably: after a crash it has either the old or the new content. */
export async function writeDurably (path: string, text: string): Promise<void> {
  const draft = await open(`${path}.new`, 'w', 0o600)
  await draft.writeFile(text)
  await draft.sync()
  await draft.close()
  await rename(`${path}.new`, path)
  await syncDirectory(dirname(resolve(path)))
}

/** For `catch`: returns null if a file does not exist, and throws all other errors. */
export function nullIfMissing (error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null
  throw error
}
