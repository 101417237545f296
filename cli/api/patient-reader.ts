import { stderr } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { Backoff } from '../../clients/node/src/backoff.ts'
import { isRejection } from '../../clients/node/src/error.ts'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { openStreamCall, RejectedError } from './call.ts'
import { SignedOutError } from './session.ts'

/** Returns the body of a GET request. Rejects with RejectedError if a retry cannot help. */
export type PatientReader = (path: string) => Promise<Buffer>

/** Returns a reader that waits for the end of an outage, and warns once for each reason. */
export function patientReader (urls: string): PatientReader {
  return async (path) => {
    const backoff = new Backoff(new Set(), 1000)
    let reported = ''
    for (;;) {
      try {
        const send = await openStreamCall(urls)
        return await buffer((await send('GET', path)).body)
      } catch (error) {
        if (!(error instanceof ExplainedError) || isFinal(error)) throw error
        const reason = error.message.replace(/\. .*$/s, '.')
        if (reason !== reported) stderr.write(`changewell: ${reason} Trying again.\n`)
        reported = reason
      }
      await keepAlive(backoff.pause(0))
    }
  }
}

function isFinal (error: ExplainedError): boolean {
  if (!(error instanceof RejectedError)) return error instanceof SignedOutError
  return isRejection(error.cause) || [409, 410, 421].includes(error.problem.status!)
}
