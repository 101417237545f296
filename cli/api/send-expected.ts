import type { Signal } from '../../model/requests.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { lacksExpect, oldNodeTexts } from './old-node.ts'

/**
 * Sends a submission with its intended effects. A cluster that refuses them does not judge
 * requests either, so the submission is repeated without them.
 */
export async function sendExpected<Answer> (
  expect: Signal[] | undefined, send: (expect: Signal[] | undefined) => Promise<Answer>
): Promise<Answer> {
  try {
    return await send(expect)
  } catch (error) {
    if (expect === undefined || !lacksExpect(error)) throw error
    printWarning(oldNodeTexts.expect)
    return await send(undefined)
  }
}
