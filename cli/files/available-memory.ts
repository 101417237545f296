import { getHeapStatistics } from 'node:v8'

const { heap_size_limit: limit } = getHeapStatistics()

/** The part of the heap for the content of files. The rest is for the program and for V8's young generation. */
export const memoryBytes = Math.max(limit / 2, limit - 256 * 2 ** 20)

/** The number of keys that a command can read and compare. */
export const keysMax = Math.floor(memoryBytes / 1000)
