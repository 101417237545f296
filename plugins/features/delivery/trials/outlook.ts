import { groupBy } from '../../../../lib/group-by.ts'
import { parentOf } from '../../../../model/names.ts'
import {
  causeTexts, listResults, resultOfCause, type ProgramResult, type ResultCause, type Results,
} from '../../../../model/program-result.ts'
import type { PauseCause, Rollout } from '../../../../model/rollout-record.ts'
import { pauseFor, type Pause } from '../../../../model/rollout/reasons.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { stuckMs } from '../consumers/facts.ts'
import { expectsProcess, lacksController } from './absence.ts'
import { hasReportedCrash, type ReachedProgram } from './programs.ts'
import { isProtected } from './stage-scope.ts'
import { hasWorkedIn, isAbandoned } from './succession.ts'
import type { TrialView } from './trial-view.ts'

interface Row {
  program: ReachedProgram
  isProtected: boolean
  /** Undefined if the program tries the change. */
  cause: ResultCause | undefined
  /** One of its processes has run with the change. */
  hasRun: boolean
}

/** The processes of one program can have several owners. The first of their causes counts. */
const precedence: Array<Row['cause']> = [
  'controller-away', 'repairing', 'cannot-start', 'sealed', undefined, 'too-large', 'unready',
  'disconnected', 'no-canary', 'no-trials', 'job', 'failing', 'silent', 'stopped',
]

const pauseCauses: Partial<Record<ResultCause, PauseCause>> = {
  disconnected: 'incomplete-list',
  'controller-away': 'incomplete-list',
  unready: 'recovering',
  repairing: 'recovering',
  'cannot-start': 'no-confirmation',
  'too-large': 'untried',
}

/**
 * Gives each program of a view its result. The plan, the progress, the pauses and the stored
 * results of a rollout all come from here.
 */
export class Outlook {
  readonly #view: TrialView
  /** The names of the rings whose stages are still to come. */
  readonly #laterRings: ReadonlySet<string>
  /** The names of the changed tenants. */
  readonly #tenants: ReadonlySet<string>
  readonly #rows: Row[]

  constructor (database: Database, view: TrialView, { stages }: Rollout) {
    const later = stages.filter(({ state }) => state === 'pending')
    this.#view = view
    this.#laterRings = new Set(later.flatMap(({ rings }) => rings.map(({ name }) => name)))
    this.#tenants = new Set(view.write.tenants)
    const programs = view.programs.filter((program) => !isReleased(program))
    const rows = [
      ...programs.map((each) => this.#rowOf(each, isProtected(database, each), false)),
      ...view.stagedPrograms.map((each) => this.#rowOf(each, isProtected(database, each), true)),
    ]
    rows.sort((a, b) => precedence.indexOf(a.cause) - precedence.indexOf(b.cause))
    // A job can have the name of a service.
    const groups = groupBy(rows, ({ program }) => `${program.sample.isJob} ${program.id}`)
    this.#rows = [...groups.values()].map((own) => own[0]!).sort(byImportance)
  }

  /** The results before the last write. */
  get results (): Results & { unmet?: string } {
    const unmet = this.#findUnmet(({ cause }) => cause === undefined || isBlocking(cause))
    const results = this.#list(({ cause }) => (
      cause === undefined ? { result: 'pending' } : { result: resultOfCause(cause), cause }))
    return { ...results, ...unmet !== undefined && { unmet } }
  }

