import { groupBy } from '../../lib/group-by.ts'
import type { Fault } from '../../presentation/cluster-faults.ts'

/** Resolves to the cluster id of a node, or to undefined if it has none. Must end when the signal aborts. */
export type AskCluster = (url: string, signal: AbortSignal) => Promise<string | undefined>

/** The time that a silent URL adds to a command. It covers a TLS request to a site that is 80 ms away. */
const graceMs = 300

/**
 * Returns a fault if the URLs belong to different clusters. Waits for the first URL, which the command is about to use,
 * and only briefly for the others. A URL that does not respond, or has no cluster yet, causes no fault.
 */
export async function findMixedUrls (urls: readonly string[], ask: AskCluster): Promise<Fault | null> {
  if (urls.length < 2) return null
  const limits = urls.map(() => new AbortController())
  const answers = urls.map(async (url, at) => ({ url, id: await ask(url, limits[at]!.signal).catch(() => undefined) }))
  await answers[0]
  const timer = setTimeout(() => limits.forEach((limit) => limit.abort()), graceMs)
  const known = (await Promise.all(answers)).filter(({ id }) => id !== undefined)
  clearTimeout(timer)
  const clusters = [...groupBy(known, ({ id }) => id)]
  if (clusters.length < 2) return null
  const places = clusters.map(([id, nodes]) => `${id} at ${nodes.map(({ url }) => url).join(', ')}`)
  return {
    problem: `The URLs belong to different clusters: ${places.join('; ')}.`,
    solution: 'Set --url to the nodes of one cluster. To see each cluster, run: changewell status --url URL',
  }
}
