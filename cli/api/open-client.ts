import { Client } from '../../clients/node/src/client.ts'
import { ChangewellError } from '../../clients/node/src/error.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { openCall, refuseMixedUrls, RejectedError } from './call.ts'
import { clientOptionsOf } from './client-options.ts'
import { explainOldNode } from './old-node.ts'

/** @throws ExplainedError if no node responds, or if the node has no leases */
export async function openClient (url: string, tenant: string): Promise<Client> {
  // Each cluster would grant the same lock.
  const call = await openCall(url, { onMixedUrls: refuseMixedUrls })
  // The library would retry a wrong URL for a long time. On an old node, it would find an election without a leader.
  await call('GET', '/leases?limit=1').catch(explainOldNode('locks and elections'))
  return new Client({ ...await clientOptionsOf(url), tenant })
}

/**
 * Converts an error of the client library to an error of a command.
 *
 * @param method selects the advice for a missing collection: `PUT` creates it, and `GET` lists the others
 */
export function explained (error: unknown, method: 'GET' | 'PUT', url: string): unknown {
  if (!(error instanceof ChangewellError)) return error
  return error.status === null ? new ExplainedError(error.message) : new RejectedError(error, method, url)
}
