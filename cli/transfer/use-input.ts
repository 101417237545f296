import { randomUUID } from 'node:crypto'
import { open, rm, type FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stdin } from 'node:process'
import { explainPathFailure, throwPathFailure } from '../failures/path-failure.ts'

/**
 * Opens a file that is read more than once, and passes it to a function. Standard input and pipes are first copied to a
 * temporary file, because they can be read only once.
 *
 * @param path a file or pipe, or - for standard input
 * @param use gets the file and its name for errors
 * @throws ExplainedError if the file or the temporary file cannot be used; the errors of `use`
 */
export async function useInput (path: string, use: (file: FileHandle, name: string) => Promise<void>): Promise<void> {
  const name = path === '-' ? 'standard input' : path
  try {
    const file = path === '-' ? await copyOf(stdin) : await openFile(path)
    try {
      await use(file, name)
    } finally {
      await file.close()
    }
  } catch (error) {
    throw explainPathFailure(error, name)
  }
}

async function openFile (path: string): Promise<FileHandle> {
  const file = await open(path)
  const stats = await file.stat()
  // The first read of a directory fails with an error that explains the cause.
  return stats.isFile() || stats.isDirectory() ? file : copyOf(file.createReadStream())
}

/** The copy has no name, so it is deleted when this process ends. */
async function copyOf (chunks: AsyncIterable<Buffer>): Promise<FileHandle> {
  const explain = throwPathFailure(tmpdir())
  const path = join(tmpdir(), `changewell-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(explain)
  await rm(path)
  for await (const chunk of chunks) await file.writeFile(chunk).catch(explain)
  return file
}
