/*
 * Copies and replaces the files of a RocksDB directory (docs/decisions/0123). Tables never change after they are
 * complete, so a copy shares them with the original through hard links.
 */
import { existsSync } from 'node:fs'
import { copyFile, link, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { runBackgroundJob } from '../../lib/pacing/thread-pool.ts'
import { makeDirectory, nullIfMissing, syncDirectory } from '../../lib/disk/directory.ts'
import { manifestName } from './record-files.ts'

/** Returns true for a file that holds rows, or that says which files hold them. */
export function isDatabaseFile (name: string): boolean {
  return /^(CURRENT|MANIFEST-\d+|\d+\.(sst|log))$/.test(name)
}

export function isTable (name: string): boolean {
  return name.endsWith('.sst')
}

/**
 * Copies an open database to a new directory. The copy is what a crash of the process would have left at one moment.
 * It can contain tables that the database does not use.
 *
 * RocksDB deletes a file only after it has recorded this in its manifest. If the manifest did not change during the
 * copy, no necessary file is missing. Another attempt is fast, because it keeps the tables of the previous one.
 */
export async function copyOpenDatabase (from: string, to: string): Promise<void> {
  await makeDirectory(to)
  for (;;) {
    const before = await manifestState(from)
    await removeFiles(to, (name) => !isTable(name))
    for (const name of (await readdir(from)).filter(isDatabaseFile)) {
      const bytes = await sizeOf(join(from, name))
      if (bytes === null || bytes === await sizeOf(join(to, name))) continue
      await cloneFile(from, to, name).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' || existsSync(join(from, name))) throw error
      })
    }
    if (before === await manifestState(from)) return
  }
}

/** Copies a database that is not open. */
export async function copyClosedDatabase (from: string, to: string): Promise<void> {
  await makeDirectory(to)
  for (const name of (await readdir(from)).filter(isDatabaseFile)) await cloneFile(from, to, name)
}

/** While this subdirectory exists, its files are the database. */
const incomingName = 'incoming'
/** The same subdirectory while it is incomplete. */
const partialName = 'incoming.part'

/** Durably decides that the closed database in `from` replaces the one in `directory`. */
export async function beginReplacement (directory: string, from: string): Promise<void> {
  const partial = join(directory, partialName)
  await removeDirectory(partial)
  await copyClosedDatabase(from, partial)
  await syncFiles(partial)
  await rename(partial, join(directory, incomingName))
  await syncDirectory(directory)
}

/** Completes a replacement, if one has begun. Call this before RocksDB opens the directory. Can be repeated. */
export async function finishReplacement (directory: string): Promise<void> {
  const [incoming, partial] = [join(directory, incomingName), join(directory, partialName)]
  if (existsSync(incoming)) {
    await removeFiles(directory, (name) => isDatabaseFile(name) || /^(IDENTITY|OPTIONS-\d+)$/.test(name))
    await copyClosedDatabase(incoming, directory)
    await syncFiles(directory)
    await rename(incoming, partial)
    await syncDirectory(directory)
  }
  if (existsSync(partial)) await removeDirectory(partial)
}

export async function removeFiles (directory: string, isRemoved: (name: string) => boolean): Promise<void> {
  const names = (await readdir(directory)).filter(isRemoved)
  for (const name of names) await runBackgroundJob(() => rm(join(directory, name)))
}

function removeDirectory (path: string): Promise<void> {
  return runBackgroundJob(() => rm(path, { recursive: true, force: true }))
}

async function cloneFile (from: string, to: string, name: string): Promise<void> {
  const [source, target] = [join(from, name), join(to, name)]
  const copy = (): Promise<void> => runBackgroundJob(() => copyFile(source, target))
  await rm(target, { force: true })
  // Some file systems have no hard links, and the two directories can be on different disks.
  await (isTable(name) ? link(source, target).catch(copy) : copy())
}

async function syncFiles (directory: string): Promise<void> {
  for (const name of (await readdir(directory)).filter(isDatabaseFile)) {
    const file = await open(join(directory, name), 'r+')
    await runBackgroundJob(() => file.sync()).finally(() => file.close())
  }
  await syncDirectory(directory)
}

/** Returns the name and the size of the manifest. RocksDB only appends to this file. */
async function manifestState (directory: string): Promise<string> {
  const name = await manifestName(directory)
  return `${name} ${await sizeOf(join(directory, name))}`
}

/** Returns null if the file does not exist. */
function sizeOf (path: string): Promise<number | null> {
  return stat(path).then(({ size }) => size, nullIfMissing)
}
