import v8 from 'node:v8'

/** Returns the memory that the JavaScript objects of this process can use. `--max-old-space-size` sets it. */
export function heapBytes (): number {
  return v8.getHeapStatistics().heap_size_limit
}
