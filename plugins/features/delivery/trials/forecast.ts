/* Describes the programs that a rollout reaches, for people. */
import type { FastifyRequest } from 'fastify'
import { groupBy } from '../../../../lib/group-by.ts'
import type { Readiness } from '../../../../model/consumer.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProposalContent } from '../../../../model/proposal-record.ts'
import { watchSecondsOf, type Rollout, type Stage } from '../../../../model/rollout-record.ts'
import { usualTimes } from '../../../../model/traffic/ledger.ts'
import {
  partsOf, programsListedMax, type InstanceState, type UntriedCause,
} from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import { lacksController } from './absence.ts'
import { canHaveOutlier } from './outliers.ts'
import { Outlook } from './outlook.ts'
import { countSpares, countsRequests, type ReachedProgram } from './programs.ts'
import { cheapProgramsOf, programsOfStage } from './stage-scope.ts'
import type { TrialView } from './trial-view.ts'
import {
  holdSecondsOf, nextWave, type Goal, type Size, type Wave,
} from '../../../../model/rollout/waves.ts'

interface ProgramNames {
  tenant: string
  name: string
}

interface TriedProgram extends ProgramNames {
  instances: number
  /** For each stage, the number of instances that have the values at its end. */
  stages: number[]
  /** False for a single instance outside of the rings: no other one keeps the committed values. */
  hasCanary: boolean
  /** False if one of the instances has no readiness probe. */
  hasProbe: boolean
  /** False if no instance reports request counters. */
  hasRequests: boolean
  /** An extra instance tries the values. */
  hasSpare: boolean
}

/** The instances of one program that get only the last write, for one cause. */
interface UntriedProgram extends ProgramNames {
  instances: number
  cause: UntriedCause
  /** A controller reports for them, and has no spare. */
  workload?: true
}

export interface Forecast {
  programs: TriedProgram[]
  untried: UntriedProgram[]
  /** The duration of a rollout without problems, including the watch after the last write. */
  seconds: number
}

export interface Instance extends ProgramNames {
  instance: string
  state: InstanceState
  readiness?: Readiness | undefined
  job?: boolean | undefined
  workload?: boolean | undefined
  spare?: boolean | undefined
}

/** The part of a forecast that a caller may see. The counts include what the lists leave off. */
export interface ShownForecast extends Forecast {
  programCount: number
  untriedCount: number
  gaps: string[]
  results: Outlook['results']
}

/** One program while the forecast plays the rollout. */
interface Row extends Size {
  program: ReachedProgram
  spares: number
  /** The first stage with a ring that contains the program. Undefined if only trials reach it. */
  ringStage: Stage | undefined
  /** The value of `picked` at the end of each stage so far. */
  pickedByStage: number[]
}

/** A stage and the watch end with a report of each process. */
const reportSeconds = 5

/** Returns the forecast for a rollout that has not started. Undefined before cluster version 4. */
export async function forecastFor (
  request: FastifyRequest, content: ProposalContent, rollout: Rollout
): Promise<ShownForecast | undefined> {
  const { access, database, trials } = request.server
  if (database.clusterVersion < 4) return undefined
  const view = await trials.preview(request.owner, content)
  const forecast = forecastOf(view, rollout.stages, cheapProgramsOf(database, view))
  // A tenant may have been renamed during the wait for the other nodes.
  const isVisible = ({ tenant }: ProgramNames): boolean => access.of(request).can('read', tenant)
  const programs = forecast.programs.filter(isVisible)
  const untried = forecast.untried.filter(isVisible)
  const times = { now: view.now, startedAt: view.now }
  const away = view.programs
    .filter((program) => lacksController(program, times) && isVisible(program.sample))
  return {
    programs: programs.slice(0, programsListedMax),
    programCount: programs.length,
    untried: untried.slice(0, programsListedMax),
    untriedCount: untried.length,
    seconds: forecast.seconds,
    gaps: [...view.gaps, ...away.slice(0, 1).map(controllerGapOf)],
    results: new Outlook(database, view, rollout).results,
  }
}

function controllerGapOf ({ sample: { name, tenant } }: ReachedProgram): string {
  return `The controller of ${name} in ${tenant} does not report.`
}

/** Plays the waves with the present processes. */
function forecastOf (
  view: TrialView, stages: readonly Stage[], cheap: ReadonlySet<ReachedProgram>
): Forecast {
  const rows = view.programs.map((program) => rowOf(program, stages, cheap.has(program)))
  // The watch after the last write.
  let seconds = watchSecondsOf(stages) + reportSeconds
  let hasPassed = false

  /** @param stageSeconds the time of the stage that follows the waves */
  function playWaves (goal: Goal, reached: Row[], stageSeconds = 0): void {
    const open = reached.filter((row) => !isDoneByRing(row))
    let overlapSeconds = 0
    const next = (): Wave | null => nextWave(open, goal, goal === 'rest' && hasPassed)
    for (let wave = next(); wave !== null; wave = next()) {
      const { counts, isLong } = wave
      const awaitsRequests = open.some(({ program, picked, size }, at) => {
        const isFirstOrLast = picked === 0 || picked + counts[at]! >= size
        return isFirstOrLast && counts[at]! > 0 && countsRequests(program)
      })
      for (const [at, row] of open.entries()) row.picked += counts[at]!
      const requestSeconds = awaitsRequests ? usualTimes.watchMs / 1000 : 0
      const holdSeconds = Math.max(holdSecondsOf(stages, wave), requestSeconds)
      seconds += holdSeconds
      overlapSeconds = isLong || awaitsRequests ? Math.min(holdSeconds, stageSeconds) : holdSeconds
    }
    // The stage follows its last wave at once. Only a long wave, or requests, can outlast it.
    if (goal !== 'rest') seconds -= overlapSeconds
  }

  /** Returns true if the stage has a consumer. Otherwise, it takes no time. */
  function playStage (stage: Stage): boolean {
    const inRing = rows.filter(({ ringStage, size }) => ringStage === stage && size > 0)
    for (const row of inRing) row.picked = row.size
    if (stage.percent === undefined) return inRing.length > 0

    const included = programsOfStage(view, stage, stages, cheap)
    const reached = rows.filter(({ program }) => included.has(program))
    playWaves(stage.percent, reached, stage.seconds + reportSeconds)
    return reached.some(({ picked }) => picked > 0)
  }

  for (const stage of stages) {
    const hasConsumer = playStage(stage)
    if (hasConsumer) seconds += stage.seconds + reportSeconds
    hasPassed ||= hasConsumer
    for (const row of rows) row.pickedByStage.push(row.picked)
  }
  playWaves('rest', rows)

  return {
    programs: triedProgramsOf(rows, stages).sort(byName),
    untried: untriedProgramsOf(rows).sort(byName),
    seconds: Math.ceil(seconds),
  }
}