  /**
   * Returns the results that the last write stores.
   *
   * @param hasBaked false if a person finishes the rollout
   */
  finalResults (hasBaked: boolean): Results {
    return this.#list(({ cause, hasRun }) => {
      if (cause === undefined && hasRun && hasBaked) return { result: 'tried' }
      return { result: 'untried', cause: cause ?? 'ended-early' }
    })
  }

  /** Returns the reason why no stage, no wave and no last write may start now. */
  findPause (isLastWrite = false): Pause | null {
    const blocked = this.#rows.find(({ cause }) => cause !== undefined && isBlocking(cause))
    if (blocked !== undefined) {
      const { program: { sample: { name, tenant } }, cause } = blocked
      const subject = this.#isVisible(tenant) ? `${name} in ${tenant}` : 'a program'
      const reason = `${subject} cannot try the change now: ${causeTexts[cause!]}`
      return pauseFor(pauseCauses[cause!]!, reason)
    }
    const unmet = this.#findUnmet((row) => row.cause === undefined && (row.hasRun || !isLastWrite))
    if (unmet === undefined) return null
    return pauseFor('untried', `${unmet} requires a trial, but no program there can try the change`)
  }

  /** Returns a tenant that requires a trial, and has no such program. */
  #findUnmet (tries: (row: Row) => boolean): string | undefined {
    const { protections, required } = this.#view.write
    const counts = ({ program }: Row): boolean => program.members.some((each) => required.has(each))
    const met = tenantsAbove(this.#rows.filter((row) => tries(row) && counts(row)))
    const unmet = protections.find(({ tenant, requireTrial }) => requireTrial && !met.has(tenant))
    return unmet?.tenant
  }

  #list (resultOf: (row: Row) => Pick<ProgramResult, 'result' | 'cause'>): Results {
    const ofPrograms = this.#rows.map((row): ProgramResult => {
      const { tenant, name } = row.program.sample
      return { tenant, name, ...resultOf(row) }
    })
    const ofTenants = this.#unreadTenants().map((tenant): ProgramResult => (
      { tenant, result: 'untried', cause: 'no-reader' }))
    const visible = ofPrograms.filter(({ tenant }) => this.#isVisible(tenant))
    return listResults([...ofTenants, ...visible])
  }

  /** The programs of an unprotected tenant, such as staging, say nothing about a protected one. */
  #unreadTenants (): string[] {
    const { protections, tenants } = this.#view.write
    if (protections.length + this.#rows.length === 0) return tenants
    const read = tenantsAbove(this.#rows.filter((row) => row.isProtected))
    const tops = new Set(protections.map(({ tenant }) => tenant))
    const isInReadTop = (tenant: string): boolean => (
      read.has(lineOf(tenant).find((name) => tops.has(name)) ?? ''))
    // One write can change several services of a protected tenant.
    const reached = tenantsAbove(this.#rows)
    const services = tenants.filter((tenant) => isInReadTop(tenant) && !reached.has(tenant))
    return [...[...tops].filter((tenant) => !read.has(tenant)), ...services]
  }

  /** The readers of a rollout have rights for the names at its start. */
  #isVisible (tenant: string): boolean {
    return lineOf(tenant).some((name) => this.#tenants.has(name))
  }

  /** @param isStaged the overrides of a ring give the change to all its processes */
  #rowOf (program: ReachedProgram, isProtected: boolean, isStaged: boolean): Row {
    const { part, now } = this.#view
    const { places, free, untried, sample } = program
    const isInRing = isStaged || lineOf(sample.tenant).some((name) => this.#laterRings.has(name))
    const needsNoTrial = isInRing && untried.some(isWell)
    const held = places.filter((place) => !isAbandoned(place, now))
    const canTry = held.length + free.length > 0 || needsNoTrial
    const cause = this.#causeOf(program, isProtected, canTry)
    const hasRun = isStaged || held.some((place) => hasWorkedIn(program, place, part!))
    // Its canary has just ended, and no other process can take the place.
    const lacksCanary = held.length > 0 && held.every(({ unit }) => unit!.head.end !== undefined)
    const isOpen = cause === undefined && lacksCanary && !hasRun
    return { program, isProtected, cause: isOpen ? 'disconnected' : cause, hasRun }
  }

  #causeOf (program: ReachedProgram, isProtected: boolean, canTry: boolean): Row['cause'] {
    const { now, write: { startedAt, unopened } } = this.#view
    const { members, places, untried, sample } = program
    if (sample.isJob) return 'job'
    if (lacksController(program, { now, startedAt })) return 'controller-away'
    if (program.isRepairing && places.length > 0) return 'repairing'
    const isBlocked = places.some(({ unit }) => !unit?.head.end && unit?.head.probe?.blocked)
    if (isBlocked) return 'cannot-start'
    const lacksKey = members.some((member) => member.end === undefined && unopened.has(member))
    if (canTry) return lacksKey ? 'sealed' : undefined
    if (untried.length > 0) return causeOfRunning(program, lacksKey, now)
    if (expectsProcess(program, isProtected, { now, startedAt })) return 'disconnected'
    return causeOfEnded(program)
  }
}

/** Lists are cut, and the readers of another tenant must not push a protected service out. */
function byImportance (a: Row, b: Row): number {
  const keyOf = ({ isProtected, program: { sample } }: Row): string => (
    `${isProtected ? 0 : 1}${sample.isJob ? 1 : 0}${sample.tenant}\n${sample.name}`)
  return keyOf(a) < keyOf(b) ? -1 : 1
}

/** A controller says goodbye for a deleted workload, and reports an inactive one as a job. */
function isReleased ({ members }: ReachedProgram): boolean {
  return members.every(({ isWorkload, isSpare, end }) => (isWorkload ?? isSpare) && end?.by)
}

function causeOfRunning ({ untried }: ReachedProgram, lacksKey: boolean, now: number): ResultCause {
  const mayRecover = untried.some(({ member: { probe } }) => (
    probe?.state === 'unready' && probe.unreadyAt > now - stuckMs))
  if (mayRecover) return 'unready'
  if (untried.some(({ cause }) => cause === 'too-large')) return 'too-large'
  if (lacksKey) return 'sealed'
  const well = untried.find(isWell)
  if (well === undefined) return 'failing'
  return well.member.isWorkload ? 'no-canary' : 'no-trials'
}

function isWell ({ member, cause }: ReachedProgram['untried'][number]): boolean {
  return cause !== 'unwell' && !member.wasUnwell
}

function causeOfEnded ({ members }: ReachedProgram): ResultCause {
  const last = members.reduce((a, b) => b.reportedAt > a.reportedAt ? b : a)
  if (last.end?.how === 'left') return 'stopped'
  return hasReportedCrash(last) ? 'failing' : 'silent'
}

function isBlocking (cause: ResultCause): boolean {
  return resultOfCause(cause) === 'blocked'
}

/** Returns the names of the tenants of these programs, and of their ancestors. */
function tenantsAbove (rows: Row[]): Set<string> {
  return new Set(rows.flatMap(({ program }) => lineOf(program.sample.tenant)))
}

function lineOf (tenant: string): string[] {
  return tenant === '' ? [] : [tenant, ...lineOf(parentOf(tenant))]
}
