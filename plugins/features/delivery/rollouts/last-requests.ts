import { writeOf, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { ProgramRequests } from '../../../../model/requests.ts'
import type { RequestFacts } from '../../../../model/rollout/facts.ts'
import { usualTimes } from '../../../../model/traffic/ledger.ts'
import { alarmEvidence } from '../../../../model/traffic/rule.ts'
import { groupByProgram } from '../../../../model/verdict/programs.ts'
import type { Member, Members } from '../consumers/members.ts'
import {
  alarmProblem, describe, figuresOf, listFigures, ProgramLedgers, type AlarmFigures, type Position,
} from './program-ledgers.ts'

/**
 * After the last write, judges the programs that no request has tried, and the pods of
 * workloads. Their past is the only reference, and there is no second try.
 */
export class LastRequests {
  facts: Pick<RequestFacts, 'failure' | 'doubt'> = { failure: null, doubt: null }
  readonly #ledgers = new ProgramLedgers()
  #alarms = new Map<string, AlarmFigures>()

  read (record: ProposalRecord, { members, now }: Members): void {
    const { requests = [], expect = [], results } = record.rollout!
    const tried = new Map(requests.map((each) => [keyOf(each), each.with.total]))
    // If a person has finished the rollout, no program counts as tried.
    const isUntried = (member: Member): boolean => (
      member.isWorkload === true || results?.counts.tried === 0 || tried.get(keyOf(member)) === 0)
    const { revision } = writeOf(record)!
    const positionOf = (member: Member): Position => (
      { hasChange: true, isConfirmed: member.revision >= revision, isSuspect: false })
    // The verdict knows whether an unready instance was failing before the write.
    const readers = members.filter((each) => (
      tried.has(keyOf(each)) && isUntried(each) && !each.isSpare && !each.wasUnwell))
    this.#ledgers.read(groupByProgram(readers, now), now, positionOf, () => usualTimes.startMs)

    const programs = this.#ledgers.all
    const terms = { ...usualTimes, evidence: alarmEvidence(programs.length), ignored: expect }
    const assessed = programs.map((program) => ({ program, ...program.ledger.assess(now, terms) }))
    const worse = assessed.filter((each) => each.result === 'worse')
    // Among many programs whose canaries ran well, one is likely to have an incident of its own.
    const tolerates = worse.length <= Math.floor(programs.length / 4)
    const blamed = worse.filter(({ program }) => !tolerates || tried.get(keyOf(program)) === 0)
    this.#alarms = new Map(blamed.map(({ program, finding }) => [program.id, finding]))
    const [first] = blamed
    const doubt = assessed.find((each) => each.result === 'unknown')
    this.facts = {
      failure: first ? describe(first.program, alarmProblem(first.finding), record) : null,
      doubt: doubt ? describe(doubt.program, doubt.reason, record).reason : null,
    }
  }

  /** Returns the stored figures, or those of the watch after an alarm, or without a canary. */
  figures (record: ProposalRecord): ProgramRequests[] | undefined {
    const watched = figuresOf(this.#ledgers.all, record, (id) => this.#alarms.get(id)) ?? []
    const all = record.rollout!.requests?.map((stored) => {
      const own = watched.find((each) => keyOf(each) === keyOf(stored))
      const isNews = own?.alarm !== undefined || stored.with.total === 0
      return own !== undefined && isNews ? own : stored
    })
    return all && listFigures(all)
  }
}

function keyOf ({ tenant, name }: Pick<ProgramRequests, 'tenant' | 'name'>): string {
  return JSON.stringify([tenant, name])
}
