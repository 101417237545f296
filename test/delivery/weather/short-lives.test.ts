/* Canaries that end as usual, and restart more often than the others report. */
import { test } from 'tap'
import { Random } from '../../support/random.ts'
import { Cluster } from './cluster.ts'
import { Fleet, type Slot, type Style } from './fleet.ts'
import { resultOf } from './percentages.ts'
import { Rollouts } from './rollouts.ts'

const web = {
  name: 'web', size: 3, saysGoodbye: true, hasStableNames: false, restartMs: 300, backsOff: false,
}
const job = { ...web, name: 'job', size: 1, lifeMs: 2000 }
const worker = { ...web, name: 'worker', size: 2, lifeMs: 3000 }

/** @param harm the effect of the change on the last program */
async function roll (styles: Style[], seconds: number, harm?: Slot['harm']) {
  const random = new Random(1)
  const cluster = new Cluster()
  const rollouts = await Rollouts.open(cluster, random)
  const last = styles.map((style) => new Fleet(cluster, random, style)).at(-1)!
  if (harm !== undefined) for (const slot of last.slots) slot.harm = harm
  await cluster.clock.pass(100_000)
  // A program gets a canary only while it runs.
  const isRunning = () => last.slots.some(({ process }) => process?.isUpToDate)
  while (!isRunning()) await cluster.clock.pass(10)
  await rollouts.start([{ ring: '100%', seconds }])
  while (resultOf(rollouts.record) === 'undecided') await cluster.clock.pass(1000)
  return `${resultOf(rollouts.record)}: ${rollouts.describeEvents()}`
}

test('gets the last reports beside a job that has not declared itself', async (t) => {
  t.match(await roll([{ ...web, size: 12 }, job], 8), /^completed: .*stage-passed/)
})

test('completes a stage with workers that live for three seconds', async (t) => {
  t.match(await roll([web, worker], 120), /^completed: .*stage-passed/)
})

test('remembers the usual life of a single process for more than 200 restarts', async (t) => {
  t.match(await roll([{ ...worker, size: 1 }], 600), /^completed: .*stage-passed/)
})

test('aborts if the change makes such processes crash', async (t) => {
  const harm = { kind: 'crashes later', afterMs: 2000 } as const
  t.match(await roll([web, worker], 120, harm), /^aborted: .*worker.*ends again/)
})

test('aborts if a canary beside them hangs just before the end of the stage', async (t) => {
  const text = await roll([worker, web], 120, { kind: 'freezes', afterMs: 119_000 })
  t.match(text, /^aborted: .*web-/)
  t.notMatch(text, 'stage-passed')
})
