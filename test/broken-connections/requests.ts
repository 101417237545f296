import { keysPath } from '../support/node.ts'

export interface SampleRequest {
  method: string
  path: string
  headers?: Record<string, string>
  body?: string
}

const get = (path: string, headers = {}): SampleRequest => ({ method: 'GET', path, headers })
const send = (method: string, path: string, body: unknown, headers = {}): SampleRequest => ({
  method,
  path,
  headers: { 'content-type': 'application/json', ...headers },
  body: typeof body === 'string' ? body : JSON.stringify(body),
})

const change = { type: 'put', tenant: 'acme', collection: 'settings', key: 'checked', data: 'a' }
const ndjson = 'application/x-ndjson'

/** One request for each way in which a node reads a body, waits, or sends a response. */
export const requests: SampleRequest[] = [
  get(`${keysPath}/large`),
  get(keysPath),
  get(`${keysPath}/large/history`),
  get('/changes?since=0', { accept: ndjson }),
  get('/changes?since=1000000', { accept: ndjson }),
  get('/tenants/acme/changes?since=0', { accept: 'text/event-stream' }),
  get('/tenants/acme/changes?since=0', { accept: ndjson, prefer: 'until-end' }),
  get('/v1/kv/settings/large?index=1000000'),
  get('/snapshot'),
  get('/backup'),
  { method: 'HEAD', path: '/snapshot' },
  get('/cluster/health'),
  get('/missing'),
  get('/%zz'),
  send('PUT', `${keysPath}/key`, { data: 1 }),
  send('PUT', `${keysPath}/key`, { data: 1 }, { expect: '100-continue' }),
  send('PUT', `${keysPath}/key?ack=queue`, { data: 1 }),
  send('PUT', `${keysPath}/key`, `${' '.repeat(300_000)}{"data":1}`),
  send('PUT', `${keysPath}/checked`, { data: 'aa' }),
  send('PUT', '/tenants/acme/collections/settings/schemas/other?dryRun=true', { schema: { type: 'string' } }),
  send('POST', `${keysPath}/checked/check`, { data: 'aaa' }),
  send('PUT', `${keysPath}/note/text`, 'some text', { 'content-type': 'text/plain' }),
  send('PATCH', `${keysPath}/key`, { a: 1 }, { 'content-type': 'application/merge-patch+json' }),
  send('DELETE', `${keysPath}/missing`, 'unused', { 'content-type': 'text/plain' }),
  send('PUT', '/v1/kv/settings/note', 'some text'),
  send('POST', '/changes', `${JSON.stringify(change)}\n`.repeat(3), { 'content-type': ndjson }),
  send('POST', '/tenants/acme/revert', { revision: 4, dryRun: true }),
  send('POST', '/tenants/acme/consumers', { name: 'web', revision: 1 }, { 'changewell-consumer': 'a'.repeat(32) }),
  send('POST', '/tokens', { name: 'job', read: ['acme'] }),
]

/** With these headers, a request waits in the node while its client leaves. */
export const delays: Record<string, Record<string, string>> = {
  'during its authentication': { 'slow-authentication': 'true' },
  'while it waits for a revision': { 'changewell-min-revision': '1000000' },
}

/** Returns the request as HTTP/1.1. */
export function textOf ({ method, path, headers, body }: SampleRequest, moreHeaders: object = {}): string {
  const all = { host: 'localhost', ...moreHeaders, ...headers, ...body !== undefined && { 'content-length': body.length } }
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`)
  return `${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n${body ?? ''}`
}
