import assert from 'node:assert/strict'
import { test } from 'tap'
import { startNodeProcess } from '../support/node-process.ts'
import { buildNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { data, greedyCases, large, tenant, type GreedyRequest } from './greedy-cases.ts'

const requestsPerRoute = 24
const readersMax = 8

test('has a case for each route that a tenant can use', async (t) => {
  const app = await buildNode(t)
  await app.ready()
  const routes = app.access.routes.filter(({ method, role }) => method !== 'HEAD' && !['admin', 'metrics', 'audit'].includes(role))
  t.strictSame(Object.keys(greedyCases).sort(), routes.map(({ method, url }) => `${method} ${url}`).sort())
})

test('serves a tenant while another one floods each route of a node with a small heap', { timeout: 300_000 }, async (t) => {
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_STREAMS_MAX: String(readersMax), CHANGEWELL_BLOCKED_READERS_MAX: String(readersMax),
  }, { nodeArgs: ['--max-old-space-size=192'] })
  const closing = new AbortController()
  t.teardown(() => closing.abort())

  function start (token: string, method: string, request: GreedyRequest, accept = '*/*'): Promise<Response> {
    const { path, body, type = 'application/json' } = request
    const headers = { accept, ...(token !== '' && { authorization: `Bearer ${token}` }), ...(body !== undefined && { 'content-type': type }) }
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    const isOpenEnded = accept !== '*/*' || path.includes('block=')
    return fetch(url + path, { method, headers, body: text, redirect: 'manual', signal: isOpenEnded ? closing.signal : null })
  }

  async function call (token: string, method: string, path: string, body?: unknown): Promise<any> {
    const response = await start(token, method, { path, body })
    const text = await response.text()
    assert.ok(response.ok, `${method} ${path}: ${text.slice(0, 300)}`)
    return JSON.parse(text)
  }

  for (const name of ['modest', 'greedy']) {
    await call('', 'POST', '/tenants', { name })
    await call('', 'POST', `/tenants/${name}/collections`, { name: 'data' })
  }
  await call('', 'POST', `${tenant}/collections`, { name: 'checked' })
  await call('', 'PUT', `${data}/keys/first`, { data: 1 })
  for (let at = 0; at < 6; at++) await call('', 'PUT', `${data}/keys/large${at}`, { data: large })
  let admin = ''
  await waitFor(() => call('', 'POST', '/auth/enable', {}).then(({ secret }) => (admin = secret) !== '', () => false), 'access control')
  const tokenFor = async (name: string): Promise<string> => (
    (await call(admin, 'POST', '/tokens', { name, read: [name], write: [name] })).secret)
  const [greedy, modest] = [await tokenFor('greedy'), await tokenFor('modest')]

  const stream = (token: string, name: string): Promise<Response> => (
    start(token, 'GET', { path: `/changes?tenant=${name}&since=now` }, 'application/x-ndjson'))
  const streams = await Promise.all(Array.from({ length: readersMax }, () => stream(greedy, 'greedy')))
  t.ok(streams.every(({ ok }) => ok), 'one caller gets all streams')
  const child = (await call(greedy, 'POST', '/tokens', { name: 'child', read: ['greedy'] })).secret
  t.equal((await stream(child, 'greedy')).status, 429, 'a further token gives no larger share')
  t.equal((await stream(modest, 'modest')).status, 200)
  const poll = { path: '/changes?tenant=greedy&tag=never&since=now&block=300' }
  const polls = Array.from({ length: readersMax + 1 }, () => start(greedy, 'GET', poll))
  t.equal((await Promise.race(polls)).status, 429)

  async function work (): Promise<void> {
    const keys = '/tenants/modest/collections/data/keys'
    const lease = await call(modest, 'POST', '/leases', { ttlSeconds: 60 })
    const { revision } = await call(modest, 'PUT', `${keys}/lock`, { data: 1, lease: lease.id })
    const waiting = call(modest, 'GET', `/changes?tenant=modest&since=${revision}&block=60`)
    assert.equal((await call(modest, 'GET', keys)).keys[0].revision, revision)
    await call(modest, 'GET', '/tenants/modest/history?limit=1')
    await call(modest, 'DELETE', `/leases/${lease.id}`)
    assert.equal((await waiting).changes[0].type, 'delete')
  }

  for (const [route, { status = 200, request }] of Object.entries(greedyCases)) {
    const flood = Array.from({ length: requestsPerRoute }, async (_, at) => {
      const response = await start(greedy, route.split(' ')[0]!, request(at))
      await response.arrayBuffer()
      return response.status
    })
    const [statuses] = await Promise.all([Promise.all(flood), work()])
    t.ok(statuses.includes(status) && !statuses.includes(500), `${route}: ${[...new Set(statuses)].join(', ')}`)
  }
})
