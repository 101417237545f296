import type { WriteRequest } from './write-request.ts'

const bytesPerOperation = 1024

/** A value is in the plan, the response, the command and the payload for a hook. */
const copies = 4

/** Estimates the memory, in bytes, of a request whose write waits for a hook. */
export function memoryOf (write: Pick<WriteRequest, 'then' | 'planBytes'>): number {
  const { then, planBytes = 0 } = write
  const valueBytes = then.reduce((sum, { data }) => sum + (data?.length ?? 0), 0)
  return then.length * bytesPerOperation + copies * Math.max(valueBytes, planBytes)
}
