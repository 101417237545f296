/*
 * Turns kinds into tests that run side by side, with one process for each instance. All assertions about instances use
 * only what these have printed. To run a part:
 *
 *     node test/run.js --grep 'hangs .*size 3' test/rollouts/weather/small-services.test.ts
 */
import { totalmem } from 'node:os'
import type { Test } from 'tap'
import { matches } from '../../support/matches.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { Line } from './instance.ts'
import type { BadKind, GoodKind, Kind } from './kind.ts'
import { Quota } from './quota.ts'
import { Site } from './site.ts'
import type { Slot } from './slot.ts'
import { Team, type RolloutView } from './team.ts'

export interface Selection {
  good: GoodKind[]
  bad: BadKind[]
  sizes: number[]
}

/**
 * An instance needs about 15 MiB of its own, and those of one file get a sixth of the memory. More instances would
 * leave the nodes too little CPU time.
 */
const processes = new Quota(Math.min(160, totalmem() / 6 / (15 * 2 ** 20)))

/** Three nodes need as much memory as this number of instances. */
const siteWeight = 25

export async function defineTests (root: Test, { good, bad, sizes }: Selection): Promise<void> {
  // A fault of the cluster must not hit other cases.
  const common = good.some((kind) => 'disturbSite' in kind) ? undefined : await Site.start(root)
  const cases = [...good.map((kind) => ({ kind, isGood: true })), ...bad.map((kind) => ({ kind, isGood: false }))]
  root.jobs = cases.length * sizes.length
  // Both lists start with the kinds that take longest.
  const rankOf = ({ kind, isGood }: typeof cases[number]): number => isGood ? good.indexOf(kind) / 4 : bad.indexOf(kind)
  for (const { kind, isGood } of cases.sort((a, b) => rankOf(a) - rankOf(b))) {
    const own = sizes.filter((size) => kind.sizes?.includes(size) ?? true)
    for (const group of common === undefined ? [own] : own.map((size) => [size])) {
      const weight = group.reduce((sum, size) => sum + size, common === undefined ? siteWeight : 0)
      const name = `${isGood ? 'applies' : 'takes back'} a change ${kind.name} (size ${group.join(', ')})`
      root.test(name, (t) => processes.run(weight, async () => {
        const site = common ?? await Site.start(t)
        const teams = group.map((size) => new Team(site, size, tempDir(t)))
        try {
          await Promise.all(teams.map((team) => prepare(team, kind)))
          await (isGood ? testGood(t, teams, kind) : testBad(t, teams[0]!, kind))
        } catch (error) {
          t.error(error)
        } finally {
          if (!t.passing()) for (const { size, timeline } of teams) t.comment(`timeline of size ${size}:\n${timeline}`)
          await Promise.all(teams.map((team) => team.close()))
        }
      }))
    }
  }
}

async function prepare (team: Team, kind: Kind): Promise<void> {
  await team.create(kind.isShared === true)
  if (kind.isShared === true) await Promise.all([team.add(3, {}, 'api'), team.add(1, {}, 'worker')])
  await (kind.prepare?.(team) ?? team.add(team.size, kind.web))
  await team.awaitReports()
}

function ownerOf ({ tenant }: Team, { isShared }: Kind): string {
  return isShared === true ? tenant : `${tenant}/web`
}

function roll (team: Team, kind: Kind, change: object): Promise<number> {
  return team.roll({ tenant: ownerOf(team, kind), key: 'MODE', ...change }, kind.isChecked === true ? 'errors' : undefined)
}

