/* One rollout in random weather. The processes themselves know who has tried the change. */
import { clusterWeathers } from '../weather/scene.ts'
import { harms, type Host } from './host.ts'
import { production, Site, staging, type Program } from './site.ts'

export interface Run {
  result: string
  /** Broken promises. */
  faults: string[]
  /** The stored results and causes. */
  seen: string[]
  text: string
}

function cut ({ site: { cluster, random } }: Program, hosts: Host[], ms: number): void {
  const isSilent = random.chance(0.5)
  for (const { link } of hosts) link.cut(isSilent)
  cluster.clock.after(ms, () => { for (const { link } of hosts) link.restore() })
}

type Weathers = Record<string, (program: Program, site: Site) => void>

/** A good change should complete in these. Each kind starts now. */
const passing: Weathers = {
  'lost link': (program, { random }) => cut(program, random.shuffled(program.running).slice(0, 1), random.below(120_000)),
  'lost links': (program, { random }) => cut(program, program.running, random.below(120_000)),
  deploy: (program) => program.deploy(),
  'scale-up': (program) => void program.add(),
  'scale-down' ({ running }, { random }) {
    for (const host of random.shuffled(running).slice(0, running.length >> 1)) host.stop()
  },
  recreate (program, { cluster, random }) {
    for (const host of program.running) {
      host.stop()
      cluster.clock.after(random.between(1000, 20_000), () => void program.add())
    }
  },
  ...Object.fromEntries(Object.entries(clusterWeathers)
    .map(([name, start]) => [name, (_: Program, site: Site) => start(site)])),
}

const lasting: Weathers = {
  'long isolation': (program, { random }) => cut(program, program.running, random.between(200_000, 1_500_000)),
  'scale to zero' ({ running }) {
    for (const host of running) host.stop()
  },
  'dead machines' ({ running }) {
    for (const host of running) host.kill()
  },
  'broken backend' ({ running }) {
    for (const host of running) host.isBroken = true
  },
}

/** @param kind `harsh` adds faults that outlast a rollout. `bad` has a change that harms a program at once. */
export async function runModel (seed: number, kind: 'good' | 'harsh' | 'bad'): Promise<Run> {
  const requireTrial = seed % 3 === 0
  const site = await Site.open({ seed, requireTrial })
  const { random, cluster: { clock } } = site
  const add = (name: string, tenant: string): Program => (
    site.program(name, random.pick([1, 2, 3, 4, 6]), { tenant, startMs: random.pick([1000, 5000, 25_000]) }))
  const services = [add('web', production)]
  if (random.chance(0.5)) services.push(add('worker', production))
  if (random.chance(0.5)) services.push(add('preview', staging))
  const job = site.program('backup', random.below(2), { isJob: true })
  await site.pass(200)
  for (const host of job.running) host.stop()

  const weathers = random.shuffled(Object.entries(passing)).slice(0, random.between(1, 3))
  if (kind === 'harsh') weathers.push(random.pick(Object.entries(lasting)))
  if (kind === 'bad') services[0]!.harm = { kind: random.pick(harms), afterMs: 0 }
  const leadSeconds = kind === 'harsh' ? 300 : 60
  const events = weathers.map(([name, start]) => {
    const [program, seconds] = [random.pick(services), random.below(leadSeconds + 240)]
    clock.after(1000 * seconds, () => start(program, site))
    return `${seconds - leadSeconds} s ${name} of ${program.name}`
  })
  const styles = services.map(({ name, all, startMs, harm }) => [name, all.length, startMs, harm?.kind].join(' '))
  await site.pass(leadSeconds)
  await site.start()
  await site.until(() => !['running', 'paused'].includes(site.rollouts.record.state))

  const isStored = site.rollouts.record.state !== 'aborted'
  const faults = isStored ? faultsOfStored(site, requireTrial) : []
  if (kind === 'bad' && services[0]!.hasLostLast) faults.push('the last healthy instance has got the change')
  const result = await site.end()
  const facts = { seed, styles, events, faults, results: site.results, together: services[0]!.togetherMax }
  return { result, faults, seen: Object.values(site.results), text: `${result}: ${site.story} ${JSON.stringify(facts)}` }
}

function faultsOfStored ({ programs, results }: Site, requireTrial: boolean): string[] {
  const hasTried = ({ triedSeconds }: Program): boolean => triedSeconds >= 30
  const isNamed = ({ name }: Program): boolean => (results[name] ?? 'tried') !== 'tried'
  const hidden = programs.filter((each) => each.all.length > 0 && !hasTried(each) && !isNamed(each))
  const faults = hidden.map(({ name }) => `${name} has not tried the change, and is not named`)
  const hasEvidence = programs.some((each) => each.tenant === production && hasTried(each))
  if (requireTrial && !hasEvidence) faults.push('no protected program has tried the change')
  return faults
}
