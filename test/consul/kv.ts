import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { startNode, type RequestHeaders, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

export interface KvResponse {
  status: number
  headers: Headers
  bytes: Buffer
  /** The parsed JSON, or the text for other media types. */
  body: any
  /** NaN without the header. */
  index: number
}

/** Sends requests to the key-value API of a node or of Consul. Paths are relative to /v1/kv/. */
export class Kv {
  readonly #url: string
  readonly #headers: RequestHeaders

  constructor (url: string, headers: RequestHeaders = {}) {
    this.#url = url
    this.#headers = headers
  }

  async send (method: string, path: string, payload?: string | Buffer): Promise<KvResponse> {
    const response = await fetch(`${this.#url}/v1/kv/${path}`, {
      method, headers: this.#headers, body: payload === undefined ? null : new Uint8Array(Buffer.from(payload)),
    })
    const { status, headers } = response
    const bytes = Buffer.from(await response.arrayBuffer())
    const body = /json/.test(headers.get('content-type') ?? '') && bytes.length > 0 ? JSON.parse(bytes.toString()) : bytes.toString()
    return { status, headers, bytes, body, index: Number(headers.get('x-consul-index') ?? NaN) }
  }

  get (path: string): Promise<KvResponse> {
    return this.send('GET', path)
  }

  /** @throws AssertionError unless the status is 200 */
  async put (path: string, payload: string | Buffer = ''): Promise<boolean> {
    return resultOf(await this.send('PUT', path, payload))
  }

  /** @throws AssertionError unless the status is 200 */
  async delete (path: string): Promise<boolean> {
    return resultOf(await this.send('DELETE', path))
  }

  /** Returns the values below a prefix as text, by key. */
  async values (prefix: string): Promise<Record<string, string>> {
    return valuesOf(await this.get(`${prefix}?recurse`))
  }
}

export function valuesOf ({ status, body }: KvResponse): Record<string, string> {
  if (status === 404) return {}
  assert.equal(status, 200, body.detail)
  return Object.fromEntries(body.map(({ Key, Value }: any) => [Key, Buffer.from(Value ?? '', 'base64').toString()]))
}

function resultOf ({ status, body }: KvResponse): boolean {
  assert.equal(status, 200, body.detail)
  return body
}

export const parentPath = '/tenants/acme/collections'
export const ownPath = '/tenants/acme%2Fproduction/collections'

/** Starts a node that serves the tenant `acme/production` at /v1/kv. */
export async function startConsulNode (
  t: Test, overrides: Partial<Config> = {}, headers: RequestHeaders = {}
): Promise<TestNode> {
  const node = await startNode(t, { consulTenant: 'acme/production', ...overrides })
  for (const name of ['acme', 'acme/production']) await node.post('/tenants', { name }, headers)
  return node
}

/** Creates a shared collection of `acme` with these values. */
export async function share (
  node: TestNode, name: string, values: Record<string, unknown>, headers?: RequestHeaders
): Promise<void> {
  await node.post(parentPath, { name }, headers)
  for (const [key, data] of Object.entries(values)) await node.put(`${parentPath}/${name}/keys/${encodeURIComponent(key)}`, { data }, headers)
  assert.equal((await node.put(`${parentPath}/${name}/sharing`, undefined, headers)).status, 200)
}

export function waitForWaiters (node: TestNode, count = 1): Promise<void> {
  return waitFor(() => node.app.feed.waiters.size === count, `${count} requests to wait`)
}

/** Removes all changes from the history. */
export async function trimHistory ({ app: { raft, database } }: TestNode): Promise<void> {
  await raft.propose({ kind: 'trim', firstRevision: database.revision + 1 })
  assert.equal(database.firstRevision, database.revision + 1)
}
