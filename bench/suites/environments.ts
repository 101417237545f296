import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { Client } from '../load-generator/client.ts'
import { requestBytes } from '../load-generator/request.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import type { Section } from '../measure/figure.ts'
import { cpuTime, loadFigure, rate, underLoad } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule, type Measurement, type Schedule } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

const connections = 64
const descendants = 10_000
const writesPerRound = 20

/** Each level shares a collection, and only the first one has the keys. */
const levels = ['top', 'top/a', 'top/a/b', 'top/a/b/c', 'top/a/b/c/d']

function configOf (tenant: string): string {
  return `/tenants/${encodeURIComponent(tenant)}/collections/config`
}

function putsTo (tenant: string): Buffer[] {
  return keys.map((key) => requestBytes('PUT', `${configOf(tenant)}/keys/${key}`, { body: `{"data":${value}}` }))
}

/** Measures the cost of inheritance for reads, writes and streams. */
export function environments (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  return withDataFolder(async (folder) => {
    const node = await startChangewell({ dist, dataDir: join(folder, 'node') })
    const client = new Client()
    await createTenants(node)
    for (const tenant of ['top', 'parent', 'alone']) await client.send(node, putsTo(tenant))
    const compare = (title: string, requests: Record<string, Buffer[]>): Promise<Section['figures']> => (
      compareLoads({ node, client, schedule: quick ? quickSchedule : fullSchedule }, title, requests))
    const reads = (tenant: string, query = ''): Buffer[] => (
      keys.map((key) => requestBytes('GET', `${configOf(tenant)}/keys/${key}${query}`)))
    const leaf = levels.at(-1)!
    const sections: Section[] = [{
      title: 'Inherited reads',
      about: `Reads over ${connections} connections. All five levels have the collection, and only the top level has the key. Local reads do not use the fast path.`,
      figures: [
        ...await compare('linearizable reads', { inherited: reads(leaf, '?inherit=true'), plain: reads('top') }),
        ...await compare('local reads', {
          inherited: reads(leaf, '?inherit=true&consistency=local'), plain: reads('top', '?consistency=local'),
        }),
      ],
    }, {
      title: 'Writes to a shared collection',
      about: `Puts over ${connections} connections. The baseline is a tenant without descendants that shares nothing.`,
      figures: await compare(`${descendants.toLocaleString('en')} descendants`, { shared: putsTo('parent'), 'any write': putsTo('alone') }),
    }, await streams(node, quick ? 500 : 2000, quick ? 2 : 7)]
    await publish('environments', renderMarkdown({
      title: 'Environments',
      introduction: ['Measured with `npm run bench -- environments` ([how to read the results](../../docs/operating/benchmarks.md)).'],
      machine: await describeMachine(folder),
      sections,
    }), options)
  })
}

async function createTenants (node: BenchServer): Promise<void> {
  for (const name of [...levels, 'parent', 'alone']) {
    await sendRequest(node, 'POST', '/tenants', { name })
    await sendRequest(node, 'POST', `/tenants/${encodeURIComponent(name)}/collections`, { name: 'config' })
  }
  for (let first = 0; first < descendants; first += 1000) {
    const changes = Array.from({ length: 1000 }, (_, at) => ({ type: 'tenant-create', tenant: `parent/child-${first + at}` }))
    await sendRequest(node, 'POST', '/imports', { changes })
  }
  for (const name of [...levels, 'parent']) await sendRequest(node, 'PUT', `${configOf(name)}/sharing`)
}

/** Compares the first kind of requests with the others. */
async function compareLoads (
  { node, client, schedule }: { node: BenchServer, client: Client, schedule: Schedule }, title: string,
  kinds: Record<string, Buffer[]>
): Promise<Section['figures']> {
  const measurements = Object.entries(kinds).map(([name, requests]) => (
    underLoad(client, schedule, { ...node, name }, { connections, requests })))
  // Warm up the JIT compiler of the node.
  for (const { measure } of measurements) await measure()
  const samples = await inRounds(measurements, schedule.rounds)
  return [cpuTime, rate('per second')].map((aspect) => loadFigure(title, samples, aspect))
}

async function streams (node: BenchServer, count: number, rounds: number): Promise<Section> {
  const sockets: Socket[] = []
  try {
    const measurements = [
      await openStreams(node, 'parent', Array.from({ length: count }, (_, at) => `parent/child-${at}&inherit=true`), sockets),
      await openStreams(node, 'alone', Array.from({ length: count }, () => 'alone'), sockets),
    ]
    for (const { measure } of measurements) await measure()
    const [subject, values] = (await inRounds(measurements, rounds)).values()
    return {
      title: 'One change for many descendants',
      about: 'Each descendant has one stream with `inherit=true`. In the baseline, all streams follow the tenant that is written.',
      figures: [{
        title: `${count.toLocaleString('en')} streams`,
        unit: 'CPU µs per stream',
        better: 'lower',
        subject: subject!,
        baselines: [{ name: 'plain', values: values! }],
      }],
    }
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}

/**
 * @param filters the end of the query of each stream, after `tenant=`
 * @param sockets receives all connections, which the caller must close
 */
async function openStreams (
  node: BenchServer, written: string, filters: string[], sockets: Socket[]
): Promise<Measurement<number>> {
  let [missing, onDelivered] = [0, (): void => {}]
  for (const filter of filters) {
    const socket = connect(node.port, '127.0.0.1')
    sockets.push(socket)
    socket.write(requestBytes('GET', `/changes?since=now&tenant=${filter}`, { headers: { accept: 'application/x-ndjson' } }))
    await once(socket, 'data')
    socket.on('data', (chunk: Buffer) => { if (chunk.includes('"fan-out"') && --missing === 0) onDelivered() })
  }
  return {
    name: written,
    async measure () {
      const before = await cpuSeconds(node.pid)
      for (let left = writesPerRound; left > 0; left--) {
        missing = filters.length
        const delivered = new Promise<void>((resolve) => { onDelivered = resolve })
        await sendRequest(node, 'PUT', `${configOf(written)}/keys/fan-out`, { data: JSON.parse(value) })
        await delivered
      }
      return (await cpuSeconds(node.pid) - before) * 1e6 / filters.length / writesPerRound
    },
  }
}
