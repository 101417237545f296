import { table } from '../../../app/cli/terminal/table.ts'
import type { ProposalSummary } from '../../../presentation/responses.ts'
import { collection, rings, Site, type SiteOptions } from './site.ts'
import { requestsPerSecond, startTraffic, type Traffic } from './traffic.ts'

export const allHosts = Array.from({ length: 40 }, (_, at) => `web-${at + 1}`)

const [oldValue, badValue, goodValue] = ['UTC', 'Europe/Berln', 'Europe/Berlin']
const stages = 'canary:20s,early:10s'

type Print = (what: string, text: string) => void

/** The effect of one change, from its proposal until all instances run well again. */
export interface Impact {
  /** The hosts that have run with the value. */
  reached: string[]
  crashed: number
  requests: number
  /** Requests that an instance with the value has answered. */
  exposed: number
  failed: number
}

export type Impacts = Record<'staged' | 'direct' | 'good', Impact>

/**
 * Sends a value that crashes the service through stages, then without stages, and then sends a good value.
 *
 * @throws Error if a change has another result than expected
 */
export async function rolloutDemo (options: SiteOptions, print: Print): Promise<Impacts> {
  const site = new Site(options)
  let traffic: Traffic | undefined
  try {
    await site.start(allHosts, oldValue)
    traffic = await startTraffic(site.instances)
    print('started', `${allHosts.length} instances with --rings ${rings}, behind a balancer with ${requestsPerSecond} requests/s`)
    return {
      staged: await measure(site, traffic, badValue, () => stageBadValue(site, print)),
      direct: await measure(site, traffic, badValue, () => applyBadValue(site, print)),
      good: await measure(site, traffic, goodValue, () => stageGoodValue(site, print)),
    }
  } finally {
    traffic?.stop()
    await site.stop()
  }
}

export function impactTable ({ staged, direct, good }: Impacts): string {
  const row = (name: string, cell: (impact: Impact) => string | number): string[] => (
    [name, ...[staged, direct, good].map((impact) => String(cell(impact)))])
  return table([
    ['', 'typo, stages', 'typo, no stages', 'good value, stages'],
    row('instances with the value', ({ reached }) => `${reached.length} of ${allHosts.length}`),
    row('instances that crashed', ({ crashed }) => crashed),
    row('requests served with it', ({ exposed, requests }) => `${exposed} of ${requests}`),
    row('requests that failed', ({ failed }) => failed),
  ])
}

async function stageBadValue (site: Site, print: Print): Promise<void> {
  const { id } = await proposeAndApprove(site, `${badValue} --stages ${stages}`, print)
  await site.run('ann', `rollouts wait ${id} --timeout 3m`, 4)
  const { reason, updatedAt } = JSON.parse(await site.run('ann', `rollouts show ${id} --json`)) as ProposalSummary
  const delayMs = Date.parse(updatedAt) - Math.min(...site.instances.flatMap(({ crashes }) => crashes))
  print('aborted', `by the cluster, ${(delayMs / 1000).toFixed(1)} s after the first crash: ${reason}`)
  await site.untilAllRun(oldValue)
}

async function applyBadValue (site: Site, print: Print): Promise<void> {
  const { revision } = await proposeAndApprove(site, badValue, print)
  await site.untilAllRun(oldValue, 'rejected')
  print('crashed', 'all instances. They have restarted with their last good value, but production still has the typo.')
  print('ann', `changewell undo ${revision} --yes`)
  await site.run('ann', `undo ${revision} --yes`)
  await site.untilAllRun(oldValue)
}

async function stageGoodValue (site: Site, print: Print): Promise<void> {
  const { id } = await proposeAndApprove(site, `${goodValue} --stages ${stages}`, print)
  const revision = await site.run('ann', `rollouts wait ${id} --timeout 3m`)
  await site.untilAllRun(goodValue)
  print('applied', `at ${revision}; all instances have confirmed it`)
}

/** @param words the value, and options */
async function proposeAndApprove (site: Site, words: string, print: Print): Promise<ProposalSummary> {
  const proposal = `put ${collection} TIME_ZONE --text ${words} --propose`
  print('ann', `changewell ${proposal}`)
  const approval = `proposals approve ${await site.run('ann', proposal)} --yes`
  print('bob', `changewell ${approval}`)
  return JSON.parse(await site.run('bob', `${approval} --json`)) as ProposalSummary
}

async function measure (site: Site, traffic: Traffic, value: string, change: () => Promise<void>): Promise<Impact> {
  const before = site.instances.map(({ values, crashes }) => ({ starts: values.length, crashes: crashes.length }))
  const firstRequest = traffic.answers.length
  await change()
  const answers = await Promise.all(traffic.answers.slice(firstRequest))
  return {
    reached: allHosts.filter((_, at) => site.instances[at]!.values.includes(value, before[at]!.starts)),
    crashed: site.instances.filter(({ crashes }, at) => crashes.length > before[at]!.crashes).length,
    requests: answers.length,
    exposed: answers.filter((answer) => answer === value).length,
    failed: answers.filter((answer) => answer === null).length,
  }
}
