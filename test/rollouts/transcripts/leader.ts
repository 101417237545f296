import { setImmediate as turn } from 'node:timers/promises'
import { Problem, type ProblemCode } from '../../../model/problem.ts'
import type { Update } from '../../../model/proposal-record.ts'
import type { HealthTarget } from '../../../model/rollout-record.ts'
import type { Command, CommandDraft, Outcome, WriteDraft } from '../../../model/types.ts'
import type { Scope } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import { RolloutDriver } from '../../../plugins/features/delivery/rollouts/driver.ts'
import type { HealthResult } from '../../../model/rollout/health-log.ts'
import { Effects } from '../../../plugins/features/delivery/trials/effects.ts'
import { viewOf } from '../../../plugins/features/delivery/trials/reached.ts'
import type { Database } from '../../../storage/database/database.ts'
import { Events } from '../../simulation/environment/events.ts'
import { Processes } from './processes.ts'
import type { Transcript } from './transcript.ts'

const tickMs = 250

export interface WriteFault {
  code: ProblemCode
  /** Selects the steps with this event. `progress` selects those without one. */
  event?: string
  /** The number of steps that fail. The default is 1. */
  times?: number
  /** The step commits in spite of the error. */
  commits?: boolean
}

/** The real driver and database in virtual time. The public fields disturb them. */
export class Leader {
  readonly database: Database
  readonly processes: Processes
  readonly driver: RolloutDriver
  term = 1
  /** The driver has no term until this time. */
  electedAt = 0
  /** The driver gets no tick until this time. */
  stalledUntil = 0
  /** The time of the cluster is ahead of the monotonic clock by this much. */
  skippedMs = 0
  /** The time that an answer about consumers, a write and a health check take. */
  readonly delaysMs = { read: 0, write: 0, health: 0 }
  /** The results of the next calls of the health check. The last one repeats. */
  health: Array<HealthResult['result']> = ['good']
  authorRefusal: string | null = null
  /** The number of the next questions about consumers that fail. */
  failingReads = 0
  readonly writeFaults: WriteFault[] = []
  /** Counts the questions of the driver. */
  readonly asked = { verdicts: 0, views: 0, lists: 0, checks: 0 }
  /** Describes each target of a health check. */
  readonly targets = new Set<string>()
  readonly #events = new Events()
  readonly #transcript: Transcript

  readonly now = (): number => 4e12 + this.#events.now / 1000
  readonly time = (): number => this.now() + this.skippedMs

  constructor (database: Database, transcript: Transcript) {
    const { now, time } = this
    const processes = new Processes(database, now)
    const effects = new Effects(database)
    const members = (_: string, scope: Scope) => this.#read('views', () => processes.members(scope))
    const propose = transcript.observe({ now, propose: (write) => this.#commit(write) })
    this.database = database
    this.processes = processes
    this.#transcript = transcript
    this.driver = new RolloutDriver({
      database,
      now,
      time,
      leaderTerm: () => now() < this.electedAt ? null : this.term,
      // The id orders the steps of one tick, which would otherwise depend on the number of awaits.
      propose: async (write) => {
        await this.#sleep(this.delaysMs.write + (write.step as Update).id)
        return await propose(write)
      },
      judge: (_, query) => this.#read('verdicts', () => (
        processes.judge({ ...query, writtenAt: query.writtenAt - this.skippedMs }))),
      listConsumers: (_, query) => this.#read('lists', () => processes.list(query)),
      members,
      viewTrial: async ({ id, rollout }) => {
        const effect = await effects.of(id)
        return await viewOf({ database, members, time }, '', effect, { id, trial: rollout!.trial })
      },
      checkHealth: (_, target) => this.#checkHealth(target),
      authorRefusal: () => this.authorRefusal,
      describe: ({ code }) => `the write has failed with ${code}`,
    })
    this.#tick()
  }

  /** Adds a line to the transcript, after the steps of this moment. */
  noteSoon (text: string): void {
    this.#events.after(20_000, () => { this.#transcript.add(this.now(), text) })
  }

  /** Runs for some time, or until a condition holds. */
  async run (ms: number, isDone = () => false): Promise<void> {
    const state = { isOver: false }
    this.#events.after(1000 * ms, () => { state.isOver = true })
    while (!state.isOver && !isDone()) {
      await this.#events.next().action()
      // On a slow machine, a task continues in a later turn. Virtual time must wait for it.
      do await turn()
      while (process.getActiveResourcesInfo().includes('Immediate'))
    }
  }

  async apply (draft: CommandDraft): Promise<Outcome> {
    const { database, term } = this
    const command = { ...draft, timestamp: Math.floor(this.time()) } as Command
    const [outcome] = await database.apply([{ index: database.applied.index + 1, term, command }])
    this.processes.deliverTrials()
    return outcome!
  }

  #tick (): void {
    this.#events.after(1000 * tickMs, () => this.#tick())
    if (this.now() < this.stalledUntil) return
    this.driver.tick().catch((error: Problem) => {
      this.noteSoon(`tick throws ${error.code ?? error.message}`)
    })
  }

  #sleep (ms: number): Promise<void> {
    return new Promise((resolve) => this.#events.after(1000 * ms, resolve))
  }

  async #read<Answer> (kind: keyof Leader['asked'], answer: () => Answer): Promise<Answer> {
    this.asked[kind]++
    if (this.delaysMs.read > 0) await this.#sleep(this.delaysMs.read)
    if (this.failingReads === 0) return answer()
    this.failingReads--
    throw new Error('read failed')
  }

  async #checkHealth ({ ring, tenant, programs }: HealthTarget): Promise<HealthResult> {
    const result = this.health.length > 1 ? this.health.shift()! : this.health[0]!
    this.asked.checks++
    this.targets.add(`${ring} in ${tenant} (${[...programs.values()].flat().length} instances)`)
    await this.#sleep(this.delaysMs.health + 30)
    if (result === 'good') return { result }
    return { result, reason: result === 'failed' ? 'status 500' : 'status 404' }
  }

  async #commit (write: WriteDraft): Promise<Outcome> {
    const type = (write.step as Update).event?.type ?? 'progress'
    const fault = this.writeFaults.find(({ event = type, times = 1 }) => (
      event === type && times > 0))
    if (fault === undefined) return await this.apply(write)
    fault.times = (fault.times ?? 1) - 1
    if (fault.commits === true) await this.apply(write)
    // Only TENANT_FROZEN has parameters that the driver reads.
    throw new Problem(fault.code, { tenant: 'acme', identity: 'eve', reason: 'a short freeze' })
  }
}
