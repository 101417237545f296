/* Describes the programs that a rollout reaches, for people. */
import type { FastifyRequest } from 'fastify'
import { groupBy } from '../../lib/group-by.ts'
import { isWithin } from '../../model/names.ts'
import type { ProposalContent } from '../../model/proposal-record.ts'
import { watchSecondsOf, type Rollout, type Stage } from '../../model/rollout.ts'
import { partsOf, programsListedMax, type InstanceState, type UntriedCause } from '../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import type { Crew } from './crews.ts'
import type { TrialView } from './trial-view.ts'
import { holdSecondsOf, nextWave, type Goal } from './waves.ts'

interface Program {
  tenant: string
  name: string
}

export interface Forecast {
  programs: Array<Program & { instances: number, stages: number[], hasCanary: boolean }>
  untried: Array<Program & { instances: number, cause: UntriedCause }>
  seconds: number
}

export interface Instance extends Program {
  instance: string
  state: InstanceState
}

export interface ShownForecast extends Forecast {
  programCount: number
  untriedCount: number
  gaps: string[]
}

/** A stage and the watch end with a report of each process. */
const reportSeconds = 5

/** Returns the forecast for a rollout that has not started, or undefined before cluster version 4. */
export async function forecastFor (
  request: FastifyRequest, content: ProposalContent, { stages }: Rollout
): Promise<ShownForecast | undefined> {
  const { access, database, trials } = request.server
  if (database.clusterVersion < 4) return undefined
  const view = await trials.preview(request.owner, content)
  const forecast = forecastOf(view, stages)
  // A tenant may have been renamed during the wait for the other nodes.
  const isVisible = ({ tenant }: Program): boolean => access.of(request).can('read', tenant)
  const [programs, untried] = [forecast.programs.filter(isVisible), forecast.untried.filter(isVisible)]
  return {
    programs: programs.slice(0, programsListedMax),
    programCount: programs.length,
    untried: untried.slice(0, programsListedMax),
    untriedCount: untried.length,
    seconds: forecast.seconds,
    gaps: view.gaps,
  }
}

/** Plays the waves with the present processes. */
export function forecastOf (view: TrialView, stages: readonly Stage[]): Forecast {
  const rows = view.crews.map((crew) => {
    const isInRing = ({ rings }: Stage): boolean => rings.some(({ name }) => isWithin(crew.sample.tenant, name))
    const ringStage = stages.find(isInRing)
    const size = crew.free.length + (ringStage === undefined ? 0 : crew.untried.length)
    return { crew, ringStage, size, picked: 0, stages: [] as number[] }
  })
  let seconds = watchSecondsOf(stages) + reportSeconds
  function play (goal: Goal, own = rows): void {
    const open = own.filter(({ ringStage, picked, size }) => ringStage === undefined || picked < size)
    let holdSeconds = 0
    for (let wave; (wave = nextWave(open, goal)) !== null;) {
      for (const [at, row] of open.entries()) row.picked += wave.counts[at]!
      holdSeconds = holdSecondsOf(stages, goal, wave)
      seconds += holdSeconds
    }
    // The stage follows its last wave at once.
    if (goal !== 'rest') seconds -= holdSeconds
  }
  for (const stage of stages) {
    const inRing = rows.filter(({ ringStage, size }) => ringStage === stage && size > 0)
    for (const row of inRing) row.picked = row.size
    const own = rows.filter(({ crew }) => view.isOf(stage, stages, crew.sample.tenantId))
    if (stage.percent !== undefined) play(stage.percent, own)
    const hasConsumer = stage.percent === undefined ? inRing.length > 0 : own.some(({ picked }) => picked > 0)
    if (hasConsumer) seconds += stage.seconds + reportSeconds
    for (const row of rows) row.stages.push(row.picked)
  }
  play('rest')
  const programs = [...groupBy(rows.filter(({ size }) => size > 0), ({ crew }) => crew.program).values()].map((own) => {
    const sum = (count: (row: typeof own[number]) => number): number => own.reduce((all, row) => all + count(row), 0)
    const hasCanary = own.some(({ size, ringStage }) => size > 1 || ringStage !== undefined)
    const counts = stages.map((_, at) => sum((row) => row.stages[at]!))
    return { ...namesOf(own[0]!.crew), instances: sum(({ size }) => size), stages: counts, hasCanary }
  })
  const excluded = rows.flatMap(({ crew, ringStage }) => ringStage === undefined ? crew.untried : [])
  const untried = [...groupBy(excluded, ({ member, cause }) => `${cause} ${member.program}`).values()].map((own) => (
    { ...namesOf({ sample: own[0]!.member }), instances: own.length, cause: own[0]!.cause }))
  return { programs: programs.sort(byName), untried: untried.sort(byName), seconds: Math.ceil(seconds) }
}

/** Returns the state of each reached instance. */
export function instancesOf ({ crews, part = '' }: TrialView): Instance[] {
  const listed = ({ tenant, name, instance }: Member, state: InstanceState): Instance => (
    { tenant, name, instance, state })
  const stateOf = ({ refused, end, trial }: Member): InstanceState => (
    refused.includes(part) ? 'rejected' : end !== undefined ? 'ended' : partsOf(trial).includes(part) ? 'trying' : 'picked')
  return crews.flatMap(({ places, free, untried }) => [
    ...places.flatMap(({ unit }) => unit === undefined ? [] : listed(unit.head, stateOf(unit.head))),
    ...free.map(({ head }) => listed(head, 'waiting')),
    ...untried.map(({ member }) => listed(member, 'untried')),
  ])
}

function namesOf ({ sample: { tenant, name } }: Pick<Crew, 'sample'>): Program {
  return { tenant, name }
}

export function byName (a: Program, b: Program): number {
  return a.tenant === b.tenant ? (a.name < b.name ? -1 : 1) : a.tenant < b.tenant ? -1 : 1
}
