/*
 * Node.js loads this file before a node. It counts the work of the main thread.
 * `counted-node.ts` sends one command at a time to a socket beside the data directory, and gets a line of JSON.
 */
import { Session } from 'node:inspector'
import { createServer } from 'node:net'
import { GCProfiler, getHeapStatistics, promiseHooks } from 'node:v8'
import { flush, stopTimers } from './timers.js'

let promises = 0
promiseHooks.onInit(() => { promises++ })

// This session has no port, and calls its callbacks synchronously.
const session = new Session()
// Followers only stop their timers. They run without `--expose-gc`, and start faster without coverage.
if (globalThis.gc !== undefined) {
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
}

/** Returns how many functions have run since the last call, without those of Node.js. */
function takeCalls () {
  let calls = 0
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error) throw error
    for (const { url, functions } of coverage.result) {
      if (url.startsWith('node:') || url.includes('/bench/budget/')) continue
      for (const { ranges } of functions) calls += ranges[0].count
    }
  })
  return calls
}

const collections = new GCProfiler()
let startBytes = 0

const commands = {
  stopTimers,
  flush,
  start () {
    takeCalls()
    // The young generation now has room for all objects until `stop`.
    globalThis.gc({ type: 'minor' })
    collections.start()
    promises = 0
    startBytes = getHeapStatistics().used_heap_size
  },
  stop () {
    const bytes = getHeapStatistics().used_heap_size - startBytes
    // The growth of the heap equals the allocated bytes only without a collection.
    if (collections.stop().statistics.length > 0) return null
    return { bytes, promises, calls: takeCalls() }
  },
  /** Stands for other requests, so that each kept view of a pool keeps a different one. */
  useUpPool () {
    for (let count = 0; count < 4; count++) Buffer.allocUnsafe(Buffer.poolSize / 4)
  },
  reachableBytes () {
    // The second collection waits until the first one has freed its buffers.
    globalThis.gc()
    globalThis.gc()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  },
}

// A node without timers cannot shut down.
const kill = () => process.kill(process.pid, 'SIGKILL')
process.on('SIGTERM', kill)

createServer((socket) => {
  socket.on('data', (name) => socket.write(`${JSON.stringify(commands[name]() ?? null)}\n`))
  socket.on('close', kill)
}).listen(`${process.env.CHANGEWELL_DATA_DIR}.probe`).unref()
