import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../children.ts'
import { buildPrograms } from '../etcd-grpc/build.ts'
import { GoClient, type GoJob } from '../etcd-grpc/go-client.ts'
import { deletionDelays, massExpiry } from '../expiry/deletions.ts'
import { changewellSystem, etcdSystem, type System } from '../expiry/systems.ts'
import type { Figure, Section } from '../measure/figure.ts'
import { clusterCpuTime, cpuTime, loadFigure, p99, rate, withCpuTime, type LoadSample } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { median, quantile } from '../measure/quantile.ts'
import { inRounds } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { startEtcd, startEtcdCluster } from '../servers/etcd.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

/** Two servers of the same size, and the Go client that is connected to both. */
interface Pair {
  changewell: BenchServer
  etcd: BenchServer
  client: GoClient
  quick: boolean
}

/** The name of a load, its server and its operation. */
type Load = [name: string, server: GoJob['server'], operation: GoJob['operation']]

interface Sample extends LoadSample {
  diskBytes: number
}

const roundSeconds = 0.5

/** Measures keys that expire and the renewal of leases, beside etcd. */
export async function expiry (options: SuiteOptions): Promise<void> {
  const { dist, quick, records, print } = options
  print('building etcd and its Go client ...')
  const programs = buildPrograms()
  const pairOf = (changewell: BenchServer, etcd: BenchServer | null): Pair => (
    { changewell, etcd: etcd!, client: new GoClient(programs.client, changewell.port, etcd!.port, value), quick })
  await withDataFolder(async (folder) => {
    const single = pairOf(await startChangewell({ dist, dataDir: join(folder, 'changewell') }),
      await startEtcd(join(folder, 'etcd'), programs.etcd))
    const systems = [changewellSystem(single.changewell), etcdSystem(single.etcd)] as const
    const sections = [
      await renewals('Renewals', single),
      await puts(single),
      await singleDeletions(systems, quick ? 20 : 50),
      await manyDeletions(systems, quick ? Math.ceil(records / 10) : records),
    ]
    await Promise.all([single.changewell.stop(), single.etcd.stop()])
    const clusters = pairOf(await startChangewellCluster({ dist, folder: join(folder, 'nodes') }),
      await startEtcdCluster(join(folder, 'members'), programs.etcd))
    sections.push(await renewals('Renewals with three nodes', clusters))
    const versions = await runProgram([programs.etcd, '--version'])
    await publish('expiry', renderMarkdown({
      title: 'Expiry and leases',
      introduction: [
        'Measured with `npm run bench -- expiry` ([how to read the results](../../docs/operating/benchmarks.md)). A Go program sends the ' +
        'renewals and the puts, to etcd through gRPC. The measurements of deletions run once, and use the JSON gateway of etcd. ' +
        'Above 1×, Changewell is better.',
      ],
      machine: [...await describeMachine(folder), ...versions.split('\n').filter((line) => line.startsWith('etcd Version'))],
      sections,
    }), options)
  })
}

async function renewals (title: string, pair: Pair): Promise<Section> {
  const loads: Load[] = [
    ['Changewell', 'changewell', 'renew'], ['etcd', 'etcd', 'renew'], ['etcd with a connection for each caller', 'etcd', 'renew-apart'],
  ]
  await warmUp(pair, loads)
  const aspects = [rate('renewals per second'), p99, pair.etcd.pids.length > 1 ? clusterCpuTime : cpuTime]
  const figures: Figure[] = []
  const rounds: Array<Map<string, Sample[]>> = []
  for (const callers of [1, 64]) {
    const samples = await measure(pair, loads, callers)
    rounds.push(samples)
    const name = `${callers} caller${callers === 1 ? '' : 's'}`
    figures.push(...aspects.map((aspect) => loadFigure(name, samples, aspect)))
  }
  // A single round can include the background work of earlier writes.
  const [own, other] = loads.map(([name]) => (
    shown(median(rounds.flatMap((samples) => samples.get(name)!.map(({ diskBytes }) => diskBytes))))))
  const about = 'Each caller renews its own lease at the leader: with one HTTP request in Changewell, and with one message in an open ' +
    `keep-alive stream in etcd. In the median round, Changewell wrote ${own} bytes to disk, and etcd ${other} bytes.`
  return { title, about, figures }
}

