import { join } from 'node:path'
import { buildPrograms } from '../etcd-grpc/build.ts'
import { GoClient } from '../etcd-grpc/go-client.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { shown } from '../report/numbers.ts'
import { startChangewell } from '../servers/changewell.ts'
import { startEtcd } from '../servers/etcd.ts'
import { value } from '../suites/setup.ts'
import type { RushSetup } from './setup.ts'

export type EtcdCells = Record<'start' | 'return', string>

/** Lets watchers of the official client start together and return after a crash. Returns cells of the table. */
export async function etcdCrowd ({ dist, folder, certs, mutualTls }: RushSetup, count: number): Promise<EtcdCells> {
  const programs = buildPrograms()
  const etcd = (await startEtcd(join(folder, 'etcd'), programs.etcd, mutualTls))!
  // The client writes its keys to both systems before its first job.
  const node = await startChangewell({ dist, dataDir: join(folder, 'unused'), mutualTls })
  const client = new GoClient(programs.client, node.port, etcd.port, value, certs)
  const connect = (readers: number): Promise<unknown> => (
    client.load({ server: 'etcd', operation: 'connect', readers, callers: readers, filter: '' }))
  await connect(0)
  await node.stop()

  async function measure (run: () => Promise<unknown>): Promise<string> {
    const [cpu, start] = [await cpuSeconds(etcd.pid), performance.now()]
    await run()
    return `${shown((performance.now() - start) / 1000)} and ${shown(await cpuSeconds(etcd.pid) - cpu)}`
  }

  const started = await measure(() => connect(count))
  client.kill('SIGSTOP')
  await etcd.crash()
  const returned = await measure(() => {
    client.kill('SIGCONT')
    return client.load({ server: 'etcd', operation: 'resume', changes: 1 })
  })
  client.kill('SIGKILL')
  await etcd.stop()
  return { start: started, return: returned }
}
