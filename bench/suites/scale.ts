import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { runProgram } from '../children.ts'
import { residentMiB } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { startBuiltNode, type NodeProcess } from '../servers/changewell.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

const keysPerTenant = 100

/** Number of changes for the measurements of the feed and of trimming, at every size. */
const sampleChanges = 50_000

/** The suite `long-history` writes the keys of this many tenants repeatedly. */
const rewrittenTenants = 100

/** Lets one node grow to `--records` keys, and measures it at three sizes. */
export function scale (options: SuiteOptions): Promise<void> {
  return grow(options, {
    name: 'scale',
    title: 'Scale',
    about: `Each tenant has one collection with ${keysPerTenant} values of 200 bytes.`,
    tenantsMax: Infinity,
    data: value,
  })
}

/** Lets the history of one node grow to `--records` changes, and measures the node at three sizes. */
export function longHistory (options: SuiteOptions): Promise<void> {
  return grow(options, {
    name: 'long-history',
    title: 'Long history',
    about: 'The same keys are written repeatedly, with values of 14 bytes.',
    tenantsMax: rewrittenTenants,
    data: '{"replicas":3}',
  })
}

interface Growth {
  name: string
  title: string
  about: string
  /** Each batch creates a tenant until this many exist. Later batches replace the values of a tenant. */
  tenantsMax: number
  data: string
}

function grow (options: SuiteOptions, growth: Growth): Promise<void> {
  const { dist, quick, records, print } = options
  return withDataFolder(async (folder) => {
    const dataDir = join(folder, 'node')
    let node = await startBuiltNode({ dist, dataDir })
    const columns: Array<Record<string, number>> = []
    let batches = 0
    for (const share of [0.01, 0.1, 1]) {
      const wanted = Math.ceil(records * share / keysPerTenant / (quick ? 10 : 1))
      const loadRate = (wanted - batches) * keysPerTenant / await secondsOf(() => load(node, batches, wanted, growth))
      batches = wanted
      const tenants = Math.min(batches, growth.tenantsMax)
      const loadedMiB = await residentMiB(node.pid)
      await node.stop()
      const startSeconds = await secondsOf(async () => {
        node = await startBuiltNode({ dist, dataDir })
        await until(() => hasTenant(node, 0))
      })
      const { firstRevision, revision } = await historyOf(node)
      const changes = revision - firstRevision + 1
      const sample = Math.min(sampleChanges, changes >> 1)
      columns.push({
        keys: tenants * keysPerTenant,
        tenants,
        'changes in the history': changes,
        'loading, changes/s': loadRate,
        'memory after loading, MiB': loadedMiB,
        'start, s': startSeconds,
        'memory after the start, MiB': await residentMiB(node.pid),
        'disk, MiB': parseInt(await runProgram(['du', '-sm', dataDir])),
        'reader of old changes, changes/s': sample / await secondsOf(() => readFeed(node, firstRevision - 1, sample)),
        'feed of one tenant, ms': await secondsOf(async () => {
          for (let at = 0; at < 100; at++) await call(node, `/tenants/t${at * 7919 % tenants}/changes?limit=1000`)
        }) * 10,
        'earlier value of a key, ms': await secondsOf(async () => {
          for (let at = 0; at < 100; at++) {
            await call(node, `/tenants/t0/collections/values/keys/key-${at}?revision=${revision - Math.floor(changes * at / 1000)}`)
          }
        }) * 10,
        'trimming, changes/s': await trimRate(node, changes, sample),
      })
      print(JSON.stringify(columns.at(-1)))
    }
    const rows = Object.keys(columns[0]!).map((name) => [name, ...columns.map((column) => shown(column[name]!))])
    await publish(growth.name, renderMarkdown({
      title: growth.title,
      introduction: [
        `Measured with \`npm run bench -- ${growth.name} --records ${records}\` ([explanation](../../docs/operating/benchmarks.md#scale)). ` +
        `${growth.about} Each number is a single measurement.`,
        renderTable(rows),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function load (node: NodeProcess, from: number, to: number, growth: Growth): Promise<void> {
  const { tenantsMax, data } = growth
  let next = from
  // All tenants must exist before their values are replaced.
  if (from < tenantsMax && to > tenantsMax) await load(node, from, next = tenantsMax, growth)
  await Promise.all(Array.from({ length: 32 }, async () => {
    while (next < to) {
      const tenant = `t${next % tenantsMax}`
      if (next++ < tenantsMax) {
        await call(node, '/tenants', 'POST', `{"name":"${tenant}"}`)
        await call(node, `/tenants/${tenant}/collections`, 'POST', '{"name":"values"}')
      }
      const changes = Array.from({ length: keysPerTenant }, (_, at) => (
        `{"tenant":"${tenant}","collection":"values","key":"key-${at}","data":${data}}`))
      await call(node, '/changes', 'POST', `{"changes":[${changes.join()}]}`)
    }
  }))
}

async function readFeed (node: NodeProcess, first: number, count: number): Promise<void> {
  for (let since = first; since < first + count;) {
    const limit = Math.min(5000, first + count - since)
    since = (JSON.parse(await call(node, `/changes?since=${since}&limit=${limit}`)) as { lastRevision: number }).lastRevision
  }
}

/** The time includes up to one second until the leader starts to trim. */
async function trimRate (node: NodeProcess, changes: number, count: number): Promise<number> {
  const wanted = (await historyOf(node)).firstRevision + count
  await call(node, '/cluster/settings', 'PUT', `{"historyChanges":${changes - count}}`)
  const seconds = await secondsOf(() => until(async () => (await historyOf(node)).firstRevision >= wanted))
  await call(node, '/cluster/settings', 'PUT', '{"historyChanges":null}')
  return count / seconds
}

async function historyOf (node: NodeProcess): Promise<{ firstRevision: number, revision: number }> {
  const metrics = await call(node, '/metrics')
  const read = (name: string): number => Number(new RegExp(`^changewell_${name} (\\d+)`, 'm').exec(metrics)![1])
  return { firstRevision: read('first_revision'), revision: read('revision') }
}

/** The read is linearizable, so it succeeds only after the node has caught up. */
async function hasTenant ({ port }: NodeProcess, number: number): Promise<boolean> {
  return (await fetch(`http://127.0.0.1:${port}/tenants/t${number}`, { method: 'HEAD' })).ok
}

async function call ({ port }: NodeProcess, path: string, method = 'GET', body: string | null = null): Promise<string> {
  // `fetch` needs more CPU time, which would slow down the node.
  const sent = request({ host: '127.0.0.1', port, path, method, headers: { 'content-type': 'application/json' } }).end(body)
  const [response] = await once(sent, 'response') as [IncomingMessage]
  const text = await textOf(response)
  if (response.statusCode! >= 300) throw new Error(`${method} ${path} failed with status ${response.statusCode}: ${text}`)
  return text
}

async function secondsOf (work: () => Promise<void>): Promise<number> {
  const start = performance.now()
  await work()
  return (performance.now() - start) / 1000
}

async function until (condition: () => Promise<boolean>): Promise<void> {
  const timeout = AbortSignal.timeout(3_600_000)
  while (!await condition()) await sleep(100, undefined, { signal: timeout })
}
