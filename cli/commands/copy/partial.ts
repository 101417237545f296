/* `apply --partial` takes the units that cannot be written now out of a plan. */
import { keyOf } from '../../../formats/mark/item.ts'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { isRejection, RejectedError, type StreamCall } from '../../api/call.ts'
import { isSubmission, type SubmitOptions } from '../../api/post-write.ts'
import { assertNoRefusedValues } from '../../sealing/check-values.ts'
import { isConflict, withDeferred, type DeferredUnit, type Obstacle, type PlannedChange } from '../../tree/plan.ts'
import { prerequisitesOf } from '../../tree/git/prerequisites.ts'
import { OutdatedPlanError, RefusedPlanError } from '../../tree/send-plan.ts'
import { unitsOf } from '../../tree/git/units.ts'
import { blockedText, conflictText } from './held.ts'
import { isContradicting, overlaps } from './other-writers.ts'
import type { Pending } from './pending.ts'
import type { Prepared } from './prepared.ts'
import { sendPrepared } from './send-prepared.ts'

type Options = SubmitOptions & { dryRun?: true, plan?: string }

/** A `revert` passes a freeze, but only in a write of its own. */
type Result = 'accepted' | 'revert' | Obstacle

interface Judged {
  changes: PlannedChange[]
  result: Result
}

const afterRevert: Obstacle = { cause: 'rollout', reason: 'a revert goes first.' }

/** Returns the same comparison, with a plan that has only the units that the cluster accepts now. */
export async function deferObstacles (send: StreamCall, prepared: Prepared, options: Options): Promise<Prepared> {
  const judged = await judge(send, prepared, unitsIn(prepared), options)
  deferDependents(judged, prepared)
  const hasRevert = judged.some(({ result }) => result === 'revert')
  // The command waits for rollouts only when it has nothing else to write. A dry run shows what it writes after them.
  const isPreviewed = options.dryRun === true || options.plan !== undefined
  const passesRollouts = hasRevert || (!isPreviewed && judged.some(({ result }) => result === 'accepted'))
  return withoutUnits(prepared, judged.flatMap(({ changes, result }) => {
    const obstacle = result === 'accepted' && hasRevert ? afterRevert : result
    return isObstacle(obstacle) && (obstacle.cause !== 'rollout' || passesRollouts) ? { ...obstacle, changes } : []
  }))
}

/** Without `--partial`, a job only writes around temporary values. It must not divide their units either. */
export function deferBlocked (prepared: Prepared): Prepared {
  if (prepared.plan.blocked.length === 0) return prepared
  const judged = unitsIn(prepared)
    .map((changes): Judged => ({ changes, result: knownObstacleOf(changes, prepared) ?? 'accepted' }))
  deferDependents(judged, prepared)
  const deferred = judged.flatMap(({ changes, result }) => isObstacle(result) ? { ...result, changes } : [])
  return withoutUnits(prepared, deferred)
}

function unitsIn ({ folder, current, merge, plan }: Prepared): PlannedChange[][] {
  const all = [...plan.changes, ...plan.held.filter(isConflict).map(({ change }) => change), ...plan.blocked]
  return unitsOf(all, [folder.tree, current], (change) => merge.commitsOf(change))
}

function withoutUnits (prepared: Prepared, deferred: DeferredUnit[]): Prepared {
  const isDeferred = new Set(deferred.flatMap(({ changes }) => changes.map(keyOf)))
  const warnings = prepared.plan.warnings.filter((finding) => !isDeferred.has(keyOf(finding)))
  return { ...prepared, plan: { ...withDeferred(prepared.plan, deferred), warnings } }
}

