import { Agent } from 'node:https'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildFleet } from '../clients/go-fleet.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { makeCertificates } from '../servers/certificates.ts'
import { startChangewellCluster } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

type Caller = Parameters<typeof sendRequest>[0]

const pauseMs = 100
const eventMsMax = 300_000

/** Measures how a leader and its other callers fare while thousands of replicas act at the same moment. */
export function rush (options: SuiteOptions): Promise<void> {
  const count = options.quick ? 500 : 9000
  return withDataFolder(async (folder) => {
    const { dist } = options
    const startReplicas = buildFleet(folder)
    const certs = join(folder, 'certs')
    const mutualTls = await makeCertificates(dist, certs)
    const env = { CHANGEWELL_STREAMS_MAX: '20000' }
    const leader = await startChangewellCluster({ dist, folder: join(folder, 'node'), env, mutualTls })
    const [writer, observer] = [connected(leader), connected(leader)]
    await sendRequest(writer, 'POST', '/tenants', { name: 'other' })
    await sendRequest(writer, 'POST', '/tenants/other/collections', { name: 'values' })
    const rows: string[] = []

    async function measure<Result> (title: string, run: () => Promise<Result>): Promise<Result> {
      const [term, cpu, start] = [await metric(observer, 'raft_term'), await cpuSeconds(leader.pid), performance.now()]
      const result = run()
      const times = result.then(async () => [(performance.now() - start) / 1000, await cpuSeconds(leader.pid) - cpu])
      const [seconds, ...puts] = await Promise.all([times, putUntil(result, writer), putUntil(result, leader)])
      const elections = await metric(observer, 'raft_term') - term
      rows.push(`| ${[title, ...seconds.map(shown), elections, ...puts].join(' | ')} |`)
      return result
    }
    const hasStreams = async (streams: number): Promise<boolean> => await metric(observer, 'feed_streams') === streams
    const areCurrent = async (): Promise<boolean> => (
      JSON.parse(await sendRequest(observer, 'GET', '/tenants/bench/consumers?limit=0')).counts.current === count)

    await measure('nothing', () => sleep(5000))
    const [fleet] = await measure('all start, follow the feed and report', () => Promise.all([
      startReplicas({ url: `https://127.0.0.1:${leader.port}`, certs, count, gap: '0s', 'at-once': count }),
      until(async () => await areCurrent() && await hasStreams(count), 3000),
    ]))
    await measure('all confirm a write', async () => {
      await sendRequest(observer, 'PUT', '/tenants/bench/collections/values/keys/key', { data: 1 })
      await until(areCurrent, 200)
    })
    await measure('all are killed', () => {
      fleet.kill('SIGKILL')
      return until(() => hasStreams(0), 1000)
    })
    await publish('rush', [
      '# A rush of replicas', '',
      `Measured once with \`npm run bench -- rush\`, which needs Go. ${count.toLocaleString('en')} replicas of the Go library act at the ` +
        'same moment. They use the leader of three nodes, with mutual TLS. All processes share the cores.', '',
      'Meanwhile, two callers write to another tenant. Their columns have the median and the slowest put.', '',
      '| event | seconds | CPU seconds of the leader | elections | put on an open connection, ms | put on a new connection, ms |',
      '| :-- | --: | --: | --: | --: | --: |', ...rows, '',
      `Failed handshakes: ${await metric(observer, 'tls_handshakes_failed_total')}.`, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n'), options)
  })
}

function connected (caller: Caller): Caller {
  return { ...caller, agent: new Agent({ keepAlive: true }) }
}

async function metric (caller: Caller, name: string): Promise<number> {
  return Number(new RegExp(`^changewell_${name}(?:{.*})? (\\d+)$`, 'm').exec(await sendRequest(caller, 'GET', '/metrics'))![1])
}

async function until (condition: () => Promise<boolean>, intervalMs: number): Promise<void> {
  const deadline = performance.now() + eventMsMax
  while (!await condition()) {
    if (performance.now() > deadline) throw new Error('the replicas did not reach the expected state')
    await sleep(intervalMs)
  }
}

/** Returns a cell of the table. */
async function putUntil (end: Promise<unknown>, caller: Caller): Promise<string> {
  const durationsMs: number[] = []
  let failures = 0
  do {
    const start = performance.now()
    await sendRequest(caller, 'PUT', '/tenants/other/collections/values/keys/key', { data: start }).catch(() => { failures++ })
    durationsMs.push(performance.now() - start)
  } while (await Promise.race([end.then(() => false), sleep(pauseMs, true)]))
  return `${shown(median(durationsMs))} and ${shown(Math.max(...durationsMs))}${failures > 0 ? `; ${failures} failed` : ''}`
}
