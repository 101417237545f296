import { table } from '../../../app/cli/terminal/table.ts'
import type { ProposalSummary } from '../../../presentation/responses.ts'
import { defaults, Site, type SiteOptions } from './site.ts'
import { requestsPerSecond, startTraffic, type Traffic } from './traffic.ts'

/** The number of instances of each service. */
const services = { checkout: 3, search: 3, accounts: 2, mail: 2 }

const [oldValue, badValue, goodValue] = ['UTC', 'Europe/Berln', 'Europe/Berlin']
const stages = '5%:20s'

type Print = (what: string, text: string) => void

interface Outcome {
  /** The default in the store when the cluster has finished, before a person corrects it. */
  stored: string
  /** The time from the first crash until the cluster has aborted the rollout. */
  abortMs?: number
}

/** The effect of one change, from its proposal until all instances run well again. */
export interface Impact extends Outcome {
  /** For each service, the number of instances that have run with the value. */
  reached: Record<string, number>
  crashed: number
  requests: number
  /** Requests that an instance with the value has answered. */
  exposed: number
  failed: number
}

export type Impacts = Record<'staged' | 'direct' | 'good', Impact>

/**
 * Sets a shared default to a value that crashes all services, with stages and then without. Then stages a good value.
 *
 * @throws Error if a change has another result than expected
 */
export async function rolloutDemo (options: SiteOptions, print: Print): Promise<Impacts> {
  const site = new Site(options)
  let traffic: Traffic | undefined
  try {
    await site.start(services, oldValue)
    traffic = await startTraffic(site.services)
    const sizes = Object.entries(services).map(([name, size]) => `${name} (${size})`).join(', ')
    print('started', `${sizes} under changewell run, behind a balancer with ${requestsPerSecond} requests/s`)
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
  const total = (counts: Record<string, number>): number => Object.values(counts).reduce((sum, count) => sum + count, 0)
  return table([
    ['', 'typo, stages', 'typo, no stages', 'good value, stages'],
    row('instances with the value', ({ reached }) => `${total(reached)} of ${total(services)}`),
    row('instances that crashed', ({ crashed }) => crashed),
    row('requests served with it', ({ exposed }) => exposed),
    row('requests that failed', ({ failed, requests }) => `${failed} of ${requests}`),
    row('first crash to abort', ({ abortMs }) => abortMs === undefined ? '-' : secondsText(abortMs)),
    row('stored value afterwards', ({ stored }) => stored),
  ])
}

async function stageBadValue (site: Site, print: Print): Promise<Outcome> {
  const { id } = await proposeAndApprove(site, `${badValue} --stages ${stages}`, print)
  await site.run('ann', `rollouts wait ${id} --timeout 3m`, 4)
  const firstCrashAt = Math.min(...site.instances.flatMap(({ crashes }) => crashes))
  const { reason, updatedAt } = JSON.parse(await site.run('ann', `rollouts show ${id} --json`)) as ProposalSummary
  print('aborted', `by the cluster: ${reason}`)
  await site.untilAllRun(oldValue)
  print('recovered', `all instances have confirmed ${oldValue}, ${secondsText(Date.now() - firstCrashAt)} after the first crash`)
  return { stored: await site.storedValue(), abortMs: Date.parse(updatedAt) - firstCrashAt }
}

async function applyBadValue (site: Site, print: Print): Promise<Outcome> {
  const { revision } = await proposeAndApprove(site, badValue, print)
  await site.untilAllRun(oldValue, 'rejected')
  const stored = await site.storedValue()
  print('crashed', `all instances. They have restarted with ${oldValue}, but the store has ${stored}.`)
  print('ann', `changewell undo ${revision} --yes`)
  await site.run('ann', `undo ${revision} --yes`)
  await site.untilAllRun(oldValue)
  return { stored }
}

async function stageGoodValue (site: Site, print: Print): Promise<Outcome> {
  const { id } = await proposeAndApprove(site, `${goodValue} --stages ${stages}`, print)
  const revision = await site.run('ann', `rollouts wait ${id} --timeout 3m`)
  await site.untilAllRun(goodValue)
  print('applied', `at ${revision}; all instances have confirmed it`)
  return { stored: await site.storedValue() }
}

/** @param words the value, and options */
async function proposeAndApprove (site: Site, words: string, print: Print): Promise<ProposalSummary> {
  const proposal = `put ${defaults} TIME_ZONE --text ${words} --propose`
  print('ann', `changewell ${proposal}`)
  const approval = `proposals approve ${await site.run('ann', proposal)} --yes`
  print('bob', `changewell ${approval}`)
  return JSON.parse(await site.run('bob', `${approval} --json`)) as ProposalSummary
}

async function measure (site: Site, traffic: Traffic, value: string, change: () => Promise<Outcome>): Promise<Impact> {
  for (const instance of site.instances) instance.clearHistory()
  const firstRequest = traffic.answers.length
  const outcome = await change()
  const answers = await Promise.all(traffic.answers.slice(firstRequest))
  return {
    ...outcome,
    reached: Object.fromEntries([...site.services].map(([name, instances]) => (
      [name, instances.filter(({ values }) => values.includes(value)).length]))),
    crashed: site.instances.filter(({ crashes }) => crashes.length > 0).length,
    requests: answers.length,
    exposed: answers.filter((answer) => answer === value).length,
    failed: answers.filter((answer) => answer === null).length,
  }
}

function secondsText (ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
