import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/** Returns the memory of all reachable buffers, and that of all other objects. */
export function retainedBytes (): { buffers: number, heap: number } {
  // The second collection waits until the first one has freed its buffers.
  collectGarbage()
  collectGarbage()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return { buffers: arrayBuffers, heap: heapUsed }
}

/** Uses up the current pool of `Buffer`, as other requests would. */
export function useUpPool (): void {
  for (let count = 0; count < 4; count++) Buffer.allocUnsafe(Buffer.poolSize / 4)
}
