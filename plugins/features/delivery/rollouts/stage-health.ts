import type { HealthCheck, HealthTarget, Stage } from '../../../../model/rollout-record.ts'
import type { HealthLog, HealthResult } from '../../../../model/rollout/health-log.ts'
import type { RolloutContext } from './context.ts'

type TargetsOf = (stage: Stage, check: HealthCheck) => Promise<HealthTarget[]>

/**
 * Calls the checks of a log if they are due. Do not await it, so that a slow check delays no other
 * rollout.
 *
 * @returns true if the result needs a look
 */
export async function updateHealth (
  context: RolloutContext, log: HealthLog | null, targetsOf: TargetsOf
): Promise<boolean> {
  const now = context.now()
  if (log === null || !log.isDue(now)) return false
  log.startCall(now)
  let worst: HealthResult = { result: 'good' }
  for (const stage of log.stages) {
    const health = await checkStage(context, stage, targetsOf)
    if (health.result !== 'good') worst = health
    if (health.result === 'failed') break
  }
  return log.endCall(worst)
}

/** Calls the health check of a stage for each of its targets, and returns the worst result. */
async function checkStage (
  { database, checkHealth }: RolloutContext, stage: Stage, targetsOf: TargetsOf
): Promise<HealthResult> {
  const subject = `the health check ${stage.check}`
  const check = database.settings.healthChecks?.find(({ name }) => name === stage.check)
  if (check === undefined) return { result: 'unknown', reason: `${subject} no longer exists` }

  const targets = await targetsOf(stage, check).catch(() => null)
  // The instances of a stage may leave after it has passed.
  if (targets === null || (targets.length === 0 && stage.state !== 'passed')) {
    return { result: 'unknown', reason: `${subject} has no running instance to ask about` }
  }
  let worst: HealthResult = { result: 'good' }
  for (const target of targets) {
    const health = await checkHealth(check, target)
    if (health.result === 'failed') {
      return { ...health, reason: `${subject} failed for ${target.tenant}: ${health.reason}` }
    }
    if (health.result === 'unknown') {
      worst = { ...health, reason: `${subject} has no result: ${health.reason}` }
    }
  }
  return worst
}
