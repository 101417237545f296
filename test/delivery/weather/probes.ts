/* A whole rollout to three programs with readiness probes, slow starts and unrelated crashes. */
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import { resultOf, type RolloutResult } from './percentages.ts'
import { Rollouts, type RolloutOptions } from './rollouts.ts'
import { clusterWeathers } from './scene.ts'
import { Service, type ServiceHarm, type ServiceStyle } from './service.ts'

export interface ProbedResult extends Pick<RolloutResult, 'result' | 'seconds' | 'isSplit' | 'text'> {
  /** The change has never taken more than a quarter of a program, or one instance. */
  hasServed: boolean
  /** Goodbyes were lost in a scale-down to zero, so it can look like the death of the program. */
  hasLeftSilently: boolean
}

/** Each kind starts now. */
const weathers: Record<string, (service: Service, all: Service[]) => void> = {
  'rolling update' (service) {
    const { cluster: { clock }, instances, style: { startMs } } = service
    const batch = Math.ceil(instances.size / 4)
    const stepMs = 1.3 * startMs + 5000
    for (const [at, old] of [...instances].entries()) {
      clock.after(stepMs * Math.floor(at / batch), () => {
        service.add(0)
        clock.after(stepMs, () => { (instances.has(old) ? old : [...instances][0])?.stop() })
      })
    }
  },
  'scale-down' ({ instances, random }) {
    for (const instance of random.shuffled([...instances]).slice(0, instances.size >> 1)) instance.stop()
  },
  'scale-up' (service) {
    const { instances, random } = service
    for (let count = Math.ceil(instances.size / 2); count > 0; count--) service.add(random.below(10_000))
  },
  'scale to zero': (_, [, workers]) => workers!.scaleToZero(),
  'crashed canary' ({ instances }) {
    [...instances].find(({ hasChange, isReady }) => hasChange && isReady)?.crash()
  },
  'killed instance' ({ instances, random }) {
    random.shuffled([...instances])[0]?.kill()
  },
  'database outage' ({ cluster, random }, all) {
    for (const each of all) each.isDatabaseUp = false
    cluster.clock.after(random.between(2000, 20_000), () => { for (const each of all) each.isDatabaseUp = true })
  },
  ...clusterWeathers,
}

/**
 * @param size of the largest program. The others have four instances, and one.
 * @param harms the change has one of these effects on one of the programs
 */
export async function runProbedRollout (
  seed: number, size: number, harms: readonly ServiceHarm[] = [], options: RolloutOptions = {}
): Promise<ProbedResult> {
  const random = new Random(seed * 7919 + size)
  const cluster = new Cluster()
  const { clock } = cluster
  const rollouts = await Rollouts.open(cluster, random, options)
  const styles = [styleOf(random, 'web', size), styleOf(random, 'worker', 4), styleOf(random, 'scheduler', 1)]
  const services = styles.map((style) => new Service(cluster, random, style))
  await clock.pass(200_000)

  const stages = random.pick([['5%'], ['5%', '25%']])
  const stageMs = 1000 * random.pick([120, 300, 600])
  const isBad = harms.length > 0
  const harmed = isBad ? random.pick(services) : undefined
  if (harmed !== undefined) harmed.harm = { kind: random.pick(harms), afterMs: random.between(500, 30_000) }
  // Scaling would change the size that the share of serving instances refers to.
  const names = Object.keys(weathers).filter((name) => !isBad || !name.startsWith('scale'))
  const kinds = random.shuffled(names).slice(0, random.between(1, 3))
  const events = kinds.map((kind) => {
    const afterMs = random.below(stages.length * stageMs + 180_000)
    clock.after(afterMs, () => weathers[kind]!(services[0]!, services))
    return `${Math.round(afterMs / 1000)} s ${kind}`
  })

  const startedAt = clock.now()
  await rollouts.start(stages.map((ring) => ({ ring, seconds: stageMs / 1000 })))
  while (resultOf(rollouts.record) === 'undecided' && clock.now() < startedAt + 4 * 3_600_000) await clock.pass(1000)
  const seconds = (clock.now() - startedAt) / 1000
  const isSplit = (): boolean => services.some(({ instances }) => [...instances].some(({ isUpToDate, hasChange }) => (
    isUpToDate && hasChange !== (rollouts.record.state === 'applied'))))
  // An abort withdraws the values in waves.
  for (let waited = 0; waited < 900 && isSplit(); waited++) await clock.pass(1000)

  const downs = services.map(({ downMax }) => downMax)
  const sizeMax = kinds.includes('scale-up') ? Math.ceil(1.5 * size) : size
  const hasServed = [sizeMax, 4, 1].every((each, at) => downs[at]! <= Math.max(1, Math.floor(each / 4)))
  const facts = { seed, styles, stages, stageMs, events, harmed: harmed?.style.name, harm: harmed?.harm, downs }
  const result = resultOf(rollouts.record)
  const hasLeftSilently = services.some((each) => each.hasLeftSilently)
  const text = `${result}: ${rollouts.describeEvents()} ${JSON.stringify(facts)}`
  return { result, seconds, hasServed, hasLeftSilently, isSplit: isSplit(), text }
}

function styleOf (random: Random, name: string, size: number): ServiceStyle {
  return {
    name,
    size,
    isUnderRun: random.chance(0.6),
    startMs: 1000 * random.pick([1, 5, 25, 80]),
    restartMs: random.between(500, 10_000),
    needsDatabase: random.chance(0.3),
  }
}
