import { ExplainedError } from '../../lib/explained-error.ts'
import { RejectedError } from './call.ts'

/**
 * Returns an error handler for a request that nodes of an earlier release do not know.
 *
 * @param feature such as `promotions`
 */
export function explainOldNode (feature: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof RejectedError) || error.code !== 'ROUTE_NOT_FOUND') throw error
    throw oldNodeError(feature)
  }
}

/** Handles the error of a request that can create a ring. */
export function explainMissingRings (error: unknown): never {
  const isAboutRing = error instanceof RejectedError && /\/ring$/.test(error.problem.field ?? '')
  throw isAboutRing && /not a known|unknown/i.test(error.message) ? oldNodeError('rings') : error
}

export function oldNodeError (feature: string): ExplainedError {
  return new ExplainedError(`the node runs a release without ${feature}. Nothing was written. Upgrade all members, then retry. ` +
    'To see which members remain, run: changewell status')
}
