import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { throwPathFailure } from '../failures/path-failure.ts'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * Creates a temporary directory, and passes its path to a function. Deletes the directory at the end, and also when a
 * signal such as Ctrl-C stops the process, because the directory can contain secrets.
 */
export async function useTempDirectory (use: (directory: string) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'changewell-'))
    .catch(throwPathFailure(tmpdir()))
  const remove = (): void => removeDirectory(directory)
  const stop = (signal: NodeJS.Signals): void => {
    remove()
    // `once` has already removed this listener, so the same signal now stops the process.
    process.kill(process.pid, signal)
  }
  for (const signal of signals) process.once(signal, stop)
  // The process also ends if the reader of standard output stops.
  process.once('exit', remove)
  try {
    await use(directory)
  } finally {
    for (const signal of signals) process.off(signal, stop)
    process.off('exit', remove)
    remove()
  }
}

/**
 * Deletes a directory, even if another thread or process creates files in it at the same time, as RocksDB can.
 * `maxRetries` does not help: it repeats only the deletion of the directory itself, not of the new files.
 *
 * @throws the error of the file system after 100 attempts
 */
export function removeDirectory (path: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return rmSync(path, { recursive: true, force: true })
    } catch (error) {
      if (attempt === 100) throw error
    }
  }
}
