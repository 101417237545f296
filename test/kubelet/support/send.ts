import { request, type Agent } from 'node:http'
import { text } from 'node:stream/consumers'
import { assertOnNode } from './on-node.ts'

assertOnNode()

export interface SendOptions {
  method?: string
  body?: unknown
  token?: string | undefined
  /** Default: a new connection, for which a Service picks a pod again. */
  agent?: Agent | false
}

const timeoutMs = 20_000

/** Sends one request without a retry, and returns the body of the response. Rejects unless it succeeds. */
export function send (url: string, { method = 'GET', body, token, agent = false }: SendOptions = {}): Promise<string> {
  const headers = {
    ...body !== undefined && { 'content-type': 'application/json' },
    ...token !== undefined && { authorization: `Bearer ${token}` },
  }
  return new Promise((resolve, reject) => {
    request(url, { method, headers, agent, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      text(response).then((content) => {
        if (response.statusCode! < 300) resolve(content)
        else reject(new Error(`${response.statusCode} ${content.slice(0, 300)}`))
      }, reject)
    }).on('error', reject).end(JSON.stringify(body))
  })
}
