/* One program in random weather, with a virtual clock. */
import type { Random } from '../../support/random.ts'
import type { Cluster } from './cluster.ts'
import { Fleet, harms, type Harm, type Style } from './fleet.ts'

export interface Scene {
  /** The first one is the program that the change can harm. */
  fleets: [Fleet, ...Fleet[]]
  bakeMs: number
  harm: Harm | undefined
  harmsAll: boolean
  /** Describes the scene, for a failure. */
  facts: object
}

/** Each kind starts now. */
export const clusterWeathers: Record<string, (where: Pick<Fleet, 'cluster' | 'random'>) => void> = {
  'balancer outage' ({ cluster, random }) {
    cluster.isBalancerUp = false
    for (const node of cluster.nodes) for (const lose of [...node.connections]) lose()
    cluster.clock.after(random.between(0, 10_000), () => { cluster.isBalancerUp = true })
  },
  'dead node' ({ cluster, random }) {
    if (cluster.up.length === 3) random.pick(cluster.up).stop()
  },
  'rolling restart' ({ cluster }) {
    for (const [at, node] of cluster.nodes.entries()) {
      cluster.clock.after(8000 * at, () => { if (cluster.up.length === 3) node.stop() })
      cluster.clock.after(8000 * at + 4000, () => { if (node.exchange === null) node.start() })
    }
  },
  'leader change': ({ cluster }) => cluster.elect(),
}

const weathers: Record<string, (fleet: Fleet) => void> = {
  'rolling update' (fleet) {
    const overlapMs = fleet.random.pick([3000, -1000, -5000])
    const batch = Math.ceil(fleet.slots.length / 4)
    for (const [at, slot] of fleet.slots.entries()) {
      fleet.cluster.clock.after(10_000 * Math.floor(at / batch), () => fleet.replace(slot, overlapMs))
    }
  },
  'scale-down' (fleet) {
    const { slots, style: { saysGoodbye } } = fleet
    for (const slot of slots.slice(slots.length - Math.floor(slots.length * (saysGoodbye ? 0.5 : 0.2)))) {
      fleet.remove(slot, saysGoodbye)
    }
  },
  'scale-up' (fleet) {
    for (let count = Math.ceil(fleet.slots.length / 2); count > 0; count--) fleet.add(fleet.random.below(10_000))
  },
  'killed instance' (fleet) {
    const slot = fleet.random.pick(fleet.slots)
    slot.process?.end(false)
    fleet.fill(slot, fleet.random.between(2000, 25_000))
  },
  ...clusterWeathers,
}

/**
 * Starts the programs and the weather, and resolves at the time for the change.
 *
 * @param isBad the change harms half of the processes, or all
 */
export async function startScene (cluster: Cluster, random: Random, size: number, isBad: boolean): Promise<Scene> {
  const { clock } = cluster
  const style = styleOf(random, size)
  const fleet = new Fleet(cluster, random, style)
  const fleets: Scene['fleets'] = [fleet]
  const side = { ...style, name: random.pick(['job', 'broken program', 'none', 'none', 'none']), size: 1, backsOff: false }
  if (side.name === 'job') fleets.push(new Fleet(cluster, random, { ...side, lifeMs: 5000, restartMs: 25_000 }))
  if (side.name === 'broken program') fleets.push(new Fleet(cluster, random, { ...side, lifeMs: 4000, saysGoodbye: false }))
  await clock.pass(Math.max(100_000, 2.5 * (style.lifeMs ?? 0)))

  const bakeMs = 1000 * (size > 1000 ? 120 : random.pick([120, 300, 600]))
  const harm = isBad ? random.pick(harms) : undefined
  // A process that is recycled before its harm is not harmed.
  const afterMs = random.between(500, Math.min(bakeMs, style.lifeMs ?? Infinity) / 4)
  const harmed = isBad ? random.shuffled(fleet.slots).slice(0, random.pick([Math.ceil(size / 2), size])) : []
  for (const slot of harmed) slot.harm = { kind: harm!, afterMs }
  // Scaling would change the part that is harmed.
  const kinds = random.shuffled(Object.keys(weathers).filter((name) => !isBad || !name.startsWith('scale'))).slice(0, random.between(1, 3))
  for (const kind of kinds) clock.after(random.below(bakeMs), () => weathers[kind]!(fleet))
  await clock.pass(random.below(20_000))
  // A stage starts only in a ring with a consumer.
  while (fleet.slots.every(({ process }) => process?.isConnected !== true)) await clock.pass(1000)
  const facts = { ...style, side: side.name, bakeMs, kinds, harm, harmed: harmed.length, afterMs }
  return { fleets, bakeMs, harm, harmsAll: harmed.length === size, facts }
}

function styleOf (random: Random, size: number): Style {
  const saysGoodbye = random.chance(0.5)
  // Without a goodbye, a shorter life is a crash loop.
  const lifeMs = random.chance(0.3) ? 1000 * random.between(saysGoodbye ? 30 : 90, size > 1000 ? 120 : 600) : undefined
  const restartMs = random.between(300, lifeMs === undefined ? 8000 : 2000)
  return { name: 'web', size, saysGoodbye, hasStableNames: random.chance(0.5), restartMs, backsOff: random.chance(0.3), lifeMs }
}
