import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

const path = '/tenants/bench/consumers'

/** Measures the CPU time that a node needs for the periodic reports of many consumers, and for a list of them. */
export function consumers (options: SuiteOptions): Promise<void> {
  const count = options.quick ? 1000 : 10_000
  return withDataFolder(async (folder) => {
    const node = await startChangewell({ dist: options.dist, dataDir: join(folder, 'node') })
    const agents = Array.from({ length: count }, () => new Agent({ keepAlive: true, maxSockets: 1 }))
    const report = (at: number): Promise<number> => new Promise((resolve, reject) => {
      const body = { name: 'checkout', instance: `checkout-6d4cf56db6-${at}:1`, revision: 2, inherit: true }
      const headers = { 'content-type': 'application/json', 'x-request-id': crypto.randomUUID() }
      request({ port: node.port, host: '127.0.0.1', method: 'POST', path, headers, agent: agents[at] }, (response) => {
        text(response).then((answer) => JSON.parse(answer).reportSeconds).then(resolve, reject)
      }).on('error', reject).end(JSON.stringify(body))
    })
    const percentOfCore = async (run: () => Promise<unknown>): Promise<number> => {
      const [cpu, start] = [await cpuSeconds(node.pid), performance.now()]
      await run()
      return (await cpuSeconds(node.pid) - cpu) / (performance.now() - start) * 1e5
    }
    try {
      const idle = await percentOfCore(() => sleep(5000))
      for (let at = 0; at < count; at++) await report(at)
      const seconds = await report(0)
      const reporting = await percentOfCore(() => Promise.all(agents.map(async (_, at) => {
        await sleep(at / count * seconds * 1000)
        await report(at)
      })))
      const before = await cpuSeconds(node.pid)
      for (let left = 10; left > 0; left--) await sendRequest(node, 'GET', path)
      const listMs = (await cpuSeconds(node.pid) - before) * 100
      await publish('consumers', [
        '# Consumers', '',
        `Measured with \`npm run bench -- consumers\`. Each of ${count.toLocaleString('en')} consumers has its own connection ` +
          `without TLS, and reports at the interval that the node sets: ${seconds} seconds.`, '',
        '| load | CPU of the node |', '| :-- | --: |',
        `| none | ${shown(idle)} % of a core |`,
        `| periodic reports | ${shown(reporting)} % of a core |`,
        `| one list of all consumers | ${shown(listMs)} ms |`, '',
        'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
      ].join('\n'), options)
    } finally {
      for (const agent of agents) agent.destroy()
    }
  })
}
