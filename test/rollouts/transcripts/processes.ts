import type { Consumer, ConsumerList } from '../../../model/consumer.ts'
import { servedTrialOf } from '../../../model/rollout-record.ts'
import { currentPickOf, trialPartOf } from '../../../model/trial.ts'
import { judge } from '../../../model/verdict/judge.ts'
import type { End, Process, Verdict } from '../../../model/verdict/types.ts'
import type { Scope, VerdictQuery } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import type { Member, Members } from '../../../plugins/features/delivery/consumers/members.ts'
import type { Database } from '../../../storage/database/database.ts'

export interface ScriptedProcess {
  tenant: string
  instance: string
  startedAt: number
  end?: End | undefined
  /** Its reaction to the values of each rollout. */
  values: Process['values']
  wasUnwell: boolean
  probe?: Process['probe']
  acceptsTrials: boolean
  trial?: string | undefined
  trialAt?: number
  /** It still reports this trial, whichever it has. */
  stuckWith?: string | undefined
}

/** The processes of the program `web`. They report all the time, and do what a script says. */
export class Processes {
  readonly all: ScriptedProcess[] = []
  /** A node that does not respond makes all lists incomplete. */
  isNodeSilent = false
  isReturning = false
  readonly #database: Database
  readonly #now: () => number
  #started = 0

  constructor (database: Database, now: () => number) {
    this.#database = database
    this.#now = now
  }

  get running (): ScriptedProcess[] {
    return this.all.filter(({ end }) => end === undefined)
  }

  add (tenant: string, fields: Partial<ScriptedProcess> = {}): void {
    const names = { tenant, instance: `web-${++this.#started}` }
    const state = { values: 'applied', wasUnwell: false, acceptsTrials: true } as const
    this.all.push({ ...names, ...state, startedAt: this.#now(), ...fields })
  }

  /** Call this after each write. */
  deliverTrials (): void {
    const records = [...this.#database.proposals.byId.values()]
    for (const process of this.running) {
      const parts = records.flatMap(({ id, rollout }) => {
        const served = servedTrialOf(rollout)
        const picks = Object.values(served?.places ?? {}).flat().map(currentPickOf)
        return picks.includes(process.instance) ? trialPartOf(id, served!) : []
      })
      const trial = parts.length === 0 ? undefined : parts.join(',')
      if (trial !== undefined && process.trial === undefined) process.trialAt = this.#now()
      process.trial = trial
    }
  }

  list (scope: Scope): ConsumerList {
    const consumers = this.#within(scope).filter(({ end }) => end === undefined)
      .map(({ tenant, instance }): Consumer => ({
        tenant,
        name: 'web',
        instance,
        inherit: true,
        state: 'current',
        revision: this.#database.revision,
        reportedAt: '',
        ageSeconds: 0,
        lag: 0,
        lagSeconds: 0,
      }))
    const counts = { failed: 0, rejected: 0, late: 0, silent: 0, current: consumers.length }
    return { consumers, counts, unreachable: this.isNodeSilent ? ['b'] : [], incompleteSeconds: 0 }
  }

  judge (query: VerdictQuery): Verdict {
    const { since, until, writtenAt } = query
    const processes = this.#within(query).map((process): Process => {
      const { values } = process
      const isRejecting = values === 'rejected' || values === 'doubt'
      return {
        ...this.#describe(process),
        values,
        revision: isRejecting || values === 'late' ? since : until,
        ...isRejecting && { rejected: { revision: until, reason: 'invalid' } },
      }
    })
    return judge({ ...this.#moment, writtenAt, isRepeat: false, processes }, query)
  }

  members (scope: Scope): Members {
    const { revision, catalog } = this.#database
    const members = this.#within(scope).map((process): Member => {
      const { tenant, instance, values, acceptsTrials, trial, trialAt } = process
      const isRejecting = trial !== undefined && values === 'rejected'
      return {
        ...this.#describe(process),
        key: instance,
        tenantId: catalog.tenantByName(tenant)!.id,
        inherit: true,
        collections: undefined,
        pick: acceptsTrials ? instance : undefined,
        values: 'applied',
        revision,
        rejected: isRejecting ? { revision, reason: 'invalid', trial } : undefined,
        refused: isRejecting ? trial.split(',') : [],
        trial: process.stuckWith ?? (values === 'applied' ? trial : undefined),
        sentTrial: trial,
        trialAt,
      }
    })
    return { ...this.#moment, members }
  }

  get #moment (): Omit<Members, 'members'> & { isReturning: boolean } {
    const gaps = this.isNodeSilent ? ['There is no response from b.'] : []
    return { now: this.#now(), gaps, isReturning: this.isReturning }
  }

  #describe (process: ScriptedProcess): Omit<Process, 'values' | 'revision'> {
    const { tenant, instance, startedAt, end, wasUnwell, probe } = process
    const program = `${this.#database.catalog.tenantByName(tenant)!.id} web`
    const reportedAt = end?.at ?? this.#now()
    return { tenant, name: 'web', instance, program, startedAt, reportedAt, end, wasUnwell, probe }
  }

  #within ({ includes = () => true }: Scope): ScriptedProcess[] {
    const { catalog } = this.#database
    return this.all.filter(({ tenant }) => includes(catalog.tenantByName(tenant)!.id))
  }
}
