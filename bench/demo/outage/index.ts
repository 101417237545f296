import { setTimeout as sleep } from 'node:timers/promises'
import { loadRecords } from '../loader.ts'
import { DemoCluster } from './cluster.ts'
import { demoRecords } from './records.ts'
import { serverDigest } from './server-digest.ts'
import type { Service } from './service.ts'
import { demoServices } from './services.ts'
import { Writer } from './writer.ts'

/** The services need 11 seconds to detect that the network is cut. */
const cutMs = 15_000

type Print = (what: string, text: string) => void

/**
 * Shows that services with a replica survive all failures of the cluster: each service answers all requests, and its
 * data equals the data of the server at the end.
 *
 * @param folder an empty folder for all data
 * @returns the exit code: 0 if the data is equal, otherwise 1
 */
export async function outageDemo (dist: string, folder: string, print: Print): Promise<number> {
  const cluster = await DemoCluster.start(dist, folder)
  const source = await demoRecords()
  const keys = source.records.map(({ collection, key }) => `${collection}/${key}`)
  await loadRecords(Number(new URL(cluster.urls[0]!).port), source, () => {})
  print('cluster', `3 nodes with ${count(keys.length)} records of ${source.name}`)

  const services = await demoServices(folder, cluster.linkedUrls, keys)
  await startAll('started', services, print)

  const writer = new Writer(cluster.urls, source)
  const report = async (what: string): Promise<void> => {
    const endedAt = performance.now()
    const writes = await writer.stop()
    await Promise.all(services.map((service) => service.reached(writer.revision)))
    const seconds = ((performance.now() - endedAt) / 1000).toFixed(1)
    for (const service of services) {
      const { answers, slowestMs } = service.takeAnswers()
      print(what, `${service.name} answered all ${count(answers)} requests, the slowest in ${slowestMs.toFixed(0)} ms`)
    }
    print(what, `${count(writes)} records changed; both services received the last change within ${seconds} s`)
  }

  writer.start()
  const restartLeader = await cluster.killLeader()
  await sleep(5000)
  await report('leader killed')
  await restartLeader()

  writer.start()
  for (const link of cluster.links) link.cut()
  await sleep(cutMs)
  for (const link of cluster.links) link.repair()
  await report('network cut')

  const restartAll = cluster.killAll()
  for (const service of services) await service.kill()
  print('all killed', 'all nodes and both services')
  await startAll('restarted', services, print)
  await restartAll()
  writer.start()
  await sleep(2000)
  await report('nodes back')

  const server = await serverDigest(cluster.urls[0]!, source.tenant)
  const digests = await Promise.all(services.map((service) => service.get('digest')))
  const isEqual = digests.every((digest) => digest === server.digest)
  print('compared', `${count(server.keys)} records, ${count(server.bytes)} bytes: ` +
    (isEqual ? 'both services have the same data as the server, byte for byte' : 'DIFFERENT'))
  for (const service of services) await service.kill()
  cluster.close()
  return isEqual ? 0 : 1
}

async function startAll (what: string, services: Service[], print: Print): Promise<void> {
  for (const service of services) {
    const ms = await service.start()
    const [state] = (await service.get('status')).split(' ')
    print(what, `${service.name} answered its first request after ${(ms / 1000).toFixed(1)} s, its data is ${state}`)
  }
}

function count (value: number): string {
  return value.toLocaleString('en-GB')
}
