import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { withProgress } from '../../cli/terminal/progress.ts'
import { buildProject, endChildren, runWithChildren, startNode } from '../children.ts'
import { startBuiltNode } from '../servers/changewell.ts'
import { readDebianPackages } from './debian.ts'
import type { FollowerMessage, FollowerReport } from './follower.ts'
import { loadRecords } from './loader.ts'
import { readNpmPackages } from './npm.ts'
import { outageDemo } from './outage/index.ts'
import type { Source } from './record.ts'

const help = `Usage: npm run demo -- [replica] [options]

Loads the package index of this machine into a temporary node while a second process follows the feed. Then compares the
data of the second process with the data of the node.

With \`replica\`, the demo starts a cluster, and two services that use the client libraries for Node.js and Java. It kills
the leader, cuts the network, and kills everything. The services must answer all requests, and end with the data of the
server. This takes about a minute and needs a JDK.

  --limit N   load only the first N records
  --dist DIR  run this build instead of building the project
  --help      print this help
`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { limit: { type: 'string' }, dist: { type: 'string' }, help: { type: 'boolean', default: false } },
})
const limit = values.limit === undefined ? Infinity : Number(values.limit)
const demos = new Map([['', feedDemo], ['replica', outageDemo]])
const demo = demos.get(positionals.join(' '))
if (values.help || !(limit >= 1) || demo === undefined) {
  process.stderr.write(help)
  process.exit(values.help ? 0 : 2)
}

await runWithChildren(async () => {
  const folder = await mkdtemp(join(tmpdir(), 'changewell-demo-'))
  try {
    const dist = buildProject(values.dist)
    return await demo(dist, folder, print)
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
})

/** @returns the exit code: 0 when the replica equals the database, otherwise 1 */
async function feedDemo (dist: string, folder: string): Promise<number> {
  const source = await readDebianPackages(limit) ?? await readNpmPackages(limit)
  print('source', `${count(source.records.length)} records from ${source.name}, ${count(nonAscii(source))} with non-ASCII text`)
  const { port } = await startBuiltNode({ dist, dataDir: join(folder, 'data') })
  print('node', `http://127.0.0.1:${port}, temporary data in ${folder}`)

  const follower = startNode([fileURLToPath(new URL('./follower.ts', import.meta.url))])
  const tell = (message: FollowerMessage) => follower.send(message)
  const reported = Promise.race([
    once(follower, 'message') as Promise<[FollowerReport]>,
    once(follower, 'exit').then(() => { throw new Error('the follower exited without a report') }),
  ])
  tell({ kind: 'follow', port, tenant: source.tenant, cutAt: Math.ceil(source.records.length / 2) })

  const task = { label: 'loading', unit: 'changes', total: source.records.length }
  const { acknowledgements, seconds, repeatedBatchWasRecognised } = await Promise.race([
    withProgress(task, (update) => loadRecords(port, source, update)),
    reported.then(() => { throw new Error('the follower finished before the loader') }),
  ])
  tell({ kind: 'finish', acknowledgements })
  const [report] = await reported

  const names = new Set(source.records.map(({ collection, key }) => `${collection} ${key}`))
  print('loaded', `${count(source.records.length)} records in ${seconds.toFixed(1)} s (${count(source.records.length / seconds)} changes/s), ` +
    `${count(source.records.length - names.size)} of them new versions of existing keys`)
  print('retry', repeatedBatchWasRecognised ? 'a batch sent twice with the same Idempotency-Key was written once' : 'a batch sent twice WAS WRITTEN TWICE')
  print('feed', `${count(report.changes)} changes in order over ${report.connections} connections (one closed on purpose), none missing or repeated`)
  print('feed lag', `p50 ${shownMs(report.lagMs.p50)}, p99 ${shownMs(report.lagMs.p99)} from acknowledgement to arrival; ` +
    `${(report.arrivedFirst * 100).toFixed(1)} % arrived before their acknowledgement`)
  print('compared', report.difference === null
    ? `${count(report.keys)} keys in ${report.collections} collections, ${count(report.bytes)} bytes of data: the replica equals the database`
    : `DIFFERENT: ${report.difference}`)
  return report.difference === null && repeatedBatchWasRecognised ? 0 : 1
}

function print (what: string, text: string): void {
  process.stdout.write(`${what.padEnd(14)}${text}\n`)
}

function count (value: number): string {
  return Math.round(value).toLocaleString('en-GB')
}

/** Changes that arrived before their acknowledgement have no lag. */
function shownMs (lag: number): string {
  return `${Math.max(0, lag).toFixed(1)} ms`
}

function nonAscii ({ records }: Source): number {
  return records.filter(({ data }) => Buffer.byteLength(data) > data.length).length
}
