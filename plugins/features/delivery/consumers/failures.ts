import { groupBy } from '../../../../lib/group-by.ts'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { readinessText, rejectionText } from '../../../../model/consumer.ts'
import { failingProgramsMax, type FailingProgram, type FailingPrograms } from '../../../../model/failing-program.ts'
import { Problem } from '../../../../model/problem.ts'
import { judge } from '../../../../model/verdict/judge.ts'
import { historiesOf } from '../../../../model/verdict/histories.ts'
import type { Facts, Findings } from '../../../../model/verdict/types.ts'
import { revisionAt } from '../../../../storage/read/past-catalog.ts'
import type { Presence } from './process-list.ts'
import { fairOrder } from './fair-order.ts'
import { membersOf, type Member } from './members.ts'
import { ReadBudget } from './read-budget.ts'
import { Reading, type Pending, type ReadingContext } from './reading.ts'
import { programOf } from './sighting.ts'

/** Older writes and ends are ignored. */
const recentMs = 30 * 60_000

/** A process that ends later than this after a write, without a reason, may be part of a scale-down. */
const blameMs = 10 * 60_000

/** An instance is unready for a shorter time while it drains, or while it recovers from a trial. */
export const unreadyMs = 30_000

/** The clocks of two nodes can differ by this much. */
const skewMs = 250

const judgedWritesMax = 5

type Moment = Pick<Facts, 'now' | 'gaps'>

/** `at` is on the clock of the rosters. */
interface Write { revision: number, at: number }

/** The problem that one instance has reported, and the write that is its likely cause. */
interface Example { instance: string, problem: string, revision: number | undefined }

/** Finds the programs that reject their values, have failed, stay unready, or have a bad verdict on a recent write. */
export class Failures {
  readonly #context: Omit<ReadingContext, 'budget'>
  readonly #timeOf: (write: Pending) => number
  /** The time at which each program was last seen to crash. Without that, an old crash loop would look like a job. */
  readonly #crashedAt = new Map<string, number>()

  constructor (context: Omit<ReadingContext, 'budget'>, timeOf: (write: Pending) => number) {
    this.#context = context
    this.#timeOf = timeOf
  }

