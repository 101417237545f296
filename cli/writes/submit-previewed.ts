import { ExplainedError } from '../../lib/explained-error.ts'
import type { Import, Submitted } from '../../presentation/responses.ts'
import type { StreamCall } from '../api/call.ts'
import { isSubmitted, postWrite } from '../api/post-write.ts'
import type { Outcome, WriteMode } from '../api/write-plan.ts'

type Applied = Import & { changes: Array<{ tenant: string }> }

/**
 * Submits a promotion, a revert or an undo with exactly the changes of its dry run.
 *
 * @param request the request of the dry run, with `plan` instead of `dryRun`
 */
export async function submitPreviewed (
  send: StreamCall, path: string, request: object, mode: WriteMode
): Promise<Outcome> {
  const text = await postWrite(send, path, JSON.stringify(request), mode)
  const response = JSON.parse(text.toString()) as Submitted | Applied
  if (isSubmitted(response)) return { type: 'submitted', submitted: response }
  if (response.changes.length === 0) {
    throw new ExplainedError('another client has made these changes in the meantime, ' +
      'so nothing was submitted. Run the command again.')
  }
  return { type: 'unprotected', response, tenants: response.changes.map(({ tenant }) => tenant) }
}
