import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumerList } from '../../model/consumer.ts'
import { buildFleet } from '../clients/go-fleet.ts'
import { percentOfCore } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

/** The rate of periodic reports on a node. */
const replicasPerSecond = 200

/** Measures what request counters cost a node while no rollout runs. */
export function idleRequests (options: SuiteOptions): Promise<void> {
  const [count, rounds] = options.quick ? [1000, 1] : [9000, 5]
  const roundSeconds = count / replicasPerSecond
  return withDataFolder(async (folder) => {
    const startReplicas = buildFleet(folder)
    const nodes = await Promise.all([false, true].map(async (requests) => {
      const node = await startChangewell({ dist: options.dist, dataDir: join(folder, `node-${requests}`) })
      const gap = `${1000 / replicasPerSecond}ms`
      await startReplicas({ url: `http://127.0.0.1:${node.port}`, count, gap, requests: String(requests) })
      return node
    }))
    // The nodes compile code for some time, and set up the history of each instance.
    await sleep(2000 * roundSeconds)
    const percents: number[][] = []
    while (percents.length < rounds) {
      percents.push(await Promise.all(nodes.map((node) => percentOfCore(node.pid, roundSeconds))))
    }
    const counted = await Promise.all(nodes.map((node) => countCounting(node, count)))
    if (counted[0] !== 0 || counted[1] !== count) throw new Error(`instances with counters: ${counted.join(' and ')}`)

    const ratios = percents.map(([without, own]) => own! / without!)
    await publish('idle-requests', [
      '# The cost of request counters', '',
      `Measured with \`npm run bench -- idle-requests\`, which needs Go. Two nodes run at the same time, each with ${count.toLocaleString('en')} ` +
        'replicas of the Go library, without TLS. The replicas of one node report rising counters. No rollout runs. ' +
        `The figures are medians of ${rounds} rounds of ${roundSeconds} seconds.`, '',
      '| | without counters | with counters | ratio |', '| :-- | --: | --: | --: |',
      `| CPU of the node, % of a core | ${shown(median(percents.map(([without]) => without!)))} | ${shown(median(percents.map(([, own]) => own!)))} | ` +
        `**${shown(median(ratios))}×** (${shown(Math.min(...ratios))} to ${shown(Math.max(...ratios))}) |`, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n'), options)
  })
}

/** Returns the number of instances that report counters. */
async function countCounting (node: BenchServer, count: number): Promise<number> {
  const text = await sendRequest(node, 'GET', `/tenants/bench/consumers?limit=${count}`)
  const { consumers, counts } = JSON.parse(text) as ConsumerList
  if (counts.current !== count) throw new Error(`unexpected states of the instances: ${JSON.stringify(counts)}`)
  return consumers.filter(({ requests }) => requests !== undefined).length
}