  async find (all: Presence[], moment: Moment): Promise<FailingPrograms> {
    const { now, gaps } = moment
    const presences = all.filter(canFail)
    for (const [program, at] of this.#crashedAt) if (at < now - recentMs) this.#crashedAt.delete(program)
    const isSuspect = (each: Presence): boolean => (
      each.report.rejected !== undefined || (each.end?.at ?? 0) > now - recentMs || staysUnready(each, now))
    const suspects = new Set(presences.filter(isSuspect).map(({ report }) => programOf(report)))
    const members = await membersOf(presences.filter(({ report }) => suspects.has(programOf(report))), this.#context)
    const since = members.length === 0 ? 0 : await this.#recentRevision()
    const slices = new Slices()
    const found: Array<{ program: FailingProgram, path: string[] }> = []
    for (const inTenant of groupBy(members, ({ tenantId }) => tenantId).values()) {
      const writesOf = this.#writeReader(since)
      for (const processes of groupBy(inTenant, ({ name }) => name).values()) {
        if (slices.isOver) await slices.next()
        const program = this.#examine(processes, await writesOf(processes.at(-1)!), moment)
        if (program !== null) found.push({ program, path: [...program.tenant.split('/'), '', processes[0]!.owner!, program.name] })
      }
    }
    const programs = fairOrder(found, ({ path }) => path, failingProgramsMax).map(({ program }) => program)
    return { programs, programCount: found.length, gaps }
  }

  #examine (members: Member[], writes: Write[], moment: Moment): FailingProgram | null {
    const { tenant, tenantId, name } = members[0]!
    const last = historiesOf(members, moment.now).histories.map((history) => history.at(-1) as Member)
    const rejecting = last.filter((each) => each.end === undefined && rejectsCommitted(each))
    const failed = last.filter(hasFailed)
    const unready = last.filter((each) => staysUnready(each, moment.now) && !rejectsCommitted(each))
    const crashes = this.#findCrashes(members, writes, moment)
    // The verdict also counts a process that has failed.
    const instances = rejecting.length + unready.length + Math.max(failed.length, crashes?.count ?? 0)
    if (instances === 0) return null
    const first = rejecting[0] ?? failed[0] ?? unready[0]
    const own = first && exampleOf(first, writes)
    const { instance, problem } = own ?? crashes!.instances[0]!
    const { revision } = crashes ?? own!
    const example = `${instance || name}: ${problem}`
    return { tenant, tenantId: String(tenantId), name, instances, example, ...revision !== undefined && { revision } }
  }

  /** Judges the newest writes after which processes have ended. */
  #findCrashes (members: Member[], writes: Write[], moment: Moment): Findings & { revision?: number } | null {
    // The rollout reports the problems with its trial, and an unready process must not hide the crashes of others.
    const processes = members.map((each) => (
      { ...each, wasUnwell: false, failedLater: each.sentTrial !== undefined, probe: undefined }))
    const { program } = processes[0]!
    const ends = processes.flatMap(({ end }) => end === undefined ? [] : end.at + skewMs)
    const judged: Array<Partial<Write>> = writes.filter(({ at }, index) => {
      const until = Math.min(at + blameMs, writes[index + 1]?.at ?? Infinity)
      return ends.some((endedAt) => endedAt >= at && endedAt < until)
    }).slice(-judgedWritesMax).reverse()
    if (this.#crashedAt.has(program)) judged.push({})
    for (const { revision, at: writtenAt = moment.now - recentMs } of judged) {
      const isRepeat = revision === undefined
      const { cause, suspects } = judge({ ...moment, writtenAt, isRepeat, processes }, { bakeMs: 0, watchedMs: 0 })
      if (cause !== 'restarts' && (cause !== 'lost' || isRepeat)) continue
      this.#crashedAt.set(program, moment.now)
      return { ...suspects, ...!isRepeat && { revision } }
    }
    return null
  }

  /** The returned function serves the consumers of one tenant, with one budget. */
  #writeReader (since: number): (member: Member) => Promise<Write[]> {
    const context = { ...this.#context, budget: new ReadBudget() }
    const known = new Map<string, Write[]>()
    return async (member) => {
      const key = JSON.stringify([member.inherit, member.collections])
      const tenant = context.database.catalog.tenantById(member.tenantId)
      if (tenant !== null && !known.has(key)) {
        const { inherit, collections } = member
        const reading = new Reading(context, tenant, { inherit, ...collections && { collections } })
        const writes = await reading.lastWrites(since)
        known.set(key, writes.map((write) => ({ revision: write.revision, at: this.#timeOf(write) })))
      }
      return known.get(key) ?? []
    }
  }

  #recentRevision (): Promise<number> {
    return revisionAt(this.#context.database, Date.now() - recentMs).catch((error: unknown) => {
      if (error instanceof Problem && error.code === 'TIME_TRIMMED') return 0
      throw error
    })
  }
}

/** A spare has only trials, and the instances of a workload outlive the reports of its controller. */
function canFail ({ report: { spare, workload, failed }, end }: Presence): boolean {
  return spare !== true && (workload !== true || end === undefined || failed === true)
}

/** The rollout reports the instances that are unready with its trial. */
function staysUnready (process: Pick<Member, 'probe' | 'end' | 'sentTrial' | 'trialEndedAt'>, now: number): boolean {
  const { probe, end, sentTrial, trialEndedAt = -Infinity } = process
  if (probe?.state !== 'unready' || end !== undefined || sentTrial !== undefined) return false
  return now - Math.max(probe.unreadyAt, trialEndedAt) >= unreadyMs
}

function rejectsCommitted ({ rejected, refused }: Member): boolean {
  return rejected !== undefined && refused.length === 0
}

/** Returns true if a process without a trial has reported an error as the cause of its end. */
function hasFailed (member: Member): boolean {
  const { end, sentTrial } = member
  if (sentTrial !== undefined) return false
  return end?.reason !== undefined || (end?.how === 'failed' && rejectsCommitted(member))
}

function exampleOf (member: Member, writes: Write[]): Example {
  const { instance, rejected, end, probe } = member
  if (rejectsCommitted(member)) {
    const cause = writes.findLast(({ revision }) => revision <= rejected!.revision)
    return { instance, problem: rejectionText(rejected!, end !== undefined), revision: cause?.revision }
  }
  const problem = end === undefined ? readinessText(probe!) : `has crashed: ${end.reason}`
  // A later write, such as an attempt at a repair, cannot be the cause.
  const since = end?.at ?? probe!.unreadyAt
  return { instance, problem, revision: writes.findLast(({ at }) => at <= since + skewMs)?.revision }
}
