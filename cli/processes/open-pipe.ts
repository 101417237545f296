import { execFileSync } from 'node:child_process'
import { constants, mkdtempSync, openSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Two file descriptors. */
export interface Pipe {
  reader: number
  writer: number
}

/**
 * The pipes of Node.js are sockets, with which a script cannot open /dev/stdout or /dev/stderr on Linux.
 * This function is synchronous, so that no signal handler can end the process before the folder is deleted.
 *
 * @returns undefined if there is no writable folder for temporary files, or no `mkfifo`
 */
export function openPipe (): Pipe | undefined {
  let folder: string | undefined
  try {
    folder = mkdtempSync(join(tmpdir(), 'changewell-'))
    const path = join(folder, 'output')
    execFileSync('mkfifo', [path], { stdio: 'ignore' })
    return { reader: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), writer: openSync(path, 'w') }
  } catch {
    return undefined
  } finally {
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true })
  }
}
