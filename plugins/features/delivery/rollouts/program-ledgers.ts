import { groupBy } from '../../../../lib/group-by.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import {
  alarmText, requestsListedMax, type Alarm, type ProgramRequests,
} from '../../../../model/requests.ts'
import { failureOf, type Failure } from '../../../../model/rollout/reasons.ts'
import type { Reading } from '../../../../model/traffic/account.ts'
import { Ledger, type Terms } from '../../../../model/traffic/ledger.ts'
import type { Member } from '../consumers/members.ts'

export interface CountedProgram {
  id: string
  tenant: string
  name: string
  ledger: Ledger
}

export type Position = Pick<Reading, 'hasChange' | 'isConfirmed' | 'isSuspect'>

/** One rollout follows this many programs, and this many instances on each side of the change. */
const limits = { programs: 500, instances: 1000, instancesOfProgram: 100 }

/** The ledgers of the programs that one rollout reaches, and that count their requests. */
export class ProgramLedgers {
  #programs = new Map<string, CountedProgram>()

  get all (): CountedProgram[] {
    return [...this.#programs.values()]
  }

  /** @param members with the most important programs first */
  read (
    members: Member[], now: number, positionOf: (member: Member) => Position,
    termsOf: (program: string) => Pick<Terms, 'startMs'>
  ): void {
    const groups = [...groupBy(members.filter(({ isJob }) => !isJob), ({ program }) => program)]
      .filter(([id, own]) => this.#programs.has(id) || own.some(({ served }) => served))
      .slice(0, limits.programs)
    const room = Math.min(limits.instancesOfProgram, Math.floor(limits.instances / groups.length))
    this.#programs = new Map(groups.map(([id, own]) => {
      const { tenant, name } = own[0]!
      const ledger = this.#programs.get(id)?.ledger ?? new Ledger()
      ledger.read(readingsOf(own, positionOf, room), now, termsOf(id))
      return [id, { id, tenant, name, ledger }]
    }))
  }

  /** Returns the figures that the readers of a rollout may see, or undefined without any. */
  figures (
    { tenants }: ProposalRecord, alarmOf: (program: string) => AlarmFigures | undefined
  ): ProgramRequests[] | undefined {
    const all = this.all
      .filter(({ tenant }) => tenants.some((top) => isWithin(tenant, top)))
      .map(({ id, tenant, name, ledger }): ProgramRequests => {
        const alarm = alarmOf(id)
        if (alarm === undefined) return { tenant, name, ...ledger.figures }
        return { tenant, name, with: alarm.with, without: alarm.without, alarm: alarm.signal }
      })
    return all.length === 0 ? undefined : listFigures(all)
  }
}

export type AlarmFigures = Pick<Alarm, 'signal' | 'with' | 'without'>

export function listFigures (all: ProgramRequests[]): ProgramRequests[] {
  const alarmed = all.filter(({ alarm }) => alarm !== undefined)
  const others = all.filter(({ alarm }) => alarm === undefined)
  return [...alarmed, ...others].slice(0, requestsListedMax)
}

/** Describes a program for the record. */
export function describe (
  { tenant, name }: Pick<CountedProgram, 'tenant' | 'name'>, problem: string, record: ProposalRecord
): Failure {
  const suspects = { count: 1, instances: [{ tenant, name, instance: '', problem }] }
  return failureOf({ suspects, summary: '' }, record)
}

export function alarmProblem (alarm: AlarmFigures): string {
  return alarmText(alarm.signal, alarm).replace('With', 'with')
}

/** The order is stable, so the same processes stay within the room from look to look. */
function readingsOf (
  members: Member[], positionOf: (member: Member) => Position, room: number
): Reading[] {
  const rankOf = ({ end, trialAt }: Member): number => (
    end === undefined ? (trialAt ?? 0) - Number.MAX_SAFE_INTEGER : -end.at)
  const all = members.toSorted((a, b) => rankOf(a) - rankOf(b)).flatMap((member): Reading[] => {
    const { key, reportedAt, served, probe, end } = member
    const position = positionOf(member)
    // The requests of a canary still count after its end.
    if (end !== undefined && !position.hasChange) return []
    return [{ key, reportedAt, served, readyAt: probe?.readyAt ?? -Infinity, ...position }]
  })
  const others = all.filter(({ hasChange }) => !hasChange)
  return [
    ...all.filter(({ hasChange }) => hasChange).slice(0, room),
    ...others.filter(({ isSuspect }) => isSuspect).slice(0, room),
    ...others.filter(({ isSuspect }) => !isSuspect).slice(0, room),
  ]
}
