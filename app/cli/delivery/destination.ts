import type { Stats } from 'node:fs'
import { open } from 'node:fs/promises'
import { copyAccess } from '../../../storage/engine/draft.ts'

export interface KeyValue {
  key: string
  /** JSON text. */
  data: string
}

/** A file or a folder that `changewell sync` writes. New content is on trial until `keep` or `undo`. */
export interface Destination {
  /** Makes the files equal to the values in one step. Returns false if they were already equal. */
  write: (values: KeyValue[]) => Promise<boolean>
  /** Ends the trial, and forgets the previous content. */
  keep: () => Promise<void>
  /** Returns to the previous content if there is a trial, also a trial of a killed process. */
  undo: () => Promise<void>
}

/** Writes and syncs a new file. It gets the mode and owner of the file that it replaces, or follows the umask. */
export async function writeNewFile (path: string, content: string, replaced: Stats | null): Promise<void> {
  const file = await open(path, 'wx', replaced === null ? 0o666 : 0o600)
  try {
    await file.writeFile(content)
    if (replaced !== null) await copyAccess(replaced, path)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Returns null if the file does not exist. */
export function unlessAbsent<Result> (operation: Promise<Result>): Promise<Result | null> {
  return operation.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null
    throw error
  })
}
