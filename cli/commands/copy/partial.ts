/* `apply --partial` takes the units that cannot be written now out of a plan. */
import { keyOf } from '../../../formats/mark/item.ts'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { isWithin } from '../../../model/names.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { isRejection, type StreamCall } from '../../api/call.ts'
import { isSubmission, type SubmitOptions } from '../../api/post-write.ts'
import { assertNoRefusedValues } from '../../sealing/check-values.ts'
import { isConflict, withDeferred, type DeferredUnit, type Obstacle, type PlannedChange } from '../../tree/plan.ts'
import { OutdatedPlanError } from '../../tree/send-plan.ts'
import { unitsOf } from '../../tree/units.ts'
import { blockedText, conflictText } from './held.ts'
import { isContradicting, overlaps } from './other-writers.ts'
import type { Prepared } from './prepared.ts'
import { sendPrepared } from './send-prepared.ts'

type Options = SubmitOptions & { dryRun?: true }

/** A `revert` passes a freeze, but only in a write of its own. */
type Result = 'accepted' | 'revert' | Obstacle

interface Judged {
  changes: PlannedChange[]
  result: Result
}

const afterRevert: Obstacle = { cause: 'rollout', reason: 'a revert goes first.' }

/** Returns the same comparison, with a plan that has only the units that the cluster accepts now. */
export async function deferObstacles (send: StreamCall, prepared: Prepared, options: Options): Promise<Prepared> {
  const { folder, current, merge, plan } = prepared
  const all = [...plan.changes, ...plan.held.filter(isConflict).map(({ change }) => change), ...plan.blocked]
  const units = unitsOf(all, [folder.tree, current], (change) => merge.commitsOf(change))
  const judged = await judge(send, prepared, units, options)
  deferDependents(judged)
  const hasRevert = judged.some(({ result }) => result === 'revert')
  // The command waits for rollouts only when it has nothing else to write. A dry run shows what it writes after them.
  const passesRollouts = !options.dryRun && judged.some(({ result }) => typeof result === 'string')
  const deferred = judged.flatMap(({ changes, result }): DeferredUnit[] => {
    const obstacle = result === 'accepted' && hasRevert ? afterRevert : result
    if (typeof obstacle === 'string') return []
    if (obstacle.cause === 'rollout' && !passesRollouts && !hasRevert) return []
    return [{ ...obstacle, changes }]
  })
  const isDeferred = new Set(deferred.flatMap(({ changes }) => changes.map(keyOf)))
  const warnings = plan.warnings.filter((finding) => !isDeferred.has(keyOf(finding)))
  return { ...prepared, plan: { ...withDeferred(plan, deferred), warnings } }
}

async function judge (
  send: StreamCall, prepared: Prepared, units: PlannedChange[][], options: Options
): Promise<Judged[]> {
  const ask = (changes: PlannedChange[]): Promise<Result> => askCluster(send, prepared, changes, options)
  const known = new Map(units.map((unit) => [unit, knownObstacleOf(unit, prepared)]))
  const open = units.filter((unit) => known.get(unit) === null)
  // Usually, one request is enough.
  const common = open.length > 1 ? await ask(open.flat()) : null
  const judged: Judged[] = []
  for (const changes of units) {
    const result = known.get(changes) ?? (typeof common === 'string' ? common : await ask(changes))
    // The changes that already wait for the end of a freeze must not hold up a revert.
    const added = changes.filter((change) => prepared.merge.isNew(change))
    const isMixed = isFrozen(result) && added.length > 0 && added.length < changes.length
    if (isMixed && await ask(added) === 'revert') {
      judged.push({ changes: added, result: 'revert' }, { changes: changes.filter((each) => !added.includes(each)), result })
    } else {
      judged.push({ changes, result: result === 'accepted' ? rolloutOf(changes, prepared) ?? result : result })
    }
  }
  return judged
}

function isFrozen (result: Result): boolean {
  return typeof result === 'object' && result.cause === 'frozen'
}

