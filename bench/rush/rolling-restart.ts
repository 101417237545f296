import { once } from 'node:events'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startChild } from '../children.ts'
import { median } from '../measure/quantile.ts'
import { shown } from '../report/numbers.ts'
import { startChangewellCluster } from '../servers/changewell.ts'
import { metric, type RushSetup } from './setup.ts'

/** The output of `clients/go/internal/fleet/delays.go`. */
type Delays = Record<'deliveries' | 'late' | 'slowestMs' | 'breaks', number>

const writePauseMs = 4000
const spreadMsMax = 300_000

/** Restarts three nodes in turn, while replicas follow and confirm writes. Returns the lines of a section. */
export async function rollingRestart (setup: RushSetup, count: number, idleMs: number): Promise<string[]> {
  const { dist, folder, certs, mutualTls, startReplicas } = setup
  const cluster = await startChangewellCluster({ dist, folder: join(folder, 'rolling'), mutualTls })
  const url = cluster.nodes.map(({ port }) => `https://127.0.0.1:${port}`).join(',')
  const fleet = await startReplicas({ url, certs, count, watch: 'true' })
  const env = {
    CHANGEWELL_URL: url,
    CHANGEWELL_CALL_CA: join(certs, 'ca.pem'),
    CHANGEWELL_CALL_CERT: join(certs, 'client.pem'),
    CHANGEWELL_CALL_KEY: join(certs, 'client.key'),
  }
  const spread = (): Promise<number[]> => Promise.all(cluster.nodes.map((node) => metric(node, 'feed_streams')))
  const rows: string[] = []
  let writes = 0

  /** Returns false if the command has failed. */
  async function putAndWait (): Promise<boolean> {
    // A replica can skip a value of one key, but not the only value of a key.
    const args = ['put', 'bench/values', `key-${++writes % 50}`, String(writes), '--wait', '60s']
    const child = startChild(process.execPath, [resolve(dist, 'app/bin.js'), ...args], { env, stdio: ['ignore', 'ignore', 'inherit'] })
    return (await once(child, 'exit'))[0] === 0
  }

  async function takeDelays (): Promise<Delays> {
    fleet.stdin!.write('\n')
    return JSON.parse(String((await once(fleet.stdout!, 'data'))[0])) as Delays
  }

  async function measure (title: string, run: () => Promise<unknown>): Promise<void> {
    await takeDelays()
    const start = performance.now()
    const ended = run().then(() => (performance.now() - start) / 1000)
    const waits: number[] = []
    let failures = 0
    do {
      const sentAt = performance.now()
      if (!await putAndWait()) failures++
      waits.push((performance.now() - sentAt) / 1000)
    } while (await Promise.race([ended.then(() => false), sleep(writePauseMs, true)]))
    const { deliveries, late, slowestMs, breaks } = await takeDelays()
    const cells = [
      title, shown(await ended), (await spread()).join(', '), breaks, `${late} of ${deliveries.toLocaleString('en')}`, shown(slowestMs),
      `${shown(median(waits))} and ${shown(Math.max(...waits))}`, `${failures} of ${waits.length}`,
    ]
    rows.push(`| ${cells.join(' | ')} |`)
  }

  await measure('no restart', () => sleep(idleMs))
  for (const at of cluster.nodes.keys()) await measure(`restart of node ${at + 1}`, () => cluster.restart(at, 'SIGTERM'))
  await measure('until each node is within 20% of even', async () => {
    const deadline = performance.now() + spreadMsMax
    const isEven = (streams: number): boolean => Math.abs(streams / (count / cluster.nodes.length) - 1) <= 0.2
    while (performance.now() < deadline && !(await spread()).every(isEven)) await sleep(2000)
  })
  fleet.kill('SIGKILL')
  await cluster.stop()
  return [
    '## A rolling restart', '',
    `${count.toLocaleString('en')} replicas know the URLs of three nodes. Each node gets SIGTERM, and the next one follows as soon as it ` +
      'serves again. Meanwhile, `changewell put --wait` runs with pauses of four seconds; its time includes the start of the command. ' +
      `The delay of a change counts from its timestamp. The last row ends after ${spreadMsMax / 1000} seconds at the latest.`, '',
    '| event | seconds | streams of the nodes afterwards | broken feeds | deliveries over a second late | slowest delivery, ms | ' +
      '`put --wait`, median and slowest, s | failed commands |',
    '| :-- | --: | --: | --: | --: | --: | --: | --: |', ...rows, '',
  ]
}