/** Returns the state of each reached instance. */
export function instancesOf ({ programs, part = '' }: TrialView): Instance[] {
  const instances: Instance[] = []
  function add (member: Member, state: InstanceState): void {
    const { tenant, name, instance, probe, end } = member
    const { isJob: job, isWorkload: workload, isSpare: spare } = member
    const readiness = end === undefined ? probe : undefined
    instances.push({ tenant, name, instance, state, readiness, job, workload, spare })
  }

  for (const { places, free, returned, represented, untried } of programs) {
    for (const { unit } of places) {
      if (unit !== undefined) add(unit.head, stateOfPicked(unit.head, part))
    }
    for (const { head } of [...free, ...returned]) add(head, 'waiting')
    for (const member of represented) add(member, 'waiting')
    for (const { member } of untried) add(member, 'untried')
  }
  return instances
}

export function byName (a: ProgramNames, b: ProgramNames): number {
  if (a.tenant !== b.tenant) return a.tenant < b.tenant ? -1 : 1
  return a.name < b.name ? -1 : 1
}

function rowOf (program: ReachedProgram, stages: readonly Stage[], isCheap: boolean): Row {
  const containsProgram = ({ name }: { name: string }): boolean => (
    isWithin(program.sample.tenant, name))
  const ringStage = stages.find(({ rings }) => rings.some(containsProgram))
  let size = program.free.length
  // The overrides of a ring also reach the processes that cannot get a trial.
  if (ringStage !== undefined) size += program.untried.length
  // The overrides reach a workload itself, so its spare protects nothing.
  const spares = ringStage === undefined ? countSpares(program.free) : 0
  const sizes = { size, spares, picked: 0, isCheap, canHaveOutlier: canHaveOutlier(program) }
  return { program, ringStage, ...sizes, pickedByStage: [] }
}

function isDoneByRing ({ ringStage, picked, size }: Row): boolean {
  return ringStage !== undefined && picked >= size
}

/** Adds up the rows of each program, which has one for each owner. */
function triedProgramsOf (rows: Row[], stages: readonly Stage[]): TriedProgram[] {
  const tried = rows.filter(({ size }) => size > 0)
  const byProgram = groupBy(tried, ({ program }) => program.id)
  return [...byProgram.values()].map((ownRows) => {
    const { tenant, name } = ownRows[0]!.program.sample
    const hasSpare = ownRows.some(({ spares }) => spares > 0)
    return {
      tenant,
      name,
      instances: sumOf(ownRows, ({ size }) => size),
      stages: stages.map((_, at) => sumOf(ownRows, ({ pickedByStage }) => pickedByStage[at]!)),
      hasCanary: hasSpare || ownRows.some(keepsOthers),
      hasProbe: ownRows.every(hasProbes),
      hasRequests: ownRows.some(({ program }) => countsRequests(program)),
      hasSpare,
    }
  })
}

/** Returns true if other processes keep the committed values while the first one tries new ones. */
function keepsOthers ({ size, ringStage }: Row): boolean {
  return size > 1 || ringStage !== undefined
}

function hasProbes ({ program, ringStage }: Row): boolean {
  const members = program.free.map(({ head }) => head)
  if (ringStage !== undefined) members.push(...program.untried.map(({ member }) => member))
  return members.every(({ probe, isJob }) => probe !== undefined || isJob === true)
}

function untriedProgramsOf (rows: Row[]): UntriedProgram[] {
  const outsideRings = rows.filter(({ ringStage }) => ringStage === undefined)
  const untried = outsideRings.flatMap(({ program }) => program.untried)
  const groups = groupBy(untried, ({ member, cause }) => `${cause} ${member.program}`)
  return [...groups.values()].map((group) => {
    const { member: { tenant, name }, cause } = group[0]!
    const hasWorkload = group.some(({ member }) => member.isWorkload)
    return { tenant, name, instances: group.length, cause, ...hasWorkload && { workload: true } }
  })
}

function sumOf (rows: Row[], countOf: (row: Row) => number): number {
  return rows.reduce((sum, row) => sum + countOf(row), 0)
}

/** @param part the id of the rollout in the trials of its processes */
function stateOfPicked ({ refused, end, trial }: Member, part: string): InstanceState {
  if (refused.includes(part)) return 'rejected'
  if (end !== undefined) return 'ended'
  const hasConfirmed = partsOf(trial).includes(part)
  return hasConfirmed ? 'trying' : 'picked'
}
