import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumerList } from '../../model/consumer.ts'
import { runProgram, startChild } from '../children.ts'
import { buildFleet } from '../clients/go-fleet.ts'
import { cpuSeconds, percentOfCore } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

type Counts = ConsumerList['counts']

/** The rate of periodic reports on a node. Replicas that start at this rate do not report all at once. */
const replicasPerSecond = 200
const trials = 3

/** Measures what idle replicas cost a node, how fast they confirm a write, and how fast a killed one is noticed. */
export function consumers (options: SuiteOptions): Promise<void> {
  const count = options.quick ? 1000 : 9900
  return withDataFolder(async (folder) => {
    const startReplicas = buildFleet(folder)
    const gap = `${1000 / replicasPerSecond}ms`
    const node = await startChangewell({ dist: options.dist, dataDir: join(folder, 'node') })
    const url = `http://127.0.0.1:${node.port}`
    const empty = await percentOfCore(node.pid, 5)
    await startReplicas({ url, count: count - 1, gap })
    const program = resolve(options.dist, 'app/main.js')
    // A second fleet would repeat the names of the first one.
    const victim = startChild(process.execPath, [program, 'sync', 'bench/values', join(folder, 'values.json'), '--url', url], { stdio: 'ignore' })
    await untilCounts(node, ({ current }) => current === count)
    // The node compiles code and collects garbage for some time after the connections have opened.
    await sleep(20_000)
    const idle = await percentOfCore(node.pid, Math.max(15, count / replicasPerSecond))

    const confirmation = await timesOf(node, trials, async () => {
      const { revision } = JSON.parse(await sendRequest(node, 'PUT', '/tenants/bench/collections/values/keys/key', { data: Date.now() }))
      await untilCounts(node, ({ current }) => current === count, `&since=${revision - 1}&until=${revision}`)
    })
    const command = await timesOf(node, trials, () => runProgram([
      process.execPath, program, 'put', 'bench/values', 'key', String(Date.now()),
      '--url', url, '--wait', '60s', '--min-consumers', String(count),
    ]))
    const list = await timesOf(node, trials, () => sendRequest(node, 'GET', '/tenants/bench/consumers'))
    const death = await timesOf(node, 1, async () => {
      victim.kill('SIGKILL')
      await untilCounts(node, ({ silent, current }) => silent === 1 && current === count - 1)
    })
    await publish('consumers', [
      '# Consumers', '',
      `Measured with \`npm run bench -- consumers\`, which needs Go. ${(count - 1).toLocaleString('en')} replicas of the Go library and one \`sync\` read one node ` +
        'with inheritance and without TLS, and share the cores with it.', '',
      '| load | CPU of the node, % of a core |', '| :-- | --: |',
      `| none | ${shown(empty)} |`,
      `| idle replicas: reports and heartbeats | ${shown(idle)} |`, '',
      `The next three rows are medians of ${trials} trials. The CPU time includes the lists that wait for the result.`, '',
      '| event | time, ms | CPU of the node, ms |', '| :-- | --: | --: |',
      `| from a write to a list in which all have confirmed it | ${confirmation} |`,
      `| \`changewell put --wait\`, from start to exit | ${command} |`,
      `| one list of the consumers | ${list} |`,
      `| from SIGKILL to a list in which this consumer is silent | ${death} |`, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n'), options)
  })
}

async function untilCounts (node: BenchServer, condition: (counts: Counts) => boolean, query = ''): Promise<void> {
  const deadline = performance.now() + 30_000
  for (;;) {
    await sleep(200)
    const { counts } = JSON.parse(await sendRequest(node, 'GET', `/tenants/bench/consumers?limit=0${query}`)) as ConsumerList
    if (condition(counts)) return
    if (performance.now() > deadline) throw new Error(`unexpected states of the consumers: ${JSON.stringify(counts)}`)
  }
}

/** Returns two cells of a table: the median duration, and the median CPU time of the node. */
async function timesOf ({ pid }: BenchServer, count: number, run: () => Promise<unknown>): Promise<string> {
  const elapsedMs: number[] = []
  const cpuMs: number[] = []
  while (elapsedMs.length < count) {
    // A replica pauses after each report.
    await sleep(500)
    const [cpu, start] = [await cpuSeconds(pid), performance.now()]
    await run()
    elapsedMs.push(performance.now() - start)
    cpuMs.push((await cpuSeconds(pid) - cpu) * 1000)
  }
  return `${shown(median(elapsedMs))} | ${shown(median(cpuMs))}`
}