async function puts (pair: Pair): Promise<Section> {
  const loads: Load[] = [
    ['Changewell', 'changewell', 'expiring'], ['Changewell without a TTL', 'changewell', 'put'], ['etcd', 'etcd', 'expiring'],
  ]
  // Without new keys, most puts without a TTL would also have to remove the TTL of an earlier put.
  await warmUp(pair, loads, true)
  const samples = await measure(pair, loads, 64, true)
  return {
    title: 'Puts with a TTL',
    about: 'Each put creates a key with its own TTL. etcd needs two requests for this: one grants a lease, and one puts the key.',
    figures: [rate('writes per second'), cpuTime].map((aspect) => loadFigure('64 callers', samples, aspect)),
  }
}

async function singleDeletions ([changewell, etcd]: readonly [System, System], count: number): Promise<Section> {
  const both = [await deletionDelays(changewell, count), await deletionDelays(etcd, count)] as const
  return {
    title: 'Delay of a deletion',
    about: `${count} keys expire one after the other. The delay lasts from the end of a key's TTL until a stream delivers the deletion. ` +
      'The TTL counts from the moment at which the client sent the put.',
    figures: ([['shortest', 0], ['median', 0.5], ['longest', 1]] as const).map(([title, share]) => (
      figureOf(title, 'ms', both, (delays) => quantile(delays, share)))),
  }
}

async function manyDeletions ([changewell, etcd]: readonly [System, System], count: number): Promise<Section> {
  const both = [await massExpiry(changewell, count), await massExpiry(etcd, count)] as const
  return {
    title: `${count.toLocaleString('en')} keys that expire together`,
    about: 'The TTLs of all keys end within one second. Meanwhile, one caller writes another key repeatedly. In etcd, every 1,000 keys ' +
      'share a lease.',
    figures: [
      figureOf('median put before', 'ms', both, ({ before }) => quantile(before, 0.5)),
      figureOf('slowest put before', 'ms', both, ({ before }) => quantile(before, 1)),
      figureOf('median put during the deletions', 'ms', both, ({ during }) => quantile(during, 0.5)),
      figureOf('slowest put during the deletions', 'ms', both, ({ during }) => quantile(during, 1)),
      figureOf('time until all keys are deleted', 'seconds', both, ({ seconds }) => seconds),
    ],
  }
}

function figureOf<Result> (
  title: string, unit: string, [changewell, etcd]: readonly [Result, Result], read: (result: Result) => number
): Figure {
  const baselines = [{ name: 'etcd', values: [read(etcd)] }]
  return { title, unit, better: 'lower', subject: [read(changewell)], baselines }
}

/** Only Changewell has a JIT compiler, which needs some 40,000 requests. */
async function warmUp ({ client, quick }: Pair, loads: Load[], hasNewKeys = false): Promise<void> {
  for (const [, server, operation] of loads) {
    const seconds = quick || server === 'etcd' ? roundSeconds : 3
    await client.load({ server, operation, hasNewKeys, callers: 64, warmupSeconds: 0, seconds })
  }
}

function measure (pair: Pair, loads: Load[], callers: number, hasNewKeys = false): Promise<Map<string, Sample[]>> {
  const plan = { hasNewKeys, callers, warmupSeconds: 0, seconds: roundSeconds }
  return inRounds(loads.map(([name, server, operation]) => ({
    name,
    async measure () {
      const before = await bytesWritten(pair[server])
      const sample = await withCpuTime(pair[server], () => pair.client.load({ server, operation, ...plan }))
      return { ...sample, diskBytes: await bytesWritten(pair[server]) - before }
    },
  })), pair.quick ? 1 : 3)
}

/** The bytes that all nodes have written to disk. NaN on systems without /proc. */
async function bytesWritten ({ pids }: BenchServer): Promise<number> {
  const texts = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/io`, 'utf8').catch(() => '')))
  return texts.reduce((sum, text) => sum + Number(/^write_bytes: (\d+)/m.exec(text)?.[1]), 0)
}
