import { join } from 'node:path'
import { Client } from '../../clients/node/src/index.ts'
import { runProgram } from '../children.ts'
import type { LoadResult } from '../load-generator/load.ts'
import { JavaWrites } from '../clients/java-writes.ts'
import { buildPrograms } from '../etcd-grpc/build.ts'
import { GoClient, type CallerLoad, type GoJob } from '../etcd-grpc/go-client.ts'
import { writeWithLibrary } from '../etcd-grpc/library-writes.ts'
import type { Section } from '../measure/figure.ts'
import { cpuTime, followerCpuTime, loadFigure, p50, p99, rate, withCpuTime } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule, type Schedule } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { startEtcd, startEtcdCluster } from '../servers/etcd.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

interface ServerWithClient {
  server: BenchServer
  load: (plan: CallerLoad) => Promise<LoadResult>
}

interface Comparison extends Pick<Section, 'title' | 'about' | 'subject'> {
  unit: string
  /** Number of keys in each request. */
  keysEach?: number
  /** Numbers of concurrent callers. */
  callers?: number[]
  changewell: ServerWithClient
  etcd: ServerWithClient
}

/** Compares Changewell with etcd's gRPC API, which applications use through etcd's official Go client. */
export async function etcdGrpc (options: SuiteOptions): Promise<void> {
  const { dist, quick, print } = options
  const schedule = quick ? quickSchedule : fullSchedule
  // The JIT compiler of a node needs some 40,000 requests until the CPU time per request no longer decreases.
  const firstSeconds = quick ? 1 : 15
  print('building etcd and its Go client ...')
  const programs = buildPrograms()
  await withDataFolder(async (folder) => {
    const changewell = await startChangewell({ dist, dataDir: join(folder, 'changewell') })
    const etcd = (await startEtcd(join(folder, 'etcd'), programs.etcd))!
    const withGo = goClientOf(programs.client, changewell, etcd)
    const java = await JavaWrites.start(join(folder, 'classes'), changewell.port)
    const library = new Client({ url: `http://127.0.0.1:${changewell.port}`, tenant: 'bench' })
    const comparisons: Comparison[] = [{
      title: 'Single writes',
      about: 'Puts of 200 bytes to 10,000 keys. Both servers respond when the value is on disk.',
      unit: 'writes per second',
      ...withGo('put'),
    }, {
      title: 'Batches',
      about: 'Each request writes 100 keys atomically: `POST /changes` for Changewell, and a transaction for etcd.',
      unit: 'writes per second',
      keysEach: 100,
      ...withGo('batch'),
    }, {
      title: 'Bulk writes',
      about: `Each request to Changewell has ${bulkLines} independent writes as NDJSON. etcd has no such request, so its callers send one put ` +
        'at a time. The CPU time is per write, but the latency is per request.',
      unit: 'writes per second',
      callers: [64, 256],
      changewell: { server: changewell, load: (plan) => withGo('bulk').changewell.load(plan).then(perLine) },
      etcd: withGo('put').etcd,
    }, {
      title: 'Linearizable reads',
      about: 'Each request reads one key.',
      unit: 'reads per second',
      ...withGo('get'),
    }, {
      title: 'Single writes with the Node.js client',
      about: 'Concurrent calls of `put` in Changewell\'s Node.js client, and of `Put` in etcd\'s Go client. The Node.js client ' +
        'combines concurrent writes into few HTTP requests. The CPU time is per call.',
      subject: 'Changewell, Node.js client',
      unit: 'writes per second',
      changewell: { server: changewell, load: (plan) => writeWithLibrary(library, plan) },
      etcd: withGo('put').etcd,
    }, {
      title: 'Single writes with the Java client',
      about: 'The same comparison with Changewell\'s Java client.',
      subject: 'Changewell, Java client',
      unit: 'writes per second',
      callers: [64, 256],
      changewell: { server: changewell, load: (plan) => java.load(plan) },
      etcd: withGo('put').etcd,
    }, {
      title: 'Single writes of new keys',
      about: 'Each put creates a key. Changewell must store all rows of each change. The collection is new, so few writes need a read.',
      unit: 'writes per second',
      callers: [64],
      ...withGo('put', true),
    }, {
      title: 'Batches of new keys',
      about: 'Each request creates 100 keys.',
      unit: 'writes per second',
      keysEach: 100,
      callers: [64],
      ...withGo('batch', true),
    }]
    const sections: Section[] = []
    const run = async (comparison: Comparison): Promise<void> => {
      print(`${comparison.title} ...`)
      sections.push(await compare(comparison, schedule, firstSeconds))
    }
    for (const comparison of comparisons) await run(comparison)
    await Promise.all([changewell.stop(), etcd.stop()])
    const inCluster = goClientOf(programs.client, await startChangewellCluster({ dist, folder: join(folder, 'nodes') }),
      (await startEtcdCluster(join(folder, 'members'), { program: programs.etcd }))!)
    const about = 'The leader gets all requests. All nodes and the client share the same CPUs. "CPU µs per request" is the time of the leader.'
    await run({ title: 'Single writes with three nodes', about, unit: 'writes per second', ...inCluster('put') })
    await run({ title: 'Linearizable reads with three nodes', about, unit: 'reads per second', ...inCluster('get') })
    const versions = await runProgram([programs.etcd, '--version'])
    const page = renderMarkdown({
      title: 'Comparison with etcd and its Go client',
      introduction: [
        'Measured with `npm run bench -- etcd-grpc` ([how to read the results](../../docs/operating/benchmarks.md)). A Go program sends the ' +
        'requests: to etcd with its official client, which uses gRPC, and to Changewell over HTTP/1.1. Each caller waits for its response ' +
        'before it sends the next request. All callers of etcd share one connection, as is usual for gRPC.',
        `Each server first gets ${firstSeconds} seconds of load from 64 callers. Before measurements with one caller, it also gets ` +
        `${Math.ceil(firstSeconds / 3)} seconds of load from one caller. Then, the servers take turns in ${schedule.rounds} rounds of ${schedule.seconds} ` +
        'seconds. Values are medians of the rounds. A ratio is the median of the ratios of all rounds, with the minimum and the maximum in ' +
        'parentheses. Above 1×, Changewell is better. CPU time is the time of the server, without the client.',
      ],
      machine: [...await describeMachine(folder), ...versions.split('\n').filter((line) => /^(etcd|Go) Version/.test(line))],
      sections,
    })
    await publish('etcd-grpc', page, options)
  })
}