async function judge (
  send: StreamCall, prepared: Prepared, units: PlannedChange[][], options: Options
): Promise<Judged[]> {
  const ask = (changes: PlannedChange[]): Promise<Result> => askCluster(send, prepared, changes, options)
  const known = new Map(units.map((unit) => [unit, knownObstacleOf(unit, prepared)]))
  const open = units.filter((unit) => known.get(unit) === null)
  // Usually, one request is enough.
  const together = open.length > 1 ? await ask(open.flat()) : null
  const common = together === null || isObstacle(together) ? null : together
  const judged: Judged[] = []
  for (const changes of units) {
    const result = known.get(changes) ?? common ?? await ask(changes)
    // The changes that already wait for the end of a freeze must not hold up a revert.
    const added = changes.filter((change) => prepared.merge.isNew(change))
    const isFrozen = isObstacle(result) && result.cause === 'frozen'
    const isMixed = isFrozen && added.length > 0 && added.length < changes.length
    if (isMixed && await ask(added) === 'revert') {
      judged.push({ changes: added, result: 'revert' }, { changes: changes.filter((each) => !added.includes(each)), result })
    } else {
      judged.push({ changes, result: result === 'accepted' ? rolloutOf(changes, prepared) ?? result : result })
    }
  }
  return judged
}

function isObstacle (result: Result): result is Obstacle {
  return typeof result === 'object'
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
  return rollout === undefined ? null : waitingFor(rollout)
}

/** The command does not wait for a frozen rollout, because that can take days. */
function waitingFor ({ id, pauseCause }: Pick<Pending, 'id' | 'pauseCause'>): Obstacle {
  return pauseCause === 'frozen'
    ? { cause: 'frozen', reason: `a freeze has paused rollout ${id}.` }
    : { cause: 'rollout', reason: `rollout ${id} changes the same keys, and has not ended.` }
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
  } catch (error) {
    return { cause: 'refused', reason: (error as Error).message }
  }
  try {
    return 'isRevert' in await sendPrepared(send, part, options, true) ? 'revert' : 'accepted'
  } catch (error) {
    // The write plans again after such a race.
    if (error instanceof OutdatedPlanError) return 'accepted'
    if (isRejection(error, 'STAGES_REQUIRED') && !isSubmission(options)) {
      return await askCluster(send, prepared, changes, { ...options, rollout: true })
    }
    if (isRejection(error, 'ROLLOUT_CONFLICT')) {
      const id = error.problem.id!
      const rollout = pending.find((each) => each.id === id)
      return rollout !== undefined && isContradicting(rollout) ? 'accepted' : waitingFor(rollout ?? { id })
    }
    if (!isAboutChanges(error)) throw error
    return { cause: isRejection(error, 'TENANT_FROZEN') ? 'frozen' : 'refused', reason: error.message }
  }
}

/** Other errors, such as a lost connection, would also stop the other units. */
function isAboutChanges (error: unknown): error is Error {
  if (!(error instanceof RejectedError)) return error instanceof RefusedPlanError
  const status = error.problem.status!
  return error.code === 'HOOK_FAILED' || error.code === 'QUOTA_EXCEEDED' || (status < 500 && ![401, 408, 429].includes(status))
}

/** Also defers the units that need a deferred one. A revert does not wait, because an undo would not. */
function deferDependents (judged: Judged[], { current, merge }: Prepared): void {
  const commitsOf = (changes: PlannedChange[], type: string): string[] => (
    changes.filter((change) => change.type === type).flatMap((change) => merge.commitsOf(change)))
  // The loop also visits the units that it adds.
  const stopped = judged.filter(({ result }) => isObstacle(result))
  for (const { changes, result } of stopped) {
    const creating = new Set(commitsOf(changes, 'tenant-create'))
    for (const unit of judged.filter((each) => each.result === 'accepted')) {
      // A commit that deletes a tenant and creates another one can be a rename.
      const isMove = commitsOf(unit.changes, 'tenant-delete').some((commit) => creating.has(commit))
      if (!isMove && prerequisitesOf(unit.changes, changes, current).length === 0) continue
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
  const parts = deferred.map(({ changes, reason }) => {
    // The job can have written other units.
    const fact = reason.replace(/^nothing was written(, because |\.\n)| Nothing was written\./, '')
    return `${escapeLine(tenantsOf(changes).join(', '))}: ${fact}`
  })
  return `these tenants do not get their changes. Fix the cause, and run the job again:\n${parts.join('\n')}`
}
