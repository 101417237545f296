import type { Stage } from '../../../../model/rollout-record.ts'
import type { HealthResult } from '../../../../model/rollout/health-log.ts'
import type { Audience } from './audiences/audience.ts'
import type { RolloutContext } from './context.ts'

/** Calls the health check of a stage for each of its targets, and returns the worst result. */
export async function checkStageHealth (
  { database, checkHealth }: RolloutContext, stage: Stage, audience: Audience | null
): Promise<HealthResult> {
  const subject = `the health check ${stage.check}`
  const check = database.settings.healthChecks?.find(({ name }) => name === stage.check)
  if (check === undefined) return { result: 'unknown', reason: `${subject} no longer exists` }

  const targets = await audience?.healthTargets(stage, check).catch(() => []) ?? []
  if (targets.length === 0) {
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
