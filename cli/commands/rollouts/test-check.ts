import { stderr } from 'node:process'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { HealthCheck } from '../../../model/rollout-record.ts'
import type { HealthCheckTest } from '../../../presentation/responses.ts'
import { callOnce } from '../../api/call.ts'
import { lacksRoute, oldNodeTexts } from '../../api/old-node.ts'

const fixes = {
  unreachable: 'Check the URL, --timeout, and that each node can reach the server and trusts its certificate.',
  credentials: 'Pass valid credentials with --headers-file.',
  response: 'Check the URL and the query.',
}

/**
 * Lets a node call the check once, and prints the result. A server can be set up after its check, so its problems are
 * only warnings.
 *
 * @param isStrict turns warnings into errors
 * @throws ExplainedError if the check can never work
 */
export async function testCheck (urls: string, check: HealthCheck, isStrict: boolean): Promise<void> {
  const note = (text: string): void => { stderr.write(`changewell: ${text}\n`) }
  const warn = (text: string): void => {
    if (isStrict) throw new ExplainedError(`${text} Nothing was stored.`)
    note(`warning: ${text}`)
  }
  const test = await callOnce<HealthCheckTest>(urls, 'POST', '/cluster/health-checks/test', check).catch((error: unknown) => {
    if (lacksRoute(error)) return null
    throw error
  })
  if (test === null) {
    if (check.allowHttp === true) throw new ExplainedError(oldNodeTexts.httpChecks)
    return warn(oldNodeTexts.checkTests)
  }
  const { result, cause } = test
  const reason = escapeLine(test.reason ?? '')
  if (cause === 'invalid') throw new ExplainedError(`the check is invalid: ${reason}. Nothing was stored. Correct it, and run the command again.`)
  if (cause === 'no-data') return note(`test call: ${reason}. This is normal if placeholders select the data, because the test uses example names.`)
  if (cause !== undefined) return warn(`the test call has no usable result: ${reason}. A rollout would pause. ${fixes[cause]}`)
  note(result === 'good' ? 'test call: healthy' : `test call: unhealthy (${reason}). This result would abort a rollout.`)
}
