import { ExplainedError } from '../../../lib/explained-error.ts'
import { causeOf, type Service } from './service.ts'
import type { Outcome } from './outcomes.ts'
import type { Subscription } from './subscription.ts'
import type { SupervisorOptions } from './supervisor.ts'
import { openVariables, variablesOf } from './variables.ts'

/** Runs a program once with the current values, and confirms them if it exits with 0. */
export async function runJob (
  subscription: Subscription, service: Service, { allow = [], opener }: SupervisorOptions
): Promise<Outcome> {
  const { revision, values } = subscription.read()
  try {
    const variables = variablesOf(values!, allow)
    await service.start({ variables, opened: await openVariables(variables, opener) })
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    return { exit: error, failure: { revision, reason: error.message } }
  }
  const end = await service.end()
  if (end.isRequested) return { exit: end, endedBy: 'request' }
  if (end.code !== 0) {
    return { exit: end, failure: { revision, reason: service.explain(`${service.name} failed (${causeOf(end)})`) } }
  }
  subscription.confirm(revision)
  return { exit: end }
}
