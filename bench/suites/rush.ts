import { Agent } from 'node:https'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { gapsOf, type ConsumerList } from '../../model/consumer.ts'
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
type Counts = Record<string, number>

const pauseMs = 250
const putMsMax = 30_000
const eventMsMax = 600_000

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
    const callers = [writer, leader, leader.follower]
    const rows: string[] = []

    async function measure<Result> (title: string, run: () => Promise<Result>): Promise<Result> {
      const [term, failed] = [await metric(observer, 'raft_term'), await metric(observer, 'tls_handshakes_failed_total')]
      const [cpu, start] = [await cpuSeconds(leader.pid), performance.now()]
      const result = run()
      const times = result.then(async () => [(performance.now() - start) / 1000, await cpuSeconds(leader.pid) - cpu])
      const [seconds, ...puts] = await Promise.all([times, ...callers.map((caller) => putUntil(result, caller))])
      const elections = await metric(observer, 'raft_term') - term
      const handshakes = await metric(observer, 'tls_handshakes_failed_total') - failed
      rows.push(`| ${[title, ...seconds.map(shown), elections, handshakes, ...puts].join(' | ')} |`)
      return result
    }
    const streams = async (): Promise<Counts> => ({ streams: await metric(observer, 'feed_streams') })
    let hasRestarted = false
    async function consumers (): Promise<Counts> {
      const list = JSON.parse(await sendRequest(observer, 'GET', '/tenants/bench/consumers?limit=0')) as ConsumerList
      const listed = Object.values(list.counts).reduce((sum, each) => sum + each, 0)
      if (hasRestarted && listed < count && gapsOf(list).length === 0) throw new Error(`a complete list has only ${listed} consumers`)
      return list.counts
    }
    async function allConnected (): Promise<void> {
      await until({ current: count }, consumers, 3000)
      await until({ streams: count }, streams, 1000)
    }

    await measure('nothing', () => sleep(5000))
    const [fleet] = await measure('all start, follow the feed and report', () => Promise.all([
      startReplicas({ url: `https://127.0.0.1:${leader.port}`, certs, count, gap: '0s', 'at-once': count }),
      allConnected(),
    ]))
    await measure('all confirm a write', async () => {
      await sendRequest(observer, 'PUT', '/tenants/bench/collections/values/keys/key', { data: 1 })
      await until({ current: count }, consumers, 200)
    })
    // The replicas stand still until the other callers have their connections again.
    fleet.kill('SIGSTOP')
    await leader.restartLeader()
    hasRestarted = true
    await sendRequest(writer, 'GET', '/tenants')
    await measure('all return after a restart of the node', () => {
      fleet.kill('SIGCONT')
      return allConnected()
    })
    await measure('all are killed', () => {
      fleet.kill('SIGKILL')
      return until({ streams: 0 }, streams, 1000)
    })
    await publish('rush', [
      '# A rush of replicas', '',
      `Measured once with \`npm run bench -- rush\`, which needs Go. ${count.toLocaleString('en')} replicas of the Go library act at the ` +
        'same moment. They use the leader of three nodes, with mutual TLS. All processes share the cores.', '',
      'Meanwhile, three callers write to another tenant. Their columns have the median and the slowest put. ' +
        `A put fails after ${putMsMax / 1000} seconds. ` +
        'A replica that waits too long for its handshake connects again, which counts as a failed handshake.', '',
      '| event | seconds | CPU seconds of the leader | elections | failed handshakes | put on an open connection, ms | ' +
        'put on a new connection, ms | put on a new connection to a follower, ms |',
      '| :-- | --: | --: | --: | --: | --: | --: | --: |', ...rows, '',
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

async function until (expected: Counts, read: () => Promise<Counts>, intervalMs: number): Promise<void> {
  const deadline = performance.now() + eventMsMax
  for (;;) {
    const found = await read()
    if (Object.entries(expected).every(([name, count]) => found[name] === count)) return
    if (performance.now() > deadline) throw new Error(`expected ${JSON.stringify(expected)}, but found ${JSON.stringify(found)}`)
    await sleep(intervalMs)
  }
}

/** Returns a cell of the table. A caller without an agent does not wait for its earlier puts. */
async function putUntil (end: Promise<unknown>, caller: Caller): Promise<string> {
  const puts: Array<Promise<number>> = []
  let failures = 0
  async function put (): Promise<number> {
    const start = performance.now()
    const limited = { ...caller, signal: AbortSignal.timeout(putMsMax) }
    await sendRequest(limited, 'PUT', '/tenants/other/collections/values/keys/key', { data: start }).catch(() => { failures++ })
    return performance.now() - start
  }
  do {
    puts.push(put())
    if (caller.agent !== undefined) await puts.at(-1)
  } while (await Promise.race([end.then(() => false), sleep(pauseMs, true)]))
  const durationsMs = await Promise.all(puts)
  const failed = failures > 0 ? `; ${failures} of ${puts.length} failed` : ''
  return `${shown(median(durationsMs))} and ${shown(Math.max(...durationsMs))}${failed}`
}
