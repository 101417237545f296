import type { IncomingMessage } from 'node:http'
import { ChangewellError } from './error.ts'

/**
 * Returns the response to a request with `inherit=true`.
 *
 * @throws ChangewellError `INHERITANCE_UNSUPPORTED` if the node has rejected or ignored the parameter
 */
export async function inheritedResponse (request: Promise<IncomingMessage>): Promise<IncomingMessage> {
  try {
    const response = await request
    // All nodes with WebSockets support inheritance.
    if (response.statusCode === 101 || response.headers['changewell-inherit'] === 'true') return response
    response.destroy()
  } catch (error) {
    const { code, details } = ChangewellError.from(error)
    if (code !== 'INVALID_FIELD' || details.field !== 'inherit') throw error
  }
  throw new ChangewellError({
    code: 'INHERITANCE_UNSUPPORTED',
    status: 400,
    message: 'The node does not support inheritance. Upgrade all nodes, or remove the option "inherit". ' +
      'A proxy must forward the response header Changewell-Inherit.',
  })
}
