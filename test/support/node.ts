import assert from 'node:assert/strict'
import type { AddressInfo } from 'node:net'
import type { FastifyBaseLogger, FastifyInstance, InjectOptions, LightMyRequestResponse } from 'fastify'
import pino from 'pino'
import type { Test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { type Config } from '../../app/config.ts'
import { buildServer } from '../../app/server.ts'
import { featuresOption } from './features.ts'
import { checkStandardHeaders, revisionOf, type ReceivedResponse } from './responses.ts'
import { tempDir } from './temp-dir.ts'

export type RequestHeaders = Record<string, string>

export interface ApiResponse extends ReceivedResponse {
  headers: LightMyRequestResponse['headers']
}

const defaults = loadConfig({})

type Method = NonNullable<InjectOptions['method']>

/** A node in this process. Each request checks the standard headers of the response. */
export class TestNode {
  readonly app: FastifyInstance

  constructor (app: FastifyInstance) {
    this.app = app
  }

  get port (): number {
    return (this.app.server.address() as AddressInfo).port
  }

  get url (): string {
    return `${this.app.config.tlsCert === '' ? 'http' : 'https'}://127.0.0.1:${this.port}`
  }

  /** Sends strings and buffers as they are, everything else as JSON. */
  async request (method: Method, url: string, body?: unknown, headers: RequestHeaders = {}): Promise<ApiResponse> {
    const { clusterId } = this.app.database
    const raw = body === undefined || typeof body === 'string' || Buffer.isBuffer(body)
    const received = await this.app.inject({
      method,
      url,
      headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
      ...(body === undefined ? {} : { payload: raw ? body : JSON.stringify(body) }),
    })
    const isJson = /[/+]json(;|$)/.test(String(received.headers['content-type'])) && received.payload !== ''
    const { statusCode: status, payload: text } = received
    const response = { status, headers: received.headers, text, body: isJson ? received.json() : text }
    checkStandardHeaders(response, method)
    if (status >= 400 && clusterId !== null) assert.equal(response.headers['changewell-cluster-id'], clusterId)
    return response
  }

  get (url: string, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.request('GET', url, undefined, headers)
  }

  head (url: string, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.request('HEAD', url, undefined, headers)
  }

  post (url: string, body: unknown, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.request('POST', url, body, headers)
  }

  put (url: string, body: unknown, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.request('PUT', url, body, headers)
  }

  delete (url: string, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.request('DELETE', url, undefined, headers)
  }

  /** The current revision of the database. */
  async revision (): Promise<number> {
    return revisionOf(await this.get('/livez'))
  }

  /** The newest changes of the feed. */
  async newest (count: number): Promise<any[]> {
    const { body } = await this.get(`/changes?since=${await this.revision() - count}`)
    return body.changes
  }
}

/**
 * Builds a node that does not listen yet, so that a test can add routes. The node closes when the test ends. The node
 * uses a new data directory unless `dataDir` is set.
 *
 * The log segments are small, because the node fills each new segment with zeros, which is slow for large segments.
 */
export async function buildNode (
  t: Test, overrides: Partial<Config> = {}, logger?: FastifyBaseLogger, plugins: readonly unknown[] = []
): Promise<FastifyInstance> {
  const dataDir = overrides.dataDir ?? tempDir(t)
  const config: Config = { ...defaults, logLevel: 'silent', logSegmentBytes: 256 * 1024, ...overrides, dataDir }
  const app = await buildServer(config, logger ?? pino({ level: config.logLevel }), { plugins, ...featuresOption() })
  // `inject` does not stop the timeout of a response. The process would run until then.
  app.addHook('onResponse', async (_request, { raw }) => clearTimeout((raw as { timeoutHandle?: NodeJS.Timeout }).timeoutHandle))
  t.teardown(() => app.close())
  return app
}

/** Starts a node in this process, on a free port of the loopback interface. */
export async function startNode (
  t: Test, overrides: Partial<Config> = {}, logger?: FastifyBaseLogger
): Promise<TestNode> {
  const app = await buildNode(t, overrides, logger)
  await app.listen({ host: '127.0.0.1', port: 0 })
  return new TestNode(app)
}

/** Starts a node with the tenant `acme` (revision and id 1) and its collection `settings` (revision and id 2). */
export async function startNodeWithCollection (t: Test, overrides: Partial<Config> = {}): Promise<TestNode> {
  const node = await startNode(t, overrides)
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  return node
}

/** Path of the keys in the collection that `startNodeWithCollection` creates. */
export const keysPath = '/tenants/acme/collections/settings/keys'