function knownObstacleOf (unit: PlannedChange[], { plan }: Prepared): Obstacle | null {
  const members = new Set(unit)
  const conflicts = plan.held.filter((held) => isConflict(held) && members.has(held.change))
  if (conflicts.length > 0) return { cause: 'conflict', reason: conflictText(conflicts) }
  const blocked = plan.blocked.filter((change) => members.has(change))
  return blocked.length > 0 ? { cause: 'temporary', reason: blockedText(blocked) } : null
}

/** Returns the obstacle if a rollout that continues makes some of the changes. */
function rolloutOf (changes: PlannedChange[], { pending }: Prepared): Obstacle | null {
  const rollout = pending.find((each) => isRolling(each) && !isContradicting(each) && overlaps(each, { changes }))
  return rollout === undefined ? null : waitingFor(rollout.id)
}

function waitingFor (id: number): Obstacle {
  return { cause: 'rollout', reason: `rollout ${id} changes the same keys, and has not ended.` }
}

/** Makes a dry run with a part of the plan. */
async function askCluster (
  send: StreamCall, prepared: Prepared, changes: PlannedChange[], options: Options
): Promise<Result> {
  const { plan, pending } = prepared
  const [members, ids] = [new Set(changes), new Set(changes.map(keyOf))]
  const part = { ...prepared, plan: { ...plan, changes: plan.changes.filter((change) => members.has(change)) } }
  try {
    assertNoRefusedValues(plan.warnings.filter((finding) => ids.has(keyOf(finding))))
    return 'isRevert' in await sendPrepared(send, part, options, true) ? 'revert' : 'accepted'
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    // The write plans again after such a race.
    if (error instanceof OutdatedPlanError) return 'accepted'
    if (isRejection(error, 'STAGES_REQUIRED') && !isSubmission(options)) {
      return await askCluster(send, prepared, changes, { ...options, rollout: true })
    }
    if (isRejection(error, 'ROLLOUT_CONFLICT')) {
      const { id } = error.problem
      return pending.some((each) => each.id === id && isContradicting(each)) ? 'accepted' : waitingFor(id!)
    }
    return { cause: isRejection(error, 'TENANT_FROZEN') ? 'frozen' : 'refused', reason: error.message }
  }
}

/**
 * Also defers the units of later commits that would give a tenant a value which Git does not want for it: a default
 * before the new override that hides it, and the deletion of an override before the new default.
 */
function deferDependents (judged: Judged[]): void {
  const nameOf = ({ collection, key }: PlannedChange): string => JSON.stringify([collection, key])
  const waitsFor = (change: PlannedChange, other: PlannedChange): boolean => (
    (other.ifRevision === 0 && isWithin(other.tenant, change.tenant)) ||
    (change.type === 'delete' && isWithin(change.tenant, other.tenant)))
  // The loop also visits the units that it adds.
  const stopped = judged.filter(({ result }) => typeof result === 'object')
  for (const { changes, result } of stopped) {
    const byName = groupBy(changes.filter(({ key }) => key !== undefined), nameOf)
    for (const unit of judged.filter((each) => each.result === 'accepted')) {
      if (!unit.changes.some((change) => byName.get(nameOf(change))?.some((other) => waitsFor(change, other)))) continue
      const reason = escapeLine(`it must be written together with the changes of ${shortList(tenantsOf(changes))}.`)
      unit.result = { cause: (result as Obstacle).cause, reason }
      stopped.push(unit)
    }
  }
}

function tenantsOf (changes: PlannedChange[]): string[] {
  return [...new Set(changes.map(({ tenant }) => tenant))]
}

/** Names the tenants of each unit, and says why they were left out. */
export function deferredText (deferred: DeferredUnit[]): string {
  const parts = deferred.map(({ changes, reason }) => `${escapeLine(tenantsOf(changes).join(', '))}: ${reason}`)
  return `some tenants do not get their changes now. The next job tries them again.\n${parts.join('\n')}`
}
