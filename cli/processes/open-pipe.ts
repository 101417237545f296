import { execFile } from 'node:child_process'
import { constants, openSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** Two file descriptors. */
export interface Pipe {
  reader: number
  writer: number
}

/**
 * The pipes of Node.js are sockets, with which a script cannot open /dev/stdout or /dev/stderr on Linux.
 *
 * @throws if there is no writable folder for temporary files
 */
export async function openPipe (): Promise<Pipe> {
  const folder = await mkdtemp(join(tmpdir(), 'changewell-'))
  try {
    const path = join(folder, 'output')
    await promisify(execFile)('mkfifo', [path])
    return { reader: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), writer: openSync(path, 'w') }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
