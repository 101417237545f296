import { randomBytes } from 'node:crypto'
import type { Stats } from 'node:fs'
import { chmod, chown, open, readdir, readlink, realpath, rename, rm, stat, type FileHandle } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { syncDirectory } from './directory.ts'

/** Temporary name of a new file or directory: its final name, the id of the writing process, and a random part. */
const draftName = /^(.+)\.(\d+)\.[0-9a-f]{8}\.new$/

/** Returns a temporary name for a new file or directory, and removes the files that interrupted commands have left. */
export async function newDraft (path: string): Promise<string> {
  const [directory, target] = [dirname(resolve(path)), basename(path)]
  await deleteDrafts(directory, (name) => name === target)
  return join(directory, `${target}.${process.pid}.${randomBytes(4).toString('hex')}.new`)
}

/**
 * Deletes the temporary files of processes that no longer run.
 *
 * @param isTarget selects the files by their final names
 */
export async function deleteDrafts (directory: string, isTarget: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(directory)) {
    const [, target, id] = draftName.exec(name) ?? []
    if (target === undefined || !isTarget(target) || isOtherProcess(Number(id))) continue
    await rm(join(directory, name), { recursive: true, force: true })
  }
}

/** Returns false for the id of this process: in a container, an earlier process often had the same id. */
function isOtherProcess (id: number): boolean {
  if (id === process.pid) return false
  try {
    return process.kill(id, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Returns true if the temporary file exists, and no other process has a temporary file for the same final name. */
export async function isOnlyDraft (draft: string): Promise<boolean> {
  const own = basename(draft)
  const target = draftName.exec(own)![1]
  const names = (await readdir(dirname(draft))).filter((name) => draftName.exec(name)?.[1] === target)
  return names.length === 1 && names[0] === own
}

/**
 * Writes a new file and syncs it. Removes the file after an error.
 *
 * @param check reads the chunks after they were written
 */
export async function writeDraft<Result> (
  draft: string, chunks: AsyncIterable<Buffer>, check: (written: AsyncIterable<Buffer>) => Promise<Result>
): Promise<Result> {
  const file = await open(draft, 'wx', 0o600)
  try {
    const result = await check(written(file, chunks))
    await file.sync()
    return result
  } catch (error) {
    await rm(draft, { force: true })
    throw error
  } finally {
    await file.close()
  }
}

async function * written (file: FileHandle, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    await file.writeFile(chunk)
    yield chunk
  }
}

/**
 * Writes a file. After an error or a crash, the file has its previous content or does not exist. Pipes and devices are
 * not replaced, but receive the chunks directly. See `writeDraft` for the parameters.
 *
 * @param access with `keep`, an existing file keeps its mode, owner and group. Only the owner can read other files.
 */
export async function replaceFile<Result> (
  path: string, chunks: AsyncIterable<Buffer>, check: (written: AsyncIterable<Buffer>) => Promise<Result>,
  access: 'keep' | 'private' = 'keep'
): Promise<Result> {
  const existing = await stat(path).catch(() => null)
  if (existing?.isFile() === false) return writeDirectly(path, chunks, check)
  const target = await followLinks(path)
  const draft = await newDraft(target)
  const result = await writeDraft(draft, chunks, check)
  try {
    if (existing !== null && access === 'keep') await copyAccess(existing, draft)
    await rename(draft, target)
  } catch (error) {
    await rm(draft, { force: true })
    throw error
  }
  await syncDirectory(dirname(target))
  return result
}

export type Access = Pick<Stats, 'uid' | 'gid' | 'mode'>

/**
 * Gives a file or directory the mode, owner and group of another one. Only root can set every owner and group. If the
 * group stays different, the group and others get only the permissions that both had.
 */
export async function copyAccess ({ uid, gid, mode }: Access, path: string): Promise<void> {
  const hasGroup = await chown(path, -1, gid).then(() => true, () => false)
  const common = mode >> 3 & mode & 0o7
  // Some file systems have no modes.
  await chmod(path, hasGroup ? mode & 0o3777 : mode & 0o1700 | common << 3 | common).catch(() => {})
  await chown(path, uid, -1).catch(() => {})
}

async function writeDirectly<Result> (
  path: string, chunks: AsyncIterable<Buffer>, check: (written: AsyncIterable<Buffer>) => Promise<Result>
): Promise<Result> {
  const file = await open(path, 'w')
  try {
    return await check(written(file, chunks))
  } finally {
    await file.close()
  }
}

/** Returns the absolute path of the file that symbolic links lead to. The file does not have to exist. */
export async function followLinks (path: string): Promise<string> {
  try {
    return await realpath(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    const target = await readlink(path).catch(() => null)
    // A relative target starts in the real folder of the link.
    return target === null ? resolve(path) : followLinks(resolve(await realpath(dirname(path)), target))
  }
}
