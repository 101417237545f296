import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'

/** A call of the hook. */
export interface HookCall {
  path: string
  headers: IncomingHttpHeaders
  body: {
    hook: string, request: string, author?: string, compare: object[], then: Record<string, unknown>[], else: object[]
  }
}

export interface Hook {
  url: string
  calls: HookCall[]
  /** Sends the response. By default, the status is 200. */
  answer: (response: ServerResponse, call: HookCall) => void
}

/** Starts a hook on the loopback interface, and stops it when the test ends. Uses the first free port of the list. */
export async function startHook (t: Test, answer: Hook['answer'] = pass, ports: readonly number[] = [0]): Promise<Hook> {
  const hook: Hook = { url: '', calls: [], answer }
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => { chunks.push(chunk) })
    request.on('end', () => {
      const text = Buffer.concat(chunks).toString()
      const call = { path: request.url!, headers: request.headers, body: JSON.parse(text) as HookCall['body'] }
      hook.calls.push(call)
      hook.answer(response, call)
    })
  })
  for (const port of ports) {
    server.listen(port, '127.0.0.1')
    if (await once(server, 'listening').then(() => true, () => false)) break
  }
  hook.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/check`
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return hook
}

export function pass (response: ServerResponse): void {
  response.end()
}

/** Rejects the write, with a JSON object or text as the reason. */
export function refuse (reason: string | object, status = 403): Hook['answer'] {
  return (response) => {
    response.statusCode = status
    response.end(typeof reason === 'string' ? reason : JSON.stringify(reason))
  }
}

/** Never responds. */
export function hang (): void {}