async function testGood (t: Test, teams: Team[], kind: GoodKind): Promise<void> {
  const ids = await Promise.all(teams.map((team) => roll(team, kind, { data: 'new' })))
  await Promise.all(teams.map(async (team, at) => {
    await team.follow(ids[at]!, ({ stages }) => ['baking', 'passed'].includes(stages[0]!.state))
    await waitFor(() => team.slots.some(({ lines }) => lines.includes('new')), 'a canary')
    await kind.disturb?.(team, ids[at]!)
  }))
  await kind.disturbSite?.(teams[0]!.site)
  await Promise.all(teams.map(async (team, at) => {
    const rollout = await team.follow(ids[at]!)
    t.comment(summaryOf(team, rollout))
    const expected = { state: 'applied', stages: [{ state: 'passed' }], verdict: { result: 'good' } }
    matches(t, rollout, expected, `size ${team.size}: the rollout is applied`)
    await assertValue(t, team, kind, 'new')
    if (isRetried(rollout)) {
      t.ok(kind.retriesAt?.includes(team.size), `size ${team.size}: the second attempt is necessary`)
      return
    }
    const irregular = team.slots.flatMap(({ runs }) => runs).map(({ instance, lines }) => `${instance}: ${lines.join(' ')}`)
      .filter((history) => !/: (old|new|old new|)$/.test(history))
    t.strictSame(irregular, [], `size ${team.size}: no process sees more than one change`)
  }))
}

async function testBad (t: Test, team: Team, kind: BadKind): Promise<void> {
  const id = await roll(team, kind, kind.isDeletion === true ? { type: 'delete' } : { data: 'bad' })
  // The second attempt of a small service waits for a person who restarts the lost instance.
  const { pauseCause } = await team.follow(id, (view) => view.pauseCause === 'recovering')
  if (pauseCause === 'recovering') await revive(team.web)
  const rollout = await team.follow(id)
  t.equal(rollout.state, 'aborted', 'the rollout is taken back')
  await revive(team.web)
  await assertValue(t, team, kind, 'old')
  const exposed = team.web.filter(({ lines }) => lines.some((line) => line !== 'old')).map(({ name }) => name)
  const exposedMax = kind.exposedMax?.(team.size) ?? Math.ceil(team.size / 20)
  t.comment(`${summaryOf(team, rollout)}; exposed: ${exposed.length}`)
  t.ok(exposed.length >= 1 && exposed.length <= exposedMax, `1 to ${exposedMax} places get the value: ${exposed.join(' ')}`)
  if (team.size > 1) t.strictSame(team.lastHealthy, [], 'the last healthy instance keeps the old value')
  if (kind.web?.harm === 'reject') t.notOk(team.web.some(({ lines }) => lines.includes('bad')), 'no instance uses the value')
}

/** Restarts the instances that hang, and those that their slot does not restart. */
async function revive (slots: Slot[]): Promise<void> {
  await Promise.all(slots.map(async (slot) => {
    if (slot.value === 'hangs') await slot.kill('SIGKILL')
    if (slot.current === undefined && slot.restartMs === Infinity) await slot.start()
  }))
}

/** A slot that is between two processes counts with the last value that it has printed. */
async function assertValue (t: Test, team: Team, kind: Kind, value: Line): Promise<void> {
  const others = (): string[] => team.slots
    .filter(({ isRemoved, lines }) => !isRemoved && lines.findLast((line) => line !== 'rejects') !== value).map(({ name }) => name)
  // The assertion names the instances after a timeout.
  await waitFor(() => others().length === 0, 'the final value', 60).catch(() => {})
  t.strictSame(others(), [], `size ${team.size}: all instances have the ${value} value`)
  const path = `/tenants/${encodeURIComponent(ownerOf(team, kind))}/collections/env/keys/MODE?consistency=linearizable`
  t.equal((await team.site.read(path)).data, value, `size ${team.size}: the cluster has the ${value} value`)
}

function isRetried ({ events }: RolloutView): boolean {
  return events.some(({ type }) => type === 'retried')
}

function summaryOf ({ size }: Team, rollout: RolloutView): string {
  const { state, events } = rollout
  const { timestamp, reason } = events.at(-1)!
  const seconds = Math.round((Date.parse(timestamp) - Date.parse(events[0]!.timestamp)) / 1000)
  return `size ${size}: ${state} after ${seconds} s${isRetried(rollout) ? ' and a retry' : ''}${reason === undefined ? '' : `: ${reason}`}`
}
