import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startChild, waitForLine } from '../children.ts'
import { buildPrograms } from '../etcd-grpc/build.ts'
import { GoClient, type ReadersJob } from '../etcd-grpc/go-client.ts'
import type { Figure } from '../measure/figure.ts'
import { cpuTime, loadFigure, p99, rate, withCpuTime, type Aspect } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { inRounds } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { makeCertificates } from '../servers/certificates.ts'
import { startChangewell } from '../servers/changewell.ts'
import { startEtcd } from '../servers/etcd.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

const own = 'tenant=bench'
const inherited = 'tenant=bench/production&inherit=true'
const loads = [{ count: 2000, filter: own }, { count: 2000, filter: inherited }, { count: 9000, filter: inherited }]

/** Number of readers that connect at the same time. */
const callers = 32

/** Time for a server to close the connections of the previous load. */
const closingMs = 1000

const cpuPerReader: Aspect = { ...cpuTime, unit: 'CPU µs per reader' }

/** Compares Changewell with etcd when thousands of readers connect, and when a change goes to all of them. */
export async function delivery (options: SuiteOptions): Promise<void> {
  const { dist, quick, print } = options
  const rounds = quick ? 2 : 5
  print('building etcd and its Go client ...')
  const programs = buildPrograms()
  await withDataFolder(async (folder) => {
    const mutualTls = await makeCertificates(dist, join(folder, 'certs'))
    const changewell = await startChangewell({ dist, dataDir: join(folder, 'node'), mutualTls })
    await sendRequest(changewell, 'POST', '/tenants', { name: 'bench/production' })
    await sendRequest(changewell, 'PUT', '/tenants/bench/collections/values/sharing')
    const etcd = (await startEtcd(join(folder, 'etcd'), programs.etcd, mutualTls))!
    const bare = await startBare(join(folder, 'certs'))
    const clientOf = (port: number): GoClient => new GoClient(programs.client, port, etcd.port, value, join(folder, 'certs'))
    const main = clientOf(changewell.port)
    const servers = [['changewell', changewell, main], ['changewell', bare, clientOf(bare.port)], ['etcd', etcd, main]] as const
    const run = (job: ReadersJob, times = 1) => inRounds(servers.map(([server, processes, client]) => ({
      name: processes.name,
      measure: () => withCpuTime(processes, () => client.load({ server, ...job })),
    })), times)

    // A client writes its keys before its first job. No reader may be connected then.
    await run({ operation: 'connect', readers: 0, callers, filter: own })
    // Lets V8 compile the code.
    await run({ operation: 'connect', readers: quick ? 50 : 500, callers, filter: own })
    const changes: Figure[] = []
    const connections: Figure[] = []
    for (const { count, filter } of loads) {
      await run({ operation: 'disconnect' })
      await sleep(closingMs)
      const readers = quick ? count / 20 : count
      const title = `${readers.toLocaleString('en')} readers${filter === inherited ? ' with `inherit=true`' : ''}`
      print(`${title} ...`)
      const connected = await run({ operation: 'connect', readers, callers, filter })
      connections.push(...[cpuPerReader, p99, rate('per second')].map((aspect) => loadFigure(title, connected, aspect)))
      const deliver = { operation: 'deliver', changes: Math.round(30_000 / count) } as const
      await run(deliver)
      const delivered = await run(deliver, rounds)
      changes.push(...[cpuPerReader, p99].map((aspect) => loadFigure(title, delivered, aspect)))
    }
    await run({ operation: 'disconnect' })
    await publish('delivery', renderMarkdown({
      title: 'Delivery, compared with etcd',
      introduction: [
        'Measured with `npm run bench -- delivery` ([how to read the results](../../docs/operating/benchmarks.md)). Each reader has its ' +
        'own connection with mutual TLS. A Go program reads etcd 3.7 with the official client, and Changewell over HTTP/1.1. etcd has ' +
        'no inheritance, so its readers always watch a prefix. Above 1×, Changewell is better. CPU time is the time of the server.',
        '"Bare Node.js" is a minimal HTTPS server that stores and checks nothing. It shows the limit of the runtime.',
      ],
      machine: await describeMachine(folder),
      sections: [{
        title: 'A change to all readers',
        about: `Latency is the time from the start of a put until a reader has its value of 200 bytes. Medians of ${rounds} rounds.`,
        figures: changes,
      }, {
        title: 'New readers',
        about: `${callers} readers connect at a time, each with a full handshake. Each row is a single measurement.`,
        figures: connections,
      }],
    }), options)
  })
}

async function startBare (certificateFolder: string): Promise<Pick<BenchServer, 'name' | 'port' | 'pid' | 'pids'>> {
  const child = startChild(process.execPath, ['bench/servers/bare-https.js', certificateFolder], {})
  const [, port] = await waitForLine(child, /port (\d+)/)
  return { name: 'bare Node.js', port: Number(port), pid: child.pid!, pids: [child.pid!] }
}
