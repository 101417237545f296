import { readFile, writeFile } from 'node:fs/promises'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { openReplica } from '../../clients/node/src/index.ts'
import { quantile } from '../measure/quantile.ts'
import type { Pair } from './pair.ts'
import type * as ReadRate from './read-rate.ts'

// Measures the Node.js client beside a plain map, and prints the results as JSON. Arguments: an empty folder, the URL
// of a node, and optionally `first-copy` to measure nothing else.
const [folder = '', url = '', only] = process.argv.slice(2)
const options = { url, tenant: 'bench', folder }
const writes = 200
const warmupWrites = 2000

interface Timed<Result> {
  result: Result
  ms: number
  /** The longest pause of the event loop. */
  pauseMs: number
}

async function timed<Result> (work: () => Promise<Result>): Promise<Timed<Result>> {
  // The garbage of the previous measurement must not cause pauses in this one.
  globalThis.gc!()
  const delays = monitorEventLoopDelay({ resolution: 1 })
  delays.enable()
  // The monitor records the time between two of its ticks, so it needs a tick before and after the work.
  await setTimeout(2)
  const startedAt = performance.now()
  const result = await work()
  const ms = performance.now() - startedAt
  await setTimeout(2)
  delays.disable()
  return { result, ms, pauseMs: delays.max / 1e6 }
}

/** Fills a map from the feed, like a program without a library. */
async function download (): Promise<Map<string, unknown>> {
  const map = new Map<string, unknown>()
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { accept: 'application/x-ndjson' }
    request(`${url}/tenants/bench/changes?since=0`, { headers }, resolve).on('error', reject).end()
  })
  for await (const line of createInterface({ input: response })) {
    const { key, data, progress } = JSON.parse(line) as { key?: string, data?: unknown, progress?: { atEnd: boolean } }
    if (progress?.atEnd === true) break
    if (key !== undefined) map.set(key, data)
  }
  response.destroy()
  return map
}

/**
 * Loads a separate instance of the function for each type of map. V8 optimizes a function for the types that it has
 * seen, and most programs read only one type of map in each place.
 */
async function readRateFor (name: string): Promise<typeof ReadRate.readRate> {
  const { readRate } = await import(`./read-rate.ts?${name}`) as typeof ReadRate
  return readRate
}

/** Returns two median times in milliseconds: until a write can be read, and until the node confirms the write. */
async function writeMs (): Promise<Pair> {
  const [readable, confirmed] = [new Float64Array(writes), new Float64Array(writes)]
  for (let at = 0; at < writes; at++) {
    const startedAt = performance.now()
    const { revision } = await replica.put('values', 'key', at)
    confirmed[at] = performance.now() - startedAt
    await replica.reached(revision)
    readable[at] = performance.now() - startedAt
  }
  return [quantile(readable.sort(), 0.5), quantile(confirmed.sort(), 0.5)]
}

const plainCopy = await timed(download)
const firstCopy = await timed(() => openReplica(options))
await firstCopy.result.close()
const plain: Map<string, unknown> = plainCopy.result
const copyResults: Record<string, Pair> = {
  firstCopy: [plain.size / firstCopy.ms * 1000, plain.size / plainCopy.ms * 1000],
  firstCopyPause: [firstCopy.pauseMs, plainCopy.pauseMs],
}
if (only !== undefined) {
  process.stdout.write(`${JSON.stringify(copyResults)}\n`)
  process.exit()
}

const file = join(folder, 'plain.json')
await writeFile(file, JSON.stringify([...plain]))
const plainFile = await timed(async () => new Map(JSON.parse(await readFile(file, 'utf8'))))
const copyOnDisk = await timed(() => openReplica(options))
const replica = copyOnDisk.result

const values = replica.collection('values')
// Copies the keys, because a map finds its own key objects faster than equal strings from a request.
const keys = [...plain.keys()].map((key) => Buffer.from(key).toString()).sort(() => Math.random() - 0.5)
const [readRate, plainReadRate] = [await readRateFor('client'), await readRateFor('plain')]
// Parses the values. Parsing them in the measured order would make the memory access unrealistically sequential.
for (const key of plain.keys()) values.get(key)
globalThis.gc!()
// These reads warm up the compiler.
readRate(values, keys)
plainReadRate(plain, keys)
// The measurements alternate, so that other load on the machine affects both maps.
const rates = Array.from({ length: 7 }, (): Pair => [readRate(values, keys), plainReadRate(plain, keys)])
const reads = rates.sort((a, b) => a[0] / a[1] - b[0] / b[1])[3]!

for (let at = 0; at < warmupWrites; at++) await replica.reached((await replica.put('values', 'warm-up', 0)).revision)
const write = await writeMs()
await replica.close()

const results: Record<string, Pair> = {
  ...copyResults,
  copyOnDisk: [copyOnDisk.ms, plainFile.ms],
  copyOnDiskPause: [copyOnDisk.pauseMs, plainFile.pauseMs],
  reads,
  write,
}
process.stdout.write(`${JSON.stringify(results)}\n`)
