import type { IncomingMessage } from 'node:http'
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { get, redirectOf, redirectsMax } from '../probe-url.ts'
import { PageProblem, pathFix } from './page-problem.ts'

/** Spring Boot answers 406 unless one type fits. */
const accept = 'text/plain;version=0.0.4,*/*;q=0.1'

/**
 * Requests a page of metrics with the rules of a probe, and returns its uncompressed body.
 *
 * @throws PageProblem for a status other than 200, or the error of the connection
 */
export async function download (first: URL, signal: AbortSignal): Promise<Readable> {
  let url = first
  for (let redirects = 0; redirects < redirectsMax; redirects++) {
    const response = await get(url, signal, accept)
    if (response.statusCode === 200) return bodyOf(response)
    response.destroy()
    const next = redirectOf(response, url)
    if (next === undefined) throw statusProblem(response.statusCode ?? 0)
    if (next.hostname !== first.hostname) {
      throw new PageProblem('redirects to another host', 'Serve the metrics without a login page.')
    }
    url = next
  }
  throw new PageProblem('redirects too often', pathFix)
}

function bodyOf (response: IncomingMessage): Readable {
  if (response.headers['content-encoding']?.toLowerCase() !== 'gzip') return response
  // The reader of the last stream gets each error.
  return pipeline(response, createGunzip(), () => {})
}

function statusProblem (status: number): PageProblem {
  const cause = `responds with status ${status}`
  if (status === 401 || status === 403) {
    return new PageProblem(cause, 'Allow this request, or put USER:PASSWORD@ before the host.')
  }
  if (status < 500) return new PageProblem(cause, pathFix)
  return new PageProblem(cause, 'Look for the cause in the log of the program.', {
    isUsualAtStart: true,
  })
}
