import { join } from 'node:path'
import { runProgram } from '../children.ts'
import { buildPrograms } from '../etcd-grpc/build.ts'
import { GoClient, type GoJob } from '../etcd-grpc/go-client.ts'
import type { Section } from '../measure/figure.ts'
import { cpuTime, followerCpuTime, loadFigure, p50, p99, rate, withCpuTime } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { makeCertificates } from '../servers/certificates.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { startEtcd, startEtcdCluster } from '../servers/etcd.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

type Load = Pick<Section, 'title' | 'about'> & Pick<GoJob, 'operation' | 'hasRequestId'>

const callers = 64

const overTls: Load[] = [{
  title: 'Puts, mutual TLS',
  about: 'Puts to 10,000 keys. Both servers respond when the value is on disk.',
  operation: 'put',
}, {
  title: 'Mixed load, mutual TLS, request ids',
  about: '80% gets, 10% lists of 100 keys, and 10% puts of the listed keys.',
  operation: 'mixed',
  hasRequestId: true,
}, {
  title: 'New keys, mutual TLS, request ids',
  about: 'Each request creates a key if it is absent: `If-None-Match: *` for Changewell, and a transaction for etcd.',
  operation: 'create',
  hasRequestId: true,
}]

const plain: Load[] = [{
  title: 'Lists of 100 keys',
  about: 'Each request reads the keys with one of 100 prefixes, and their values. The collection fits into the cache of Changewell.',
  operation: 'list',
}, {
  title: 'Batches of 100 puts',
  about: 'Each request writes 100 keys atomically.',
  operation: 'batch',
}]

const inCluster: Load[] = [{
  title: 'Puts with three nodes',
  about: 'The leader gets all requests. All nodes and the client share the same CPUs. "CPU µs per request" is the time of the leader.',
  operation: 'put',
}]

/** Compares Changewell with etcd under the requests of a production system: with certificates, proxies and lists. */
export async function production (options: SuiteOptions): Promise<void> {
  const { dist, quick, print } = options
  const { rounds, ...round } = quick ? quickSchedule : fullSchedule
  const firstSeconds = quick ? 1 : 10
  print('building etcd and its Go client ...')
  const { client: program, etcd: etcdProgram } = buildPrograms()
  const sections: Section[] = []

  async function measure (
    loads: Load[], changewell: BenchServer, etcd: BenchServer, certificateFolder?: string
  ): Promise<void> {
    const client = new GoClient(program, changewell.port, etcd.port, value, certificateFolder)
    const servers = [['changewell', changewell], ['etcd', etcd]] as const
    const aspects = [rate('requests per second'), p50, p99, cpuTime]
    if (etcd.pids.length > 1) aspects.push(followerCpuTime)
    for (const { title, about, ...job } of loads) {
      print(`${title} ...`)
      const warmUp = { callers, warmupSeconds: 0, seconds: firstSeconds }
      for (const [server] of servers) await client.load({ server, ...job, ...warmUp })
      const samples = await inRounds(servers.map(([server, processes]) => ({
        name: processes.name,
        measure: () => withCpuTime(processes, () => client.load({ server, ...job, callers, ...round })),
      })), rounds)
      sections.push({ title, about, figures: aspects.map((aspect) => loadFigure(`${callers} callers`, samples, aspect)) })
    }
    await Promise.all([changewell.stop(), etcd.stop()])
  }

  await withDataFolder(async (folder) => {
    const at = (name: string): string => join(folder, name)
    const mutualTls = await makeCertificates(dist, at('certs'))
    await measure(overTls, await startChangewell({ dist, dataDir: at('tls'), mutualTls }),
      (await startEtcd(at('etcd-tls'), etcdProgram, mutualTls))!, at('certs'))
    await measure(plain, await startChangewell({ dist, dataDir: at('plain') }), (await startEtcd(at('etcd'), etcdProgram))!)
    await measure(inCluster, await startChangewellCluster({ dist, folder: at('nodes') }),
      (await startEtcdCluster(at('members'), etcdProgram))!)
    const versions = await runProgram([etcdProgram, '--version'])
    const page = renderMarkdown({
      title: 'Production requests, compared with etcd',
      introduction: [
        'Measured with `npm run bench -- production` ([how to read the results](../../docs/operating/benchmarks.md)). A Go program with 64 ' +
        'callers sends the requests: to etcd with its official gRPC client, and to Changewell over HTTP/1.1. Values have 200 bytes, and ' +
        'reads are linearizable. "Request ids" means that each request to Changewell has its own `X-Request-Id`, as behind Envoy or ' +
        'ingress-nginx.',
        `Each server first gets ${firstSeconds} seconds of the load. Then, the servers take turns in ${rounds} rounds of ` +
        `${round.seconds} seconds. Values are medians of the rounds. A ratio is the median of the ratios of all rounds, with the ` +
        'minimum and the maximum in parentheses. Above 1×, Changewell is better. CPU time is the time of the server, without the client.',
      ],
      machine: [...await describeMachine(folder), ...versions.split('\n').filter((line) => /^(etcd|Go) Version/.test(line))],
      sections,
    })
    await publish('production', page, options)
  })
}
