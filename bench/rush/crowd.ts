import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { gapsOf, type ConsumerList } from '../../model/consumer.ts'
import { cpuSeconds, residentMiB } from '../measure/cpu-time.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startChangewellCluster } from '../servers/changewell.ts'
import type { EtcdCells } from './etcd-crowd.ts'
import { connected, metric, until, type Caller, type RushSetup } from './setup.ts'

const pauseMs = 250
const putMsMax = 30_000

/** Measures a leader and its other callers while thousands of replicas act at once. Returns a section. */
export async function crowd (setup: RushSetup, count: number, etcd: EtcdCells, idleMs: number): Promise<string[]> {
  const { dist, folder, certs, mutualTls, startReplicas } = setup
  const leader = await startChangewellCluster({ dist, folder: join(folder, 'crowd'), mutualTls })
  const [writer, observer] = [connected(leader), connected(leader)]
  await sendRequest(writer, 'POST', '/tenants', { name: 'other' })
  await sendRequest(writer, 'POST', '/tenants/other/collections', { name: 'values' })
  const callers = [writer, leader, leader.nodes[1]!]
  const rows: string[] = []

  async function measure<Result> (title: string, run: () => Promise<Result>, inEtcd = ''): Promise<Result> {
    const [term, failed] = [await metric(observer, 'raft_term'), await metric(observer, 'tls_handshakes_failed_total')]
    const [cpu, start] = [await cpuSeconds(leader.pid), performance.now()]
    const result = run()
    const times = result.then(async () => [(performance.now() - start) / 1000, await cpuSeconds(leader.pid) - cpu])
    const [seconds, ...puts] = await Promise.all([times, ...callers.map((caller) => putUntil(result, caller))])
    const elections = await metric(observer, 'raft_term') - term
    const handshakes = await metric(observer, 'tls_handshakes_failed_total') - failed
    const memory = shown(await residentMiB(leader.pid))
    rows.push(`| ${[title, seconds.map(shown).join(' and '), inEtcd, memory, elections, handshakes, ...puts].join(' | ')} |`)
    return result
  }
  const streams = (): Promise<number> => metric(observer, 'feed_streams')
  let hasRestarted = false
  async function current (): Promise<number> {
    const list = JSON.parse(await sendRequest(observer, 'GET', '/tenants/bench/consumers?limit=0')) as ConsumerList
    const listed = Object.values(list.counts).reduce((sum, each) => sum + each, 0)
    if (hasRestarted && listed < count && gapsOf(list).length === 0) throw new Error(`a complete list has only ${listed} consumers`)
    return list.counts.current
  }
  async function allConnected (): Promise<void> {
    await until(count, current, 4000)
    await until(count, streams, 500)
  }
  const write = (): Promise<unknown> => sendRequest(observer, 'PUT', '/tenants/bench/collections/values/keys/key', { data: Date.now() })
  async function confirm (): Promise<void> {
    await write()
    await until(count, current, 500)
  }

  await measure('nothing', () => sleep(5000))
  const [fleet] = await measure('all start without a copy', () => Promise.all([
    startReplicas({ url: `https://127.0.0.1:${leader.port}`, certs, count, gap: '0s', 'at-once': count }),
    allConnected(),
  ]), etcd.start)
  await measure('all confirm a write', confirm)
  await measure('all confirm another write', confirm)
  await measure('all are idle', () => sleep(idleMs))
  // The replicas stand still until the other callers have their connections again.
  fleet.kill('SIGSTOP')
  await leader.restart(0, 'SIGKILL')
  await leader.restoreLeader()
  hasRestarted = true
  await sendRequest(writer, 'GET', '/tenants')
  await write()
  await measure('all return after a crash, and get a write', () => {
    fleet.kill('SIGCONT')
    return allConnected()
  }, etcd.return)
  const webSockets = await metric(observer, 'feed_websockets')
  await measure('all are killed', () => {
    fleet.kill('SIGKILL')
    return until(0, streams, 500)
  })
  await leader.stop()
  return [
    '## All at once', '',
    `${count.toLocaleString('en')} replicas act at the same moment. They use the leader of three nodes with default settings. ` +
      'An event ends when all have their stream and have reported. etcd 3.7 has one member, and as many watchers of its official client, ' +
      'each with its own connection. They read no copy, and send no reports.', '',
    'Meanwhile, three callers write to another tenant. Their columns have the median and the slowest put. ' +
      `A put fails after ${putMsMax / 1000} seconds. ` +
      'A replica that waits too long for its handshake connects again, which counts as a failed handshake.', '',
    '| event | seconds, and CPU seconds of the leader | the same in etcd | MiB of the leader | elections | failed handshakes | ' +
      'put on an open connection, ms | put on a new connection, ms | put on a new connection to a follower, ms |',
    '| :-- | --: | --: | --: | --: | --: | --: | --: | --: |', ...rows, '',
    `After the return, ${webSockets.toLocaleString('en')} replicas had a WebSocket.`, '',
  ]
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
