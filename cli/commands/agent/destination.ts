import { statSync, type Stats } from 'node:fs'
import { lutimes, mkdir, open, readFile, stat } from 'node:fs/promises'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { copyAccess, type Access } from '../../../lib/disk/draft.ts'

/** The content of each file, by its path in the destination. A single file has the empty path. */
export type Files = Map<string, Buffer>

/** A file or a folder that `changewell sync` writes. New content is provisional until `keep` or `undo`. */
export interface Destination {
  /** Returns the files that an earlier process has left, or null if there are none. */
  read: () => Promise<Files | null>
  /** Returns the full path of a file that differs from the given ones, or null. */
  findDifference: (files: Files) => Promise<string | null>
  /** Returns the full path of a file. */
  pathOf: (name: string) => string
  /** Returns the full paths whose metadata, after following links, shows each change to the files. */
  pathsOf: (files: Files) => string[]
  /** Replaces all files in one step. */
  write: (files: Files) => Promise<void>
  /** Makes provisional content final, and forgets the previous content. */
  keep: () => Promise<void>
  /** Returns to the previous content if the current one is provisional, also after a killed process. */
  undo: () => Promise<void>
}

/** Some file systems store times in steps of this size. */
const timeStepMs = 2000

/** Returns a text that changes with each of the paths. Returns null if a further change could go unnoticed. */
export function stampOf (paths: string[]): string | null {
  let stamp = ''
  for (const path of paths) {
    try {
      // An asynchronous call costs ten times as much.
      const found = statSync(path, { throwIfNoEntry: false })
      if (found !== undefined && Math.abs(Date.now() - found.ctimeMs) < timeStepMs) return null
      stamp += `${found?.ino} ${found?.ctimeMs},`
    } catch {
      return null
    }
  }
  return stamp
}

/** Returns the metadata of a regular file if it has the content, and null otherwise. */
export async function statIfEqual (path: string, content: Buffer): Promise<Stats | null> {
  const found = await unlessAbsent(stat(path))
  if (found?.isFile() !== true || found.size !== content.length) return null
  return (await unlessAbsent(readFile(path)))?.equals(content) === true ? found : null
}

/**
 * Writes and syncs a new file. It gets the mode and owner of the file that it replaces, or `mode` with the umask.
 *
 * @param name the final path, for errors
 */
export async function writeNewFile (
  path: string, content: Buffer, { replaced, mode }: { replaced: Stats | null, mode: number }, name: string
): Promise<void> {
  const file = await open(path, 'wx', replaced === null ? mode : 0o600)
  try {
    await file.writeFile(content)
    if (replaced !== null) {
      await touchAfter(path, replaced)
      await copyReaders(replaced, path, name)
    }
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Creates a folder with its parents. A folder that has existed before gets its former access. */
export async function ensureFolder (path: string, former: Access | null): Promise<void> {
  const isCreated = await mkdir(path, { recursive: true }) !== undefined
  if (isCreated && former !== null) await copyAccess(former, path)
}

/** @throws ExplainedError if the copy would have other readers than the original, whose path is `name` */
export async function copyReaders (original: Access, path: string, name: string): Promise<void> {
  await copyAccess(original, path)
  const { uid, gid } = await stat(path)
  const [group, others] = [original.mode >> 3 & 0o5, original.mode & 0o5]
  const keepsGroup = gid === original.gid || group === others
  const keepsOwner = uid === original.uid || original.uid === 0 || (others & 0o4) !== 0
  if (keepsGroup && keepsOwner) return
  throw new ExplainedError(`${name} would lose its ${keepsGroup ? `owner ${original.uid}` : `group ${original.gid}`}, which this user cannot set. ` +
    'Run sync as root, or as the owner with that group.')
}

/** Makes a file newer than the one that it replaces. Many programs reload a file only if its time rises. */
export async function touchAfter (path: string, replaced: Stats | null): Promise<void> {
  const time = new Date(Math.max(Date.now(), (replaced?.mtimeMs ?? 0) + 2))
  // Only the owner can set the time.
  await lutimes(path, time, time).catch(() => {})
}

/** Returns null if the file does not exist. */
export function unlessAbsent<Result> (operation: Promise<Result>): Promise<Result | null> {
  return operation.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null
    throw error
  })
}
