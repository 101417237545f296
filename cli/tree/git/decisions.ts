/* Decides what a job does with a write that was taken back. See docs/reference/git-jobs.md. */
import type { ItemName } from '../../../formats/mark/item.ts'
import { isWithin } from '../../../model/names.ts'
import type { LostItem, TakenBackWrite } from './taken-back.ts'

export interface Abort {
  /** The tenant of the consumer that has failed, if the cluster knows one. */
  failedTenant: string | undefined
}

/**
 * - `offer`: write it again.
 * - `ask`: fail until a person has chosen.
 * - `report`: leave it out, and fail once, because it can be the work of another team.
 */
export type Decision = 'offer' | 'ask' | 'report'

interface Facts {
  /** Null if a person has undone the write. */
  abort: Abort | null
  /** True if the mark says that a job must fail for an abort of the write. */
  isUnreported: boolean
  /** Returns true if Git has changed an item since the write, or if the caller insists on it. */
  isChanged: (item: ItemName) => boolean
  /** The ids of the items that a later change in Git depends on. */
  needed: ReadonlySet<string>
}

/** Returns the decisions by the ids of the items. The job leaves the other items out, and can succeed. */
export function decideTakenBack ({ units }: TakenBackWrite, facts: Facts): Array<[string, Decision]> {
  const { abort, isUnreported, isChanged, needed } = facts
  const failedTenant = abort?.failedTenant
  const isSuspect = (unit: LostItem[]): boolean => unit.some(({ tenant }) => isWithin(failedTenant ?? '', tenant))
  const isTouched = (item: LostItem): boolean => isChanged(item) || (item.state !== 'replaced' && needed.has(item.id))
  const untouched = new Set(units.filter((unit) => !unit.some(isTouched)))
  const isFailureCorrected = failedTenant !== undefined && ![...untouched].some(isSuspect)
  const isPartlyCorrected = untouched.size < units.length

  function inTouchedUnit (item: LostItem): Decision | null {
    if (abort !== null && item.state === 'taken-back') return 'offer'
    return isChanged(item) ? null : 'ask'
  }

  function forUntouchedUnit (unit: LostItem[]): Decision | null {
    if (isFailureCorrected && unit.every(({ state }) => state === 'taken-back')) return 'offer'
    if (isPartlyCorrected && !isSuspect(unit)) return 'report'
    const isOwnFailure = unit.every(({ tenant }) => tenant === failedTenant)
    return isUnreported && abort !== null && !isOwnFailure ? 'report' : null
  }

  return units.flatMap((unit) => {
    const common = untouched.has(unit) ? forUntouchedUnit(unit) : undefined
    return unit.filter(({ state }) => state !== 'replaced').flatMap((item): Array<[string, Decision]> => {
      const decision = common === undefined ? inTouchedUnit(item) : common
      return decision === null ? [] : [[item.id, decision]]
    })
  })
}
