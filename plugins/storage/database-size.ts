import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { repeat } from '../../lib/periodic.ts'

const intervalMs = 10_000

export interface DatabaseSize {
  readonly bytes: number
  close: () => Promise<void>
}

/** Measures the size of the database files regularly, so that a slow disk does not delay health checks. */
export async function watchDatabaseSize (directory: string): Promise<DatabaseSize> {
  let bytes = await bytesIn(directory)
  return {
    get bytes () { return bytes },
    close: repeat(intervalMs, async () => { bytes = await bytesIn(directory) }),
  }
}

async function bytesIn (directory: string): Promise<number> {
  const names = await readdir(directory).catch(() => [])
  // RocksDB can delete a file after its name was read.
  const sizes = await Promise.all(names.map((name) => stat(join(directory, name)).then(({ size }) => size, () => 0)))
  return sizes.reduce((sum, size) => sum + size, 0)
}
