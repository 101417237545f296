import { ExplainedError } from '../../../model/explained-error.ts'
import { RejectedError } from './call.ts'

/**
 * Returns an error handler for a request that nodes of an earlier release do not know.
 *
 * @param feature such as `promotions`
 */
export function explainOldNode (feature: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof RejectedError) || error.code !== 'ROUTE_NOT_FOUND') throw error
    throw new ExplainedError(`the node runs a release without ${feature}. Nothing was written. Upgrade all members, then retry. ` +
      'To see which members remain, run: changewell status')
  }
}