/** Must equal `bulkSize` in the Go client. */
const bulkLines = 16

function perLine (result: LoadResult): LoadResult {
  return { ...result, perSecond: result.perSecond * bulkLines, responses: result.responses * bulkLines }
}

function goClientOf (program: string, changewell: BenchServer, etcd: BenchServer) {
  const client = new GoClient(program, changewell.port, etcd.port, value)
  return (operation: GoJob['operation'], hasNewKeys = false): Pick<Comparison, 'changewell' | 'etcd'> => ({
    changewell: { server: changewell, load: (plan) => client.load({ server: 'changewell', operation, hasNewKeys, ...plan }) },
    etcd: { server: etcd, load: (plan) => client.load({ server: 'etcd', operation, hasNewKeys, ...plan }) },
  })
}

/** Measures both servers in turns, after a warm-up of `firstSeconds` for each. */
export async function compare (
  { changewell, etcd, unit, keysEach, callers: counts = [1, 64, 256], ...section }: Comparison,
  { rounds, ...schedule }: Schedule, firstSeconds: number
): Promise<Section> {
  const servers = Object.entries({ Changewell: changewell, etcd })
  const warmUp = async (callers: number, seconds: number): Promise<void> => {
    for (const [, { load }] of servers) await load({ callers, warmupSeconds: 0, seconds })
  }
  await warmUp(64, firstSeconds)
  const ofFollowers = etcd.server.pids.length > 1 ? [followerCpuTime] : []
  const figures = []
  for (const callers of counts) {
    // A single caller uses other code paths, which the JIT compiler has not seen yet.
    if (callers === 1) await warmUp(callers, firstSeconds / 3)
    const samples = await inRounds(servers.map(([name, { server, load }]) => (
      { name, measure: () => withCpuTime(server, () => load({ callers, ...schedule })) })), rounds)
    const title = `${callers} caller${callers === 1 ? '' : 's'}`
    for (const aspect of [rate(unit, keysEach), p50, p99, cpuTime, ...ofFollowers]) {
      figures.push(loadFigure(title, samples, { ...aspect, isCharted: false }))
    }
  }
  return { ...section, figures }
}
