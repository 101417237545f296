import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { endChildren, freePort, runProgram, startChild } from '../children.ts'
import { changewellLifecycle } from '../lifecycle/changewell.ts'
import { etcdLifecycle } from '../lifecycle/etcd.ts'
import { records } from '../lifecycle/records.ts'
import type { LifecycleSystem } from '../lifecycle/system.ts'
import { describeMachine } from '../measure/machine.ts'
import { quantile } from '../measure/quantile.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startBuiltNode, startChangewell } from '../servers/changewell.ts'
import { base64 } from '../servers/etcd.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

const writers = 4
const pauseMs = 10
const baselineMs = 5000

const leaderSettings = {
  // With the default, a leader with few keys would still have its whole log, and would send no snapshot.
  CHANGEWELL_FLUSH_LOG_BYTES: String(16 * 2 ** 20),
  CHANGEWELL_SNAPSHOT_BYTES_PER_SECOND: String(256 * 2 ** 20),
}

interface System extends Pick<LifecycleSystem, 'name' | 'start' | 'write'> {
  put: (leader: BenchServer, key: string) => Promise<unknown>
  /** Starts a member without a vote. Returns a function that succeeds if this member has the key. */
  addReplica: (leader: BenchServer, dataDir: string, key: string) => Promise<() => Promise<boolean>>
}

/** Measures the disk space of `--records` keys, the time to copy them to a new replica, and the leader's latency. */
export function newReplica (options: SuiteOptions): Promise<void> {
  const { dist, quick, print } = options
  const count = quick ? Math.ceil(options.records / 10) : options.records
  return withDataFolder(async (folder) => {
    const etcd = await etcdLifecycle()
    const systems = [changewell(dist), ...etcd === null ? [] : [{ ...etcd, ...etcdOperations }]]
    const columns: Array<Record<string, number>> = []
    for (const system of systems) {
      columns.push(await measure(system, join(folder, system.name), count))
      print(JSON.stringify(columns.at(-1)))
    }
    await publish('new-replica', renderMarkdown({
      title: 'A new replica',
      introduction: [
        `Measured with \`npm run bench -- new-replica --records ${count}\` ([explanation](../../docs/operating/benchmarks.md#scale)). ` +
        `Each value has 200 bytes. ${writers} callers write to the leader, each with a pause of ${pauseMs} ms. Both nodes share ` +
        'one machine and one disk. The rate limit for snapshots is 256 MiB/s. Each number is a single measurement.',
        renderTable([
          ['', ...systems.map(({ name }) => name)],
          ...Object.keys(columns[0]!).map((name) => [name, ...columns.map((column) => shown(column[name]!))]),
        ]),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function measure (system: System, folder: string, count: number): Promise<Record<string, number>> {
  await mkdir(folder)
  const leader = await system.start(join(folder, 'leader'))
  await system.write(leader, records(count))
  await system.put(leader, 'last')
  // Lets the compactions of the load end.
  await sleep(baselineMs)
  const diskBytes = parseInt(await runProgram(['du', '-sk', folder])) * 1024
  const before = await p99During(system, leader, sleep(baselineMs))
  const start = performance.now()
  const during = await p99During(system, leader, (async () => {
    const hasKey = await system.addReplica(leader, join(folder, 'replica'), 'last')
    const timeout = AbortSignal.timeout(3_600_000)
    while (!await hasKey().catch(() => false)) await sleep(50, undefined, { signal: timeout })
  })())
  const seconds = (performance.now() - start) / 1000
  await endChildren()
  return {
    'data directory, bytes per key': diskBytes / count,
    'new replica with its start, s': seconds,
    'new replica, keys/s': count / seconds,
    'p99 of puts before, ms': before,
    'p99 of puts meanwhile, ms': during,
  }
}

async function p99During (system: System, leader: BenchServer, work: Promise<void>): Promise<number> {
  const latencies: number[] = []
  const done = new AbortController()
  await Promise.all([work.finally(() => done.abort()), ...Array.from({ length: writers }, async (_, writer) => {
    while (!done.signal.aborted) {
      const start = performance.now()
      await system.put(leader, `writer-${writer}`)
      latencies.push(performance.now() - start)
      await sleep(pauseMs)
    }
  })])
  return quantile(latencies.sort((a, b) => a - b), 0.99)
}

function changewell (dist: string): System {
  const keys = '/tenants/bench/collections/values/keys'
  return {
    ...changewellLifecycle(dist),
    start: (dataDir) => startChangewell({ dist, dataDir, env: leaderSettings }),
    put: (leader, key) => sendRequest(leader, 'PUT', `${keys}/${key}`, { data: JSON.parse(value) }),
    async addReplica (leader, dataDir, key) {
      const { members } = JSON.parse(await sendRequest(leader, 'GET', '/cluster')) as { members: [{ peerAddress: string }] }
      const env = { CHANGEWELL_JOIN: members[0].peerAddress, CHANGEWELL_ROLE: 'replica' }
      const replica = await startBuiltNode({ dist, dataDir, env })
      return () => sendRequest(replica, 'GET', `${keys}/${key}?consistency=local`).then(() => true)
    },
  }
}

const etcdOperations: Pick<System, 'put' | 'addReplica'> = {
  put: (leader, key) => sendRequest(leader, 'POST', '/v3/kv/put', { key: base64(key), value: base64(value) }),
  async addReplica (leader, dataDir, key) {
    const port = await freePort()
    const [client, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${await freePort()}`]
    const added = await sendRequest(leader, 'POST', '/v3/cluster/member/add', { peerURLs: [peer], isLearner: true })
    const { members } = JSON.parse(added) as { members: Array<{ name?: string, peerURLs: [string] }> }
    startChild('/usr/bin/etcd', [
      '--name', 'replica', '--data-dir', dataDir, '--listen-client-urls', client, '--advertise-client-urls', client,
      '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster-state', 'existing',
      '--initial-cluster', members.map(({ name = 'replica', peerURLs }) => `${name}=${peerURLs[0]}`).join(),
      '--quota-backend-bytes', String(8 * 2 ** 30),
    ], { stdio: 'ignore' })
    return async () => (await sendRequest({ port }, 'POST', '/v3/kv/range', { key: base64(key), serializable: true })).includes('"kvs"')
  },
}
