import { groupBy } from '../../../../lib/group-by.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import {
  alarmText, requestsListedMax, type Alarm, type ProgramRequests,
} from '../../../../model/requests.ts'
import { failureOf, type Failure } from '../../../../model/rollout/reasons.ts'
import type { Reading } from '../../../../model/traffic/account.ts'
import { Ledger } from '../../../../model/traffic/ledger.ts'
import { partsOf } from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'

export interface CountedProgram {
  /** Not unique: each owner has its own ledger, so that a reader cannot invent a reference. */
  id: string
  tenant: string
  name: string
  ledger: Ledger
}

export type Position = Pick<Reading, 'hasChange' | 'isConfirmed' | 'isSuspect'>

/** The instances of each side of the change have these limits. */
const limits = { programs: 500, instances: 1000, instancesOfProgram: 100 }

/** The ledgers of some programs that one rollout reaches, and that count their requests. */
export class ProgramLedgers {
  all: CountedProgram[] = []

  /** @param groups see `groupByProgram` */
  read (
    groups: Member[][], now: number, positionOf: (member: Member) => Position,
    startMsOf: (program: string) => number
  ): void {
    const unclaimed = groupBy(this.all, ({ id }) => id)
    const counted = groups.flatMap((members) => {
      const earlier = unclaimed.get(members[0]!.program) ?? []
      const at = earlier.findIndex(({ ledger }) => members.some(({ key }) => ledger.has(key)))
      if (at !== -1) return [{ members, ledger: earlier.splice(at, 1)[0]!.ledger }]
      const counts = members.some(({ served, isJob }) => served !== undefined && !isJob)
      return counts ? [{ members, ledger: new Ledger() }] : []
    }).slice(0, limits.programs)
    const room = roomFor(counted.map(({ members }) => members.length))
    this.all = counted.map(({ members, ledger }) => {
      const { program: id, tenant, name } = members[0]!
      ledger.read(readingsOf(members, positionOf, room), now, startMsOf(id))
      return { id, tenant, name, ledger }
    })
  }
}

/** Returns the figures that the readers of a rollout may see, or undefined without any. */
export function figuresOf (
  programs: CountedProgram[], { tenants }: ProposalRecord,
  alarmOf: (program: string) => AlarmFigures | undefined
): ProgramRequests[] | undefined {
  const visible = programs.filter(({ tenant }) => tenants.some((top) => isWithin(tenant, top)))
  const all = [...groupBy(visible, ({ id }) => id)].map(([id, [first]]): ProgramRequests => {
    const { tenant, name, ledger } = first!
    const alarm = alarmOf(id)
    if (alarm === undefined) return { tenant, name, ...ledger.figures }
    return { tenant, name, with: alarm.with, without: alarm.without, alarm: alarm.signal }
  })
  return all.length === 0 ? undefined : listFigures(all)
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

/** Returns the number of instances for each program. Small programs leave their room to others. */
function roomFor (sizes: number[]): number {
  const usedWith = (room: number): number => (
    sizes.reduce((used, size) => used + Math.min(size, room), 0))
  let room = limits.instancesOfProgram
  while (usedWith(room) > limits.instances) room--
  return room
}

/** The order is stable, so the same processes stay within the room from look to look. */
function readingsOf (
  members: Member[], positionOf: (member: Member) => Position, room: number
): Reading[] {
  const rankOf = ({ end, trialAt }: Member): number => (
    end === undefined ? (trialAt ?? 0) - Number.MAX_SAFE_INTEGER : -end.at)
  const all = members.toSorted((a, b) => rankOf(a) - rankOf(b)).flatMap((member): Reading[] => {
    const { key, reportedAt, served, probe, end, trialAt, sentTrial, isSpare } = member
    const position = positionOf(member)
    // A spare has no pod without a trial. The requests of a canary still count after its end.
    if ((end !== undefined || isSpare) && !position.hasChange) return []
    const readyAt = probe?.readyAt ?? -Infinity
    const isShared = partsOf(sentTrial).length > 1
    return [{ key, reportedAt, served, readyAt, trialAt, isShared, ...position }]
  })
  const others = all.filter(({ hasChange }) => !hasChange)
  return [
    ...all.filter(({ hasChange }) => hasChange).slice(0, room),
    ...others.filter(({ isSuspect }) => isSuspect).slice(0, room),
    ...others.filter(({ isSuspect }) => !isSuspect).slice(0, room),
  ]
}
