import { groupBy } from '../../lib/group-by.ts'
import type { Process } from './types.ts'

/**
 * Divides processes into the groups that count for themselves: by program, and within a program by owner. So a reader
 * that invents consumers cannot outvote the real ones. Owners with one process count together, because each host can
 * have an identity of its own. A job can have the name of a service.
 */
export function partiesOf<Member extends Process> (processes: Member[], writtenAt: number): Member[][] {
  return [...groupBy(processes, ({ program, isJob }) => isJob ? `job ${program}` : program).values()].flatMap((program) => {
    const owned = [...groupBy(program, ({ owner }) => owner).values()]
    if (owned.length === 1) return owned
    const hasSeveral = (own: Member[]): boolean => (
      own.filter(({ end }) => end === undefined).length > 1 ||
      own.filter(({ startedAt, end }) => startedAt <= writtenAt && (end?.at ?? Infinity) > writtenAt).length > 1)
    const parties = [...owned.filter(hasSeveral), owned.filter((own) => !hasSeveral(own)).flat()]
    // A deployment can bring a new identity.
    const next = parties.find((party) => party.some(({ startedAt, end }) => end === undefined && startedAt > writtenAt))
    const hasLeft = (party: Member[]): boolean => (
      party.every(({ end }) => end !== undefined && (end.how === 'left' || end.at <= writtenAt)))
    const retired = next === undefined ? [] : parties.filter(hasLeft)
    return parties.filter((party) => party.length > 0 && !retired.includes(party))
      .map((party) => party === next ? party.concat(retired.flat()) : party)
  })
}
