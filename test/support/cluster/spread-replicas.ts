import { openReplica, type Replica } from '../../../clients/node/src/index.ts'
import { waitFor } from '../wait-for.ts'

const replicasPerNode = 2

/** Returns the sum of all series of a node's metric. */
export async function metricOf (url: string, name: string): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n')
  const series = lines.filter((line) => line.split(/[ {]/)[0] === name)
  if (series.length === 0) throw new Error(`${url} has no metric ${name}`)
  return series.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}

/**
 * Opens replicas that know all URLs and pick one at random. Keeps the same number on each node, because the nodes would
 * otherwise move readers to even out their load.
 */
export async function spreadReplicas (urls: string[], tenant: string): Promise<Replica[]> {
  const replicas: Replica[] = []
  while (true) {
    let streams: number[] = []
    await waitFor(async () => {
      streams = await Promise.all(urls.map((url) => metricOf(url, 'changewell_feed_streams')))
      return streams.reduce((sum, count) => sum + count) === replicas.length
    }, 'one stream for each replica')
    if (streams.every((count) => count === replicasPerNode)) return replicas
    if (streams.some((count) => count > replicasPerNode)) await replicas.pop()!.close()
    else replicas.push(await openReplica({ url: urls, tenant, logProblems: false, waitForCurrentMs: 10_000 }))
  }
}
