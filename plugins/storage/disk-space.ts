import { statfs } from 'node:fs/promises'
import { repeat } from '../../lib/periodic.ts'

/** Interval between checks. The reserved disk space must be enough for all writes between two checks. */
const intervalMs = 1000

export interface DiskSpace {
  readonly neededBytes: number
  readonly freeBytes: number
  readonly isLow: boolean
  close: () => Promise<void>
}

/**
 * Monitors free space on the disk of the data directory. A database that runs out of space must be restarted. The node
 * therefore rejects new writes while there is still enough space for the accepted writes.
 */
export async function watchDiskSpace (directory: string, neededBytes: number): Promise<DiskSpace> {
  // Accept writes on systems that cannot report free space.
  const measure = (): Promise<number> => statfs(directory).then(({ bavail, bsize }) => bavail * bsize, () => Infinity)
  let freeBytes = await measure()
  return {
    neededBytes,
    get freeBytes () { return freeBytes },
    get isLow () { return freeBytes < neededBytes },
    close: repeat(intervalMs, async () => { freeBytes = await measure() }),
  }
}
