import { request as httpRequest, STATUS_CODES, type ClientRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { withDeadline } from '../../../lib/deadline.ts'
import { serialLookupWithoutTimeout } from '../../../discovery/names.ts'
import type { Webhook } from '../../../model/types.ts'
import { shortReason, type CheckAnswer, type WriteCheck } from '../../write-checks/write-check.ts'

/** Maximum number of bytes to read from the response of a hook. */
const responseBytesMax = 8 * 1024

/** Equal hooks give equal checks, so a write is not checked again after a change of other settings. */
export function checkOf (hook: Webhook): WriteCheck {
  return { ...hook, ask: callHook }
}

/**
 * Calls a validation hook. Never throws. Every status except 200 rejects the write. This includes redirects, because
 * following them would send the data to another service.
 */
async function callHook (this: Webhook, body: Buffer, signal: AbortSignal): Promise<CheckAnswer> {
  const { url, headers, timeoutMs } = this
  try {
    return await withDeadline(timeoutMs, signal, (combined) => requestAnswer(url, headers, body, combined))
  } catch (error) {
    const { name, code, message } = error as NodeJS.ErrnoException
    const reason = name === 'TimeoutError' ? `no response within ${timeoutMs} ms` : `the request failed (${code ?? message})`
    return { result: 'failed', reason }
  }
}

async function requestAnswer (url: string, headers: Webhook['headers'], body: Buffer, signal: AbortSignal): Promise<CheckAnswer> {
  const { request, response } = await post(url, headers, body, signal)
  const status = response.statusCode!
  try {
    if (status === 200) return { result: 'passed' }
    // The status alone rejects the write, even if the reason cannot be read.
    const reason = await readStart(response).then(reasonOf, () => '')
    return { result: 'rejected', reason: reason === '' ? `status ${describeStatus(status)}` : reason }
  } finally {
    // Reuse the connection only if the request and the response are complete.
    if (response.complete && request.writableFinished) response.resume()
    else request.destroy()
  }
}

/** Does not use `fetch`, which blocks some ports and treats status 407 as a network error, as browsers do. */
async function post (
  url: string, headers: Webhook['headers'], body: Buffer, signal: AbortSignal
): Promise<{ request: ClientRequest, response: IncomingMessage }> {
  const send = new URL(url).protocol === 'https:' ? httpsRequest : httpRequest
  const ownHeaders = { 'content-type': 'application/json', accept: 'application/json', 'content-length': body.length }
  const request = send(url, {
    method: 'POST', headers: { ...headers, ...ownHeaders }, signal, lookup: serialLookupWithoutTimeout,
  })
  request.end(body)
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request.once('response', resolve)
      request.on('error', reject)
      // Node.js emits no error if the hook switches protocols with status 101.
      request.once('close', () => reject(new Error('connection closed without a response')))
    })
    return { request, response }
  } catch (error) {
    signal.throwIfAborted()
    // The hook may have closed an idle connection just before this request.
    if (request.reusedSocket) return await post(url, headers, body, signal)
    throw error
  }
}

async function readStart (response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    length += chunk.length
    if (length >= responseBytesMax) break
  }
  return Buffer.concat(chunks).toString('utf8', 0, responseBytesMax)
}

/** Returns `reason` from a JSON object, `detail` from a problem document, or else the whole text. */
function reasonOf (text: string): string {
  let reason = text
  try {
    const parsed = JSON.parse(text) as { reason?: unknown, detail?: unknown }
    const member = parsed.reason ?? parsed.detail
    if (typeof member === 'string') reason = member
  } catch {}
  return shortReason(reason)
}

function describeStatus (status: number): string {
  return `${status}${STATUS_CODES[status] === undefined ? '' : ` ${STATUS_CODES[status]}`}`
}
