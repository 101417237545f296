import { Agent, get } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import t from 'tap'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const node = await startNode(t)
await waitFor(() => node.app.database.clusterVersion >= 2, 'cluster version 2')

const configOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections/config`
let families = 0

/** Creates a tenant that shares the keys `a` and `b`, with a child and a grandchild that have no collections. */
async function family (): Promise<{ top: string, middle: string, leaf: string, revision: number }> {
  const top = `top${++families}`
  const [middle, leaf] = [`${top}/eu`, `${top}/eu/ü`]
  for (const name of [top, middle, leaf]) await node.post('/tenants', { name })
  await node.post(`/tenants/${top}/collections`, { name: 'config' })
  const { revision } = (await node.put(`${configOf(top)}/keys/a`, { data: { x: 1 } })).body
  await node.put(`${configOf(top)}/keys/b`, { data: 'text' })
  await node.put(`${configOf(top)}/sharing`, undefined)
  return { top, middle, leaf, revision }
}

t.test('reads inherited keys, texts and collections only with inherit=true', async (t) => {
  const { top, leaf, revision } = await family()
  const key = await node.get(`${configOf(leaf)}/keys/a?inherit=true`)
  t.strictSame(key.body, { key: 'a', from: top, revision, timestamp: key.body.timestamp, data: { x: 1 } })
  const text = await node.get(`${configOf(leaf)}/keys/b/text?inherit=true`)
  t.strictSame([text.text, text.headers['changewell-from']], ['text', top])
  const one = await node.get(`${configOf(leaf)}?inherit=true`)
  t.strictSame(one.body, { id: String(revision - 1), name: 'config', tenant: leaf, revision: revision - 1, from: top })
  const all = await node.get(`/tenants/${encodeURIComponent(leaf)}/collections?inherit=true`)
  t.strictSame(all.body.collections, [one.body])
  for (const { headers } of [key, text, one, all]) t.equal(headers['changewell-inherit'], 'true')
  t.equal((await node.get(configOf(top))).body.shared, true)
  for (const path of ['', '/keys', '/keys/a', '/keys/a?inherit=false']) {
    t.equal((await node.get(configOf(leaf) + path)).body.code, 'COLLECTION_NOT_FOUND', path)
  }
  await node.delete(`${configOf(top)}/sharing`)
  matches(t, (await node.get(`${configOf(leaf)}/keys/a?inherit=true`)).body, { code: 'COLLECTION_NOT_FOUND', tenant: leaf })
  t.equal((await node.get('/snapshot?inherit=true')).body.field, 'inherit')
})

t.test('lists keys in the order of their bytes, and names the overridden tenant', async (t) => {
  const { top, leaf } = await family()
  await node.put(`${configOf(top)}/keys/😀`, { data: 1 })
  for (const key of ['b', '～']) await node.put(`${configOf(leaf)}/keys/${key}`, { data: 2 })
  const { keys } = (await node.get(`${configOf(leaf)}/keys?inherit=true`)).body
  t.strictSame(keys.map(({ key, from, overrides }: Record<string, string>) => [key, from, overrides]), [
    ['a', top, undefined], ['b', leaf, top], ['～', leaf, undefined], ['😀', top, undefined],
  ])
})

t.test('the first override creates the collection in the same write', async (t) => {
  const { leaf } = await family()
  const place = { tenant: leaf, collection: 'config' }
  t.equal((await node.delete(`${configOf(leaf)}/keys/a`)).body.code, 'KEY_NOT_FOUND')
  t.equal((await node.post('/changes', { ...place, collection: 'other', key: 'a' })).body.code, 'COLLECTION_NOT_FOUND')
  const previous = await node.revision()
  const { body } = await node.post('/imports', { changes: ['a', 'c'].map((key) => ({ type: 'put', ...place, key, data: 2 })) })
  t.strictSame(body, { previous, revision: previous + 3 })
  t.strictSame((await node.newest(3)).map(({ type, writeEnd }) => [type, writeEnd]), [
    ['collection-create', previous + 3], ['put', previous + 3], ['put', undefined],
  ])
})

t.test('concurrent first overrides all succeed, also after an explicit creation', async (t) => {
  const { middle, leaf } = await family()
  const puts = await Promise.all(['a', 'b', 'c'].map((key) => node.put(`${configOf(leaf)}/keys/${key}`, { data: 2 })))
  t.strictSame(puts.map(({ status }) => status), [201, 201, 201])
  const place = { tenant: middle, collection: 'config' }
  const changes = [{ type: 'collection-create', ...place }, { type: 'put', ...place, key: 'a', data: 1 }]
  t.equal((await node.post('/imports', { changes })).status, 200)
})

t.test('If-Match compares with the effective value, and * with the own value', async (t) => {
  const { top, leaf } = await family()
  const url = `${configOf(leaf)}/keys/a`
  const tagOf = async (): Promise<string> => (await node.get(`${url}?inherit=true`)).headers.etag!
  const stale = await tagOf()
  const { revision } = (await node.put(`${configOf(top)}/keys/a`, { data: 2 })).body
  matches(t, (await node.put(url, { data: 3 }, { 'if-match': stale })).body, { code: 'PRECONDITION_FAILED', tenant: leaf, revision })
  t.equal((await node.put(url, { data: 3 }, { 'if-match': '*' })).status, 412)
  const inherited = await tagOf()
  t.equal((await node.put(url, { data: 3 }, { 'if-match': inherited })).status, 201)
  t.equal((await node.put(url, { data: 4 }, { 'if-match': inherited })).status, 412)
  t.equal((await node.delete(url, { 'if-match': await tagOf() })).status, 200)
  await node.delete(`${configOf(top)}/sharing`)
  matches(t, (await node.put(url, { data: 5 }, { 'if-match': inherited })).body, { code: 'PRECONDITION_FAILED', revision: 0 })
  await node.put(`${configOf(top)}/sharing`, undefined)
  t.equal((await node.put(url, { data: 5 }, { 'if-none-match': '*' })).status, 201)
})

t.test('returns 304 only if the value and its origin are the same', async (t) => {
  const { top, leaf } = await family()
  const id = (await node.get(`/tenants/${encodeURIComponent(leaf)}`)).body.id
  const url = `${configOf(id)}/keys/a`
  let known = ''
  async function status (): Promise<number> {
    const response = await node.get(`${url}?inherit=true`, { 'if-none-match': known })
    known = response.headers.etag!
    return response.status
  }
  t.strictSame([await status(), await status()], [200, 304])
  for (const change of [
    () => node.put(url, { data: 2 }),
    () => node.delete(`${configOf(top)}/sharing`),
    () => node.put(`${configOf(top)}/sharing`, undefined),
    () => node.delete(url),
    () => node.put(`/tenants/${top}`, { name: `${top}-renamed` }),
  ]) {
    t.ok((await change()).status < 300)
    t.strictSame([await status(), await status()], [200, 304], String(change))
  }
})

t.test('a patch with inherit=true stores the result as an override, once', async (t) => {
  const { top, leaf } = await family()
  const url = `${configOf(leaf)}/keys/a`
  const type = { 'content-type': 'application/merge-patch+json' }
  t.equal((await node.request('PATCH', url, { y: 2 }, type)).status, 404)
  const patches = await Promise.all([{ y: 2 }, { z: 3 }, { y: 2 }].map((patch) => (
    node.request('PATCH', `${url}?inherit=true`, patch, { ...type, 'idempotency-key': Object.keys(patch)[0]! }))))
  t.strictSame(patches[2]!.body, patches[0]!.body)
  t.strictSame((await node.get(url)).body.data, { x: 1, y: 2, z: 3 })
  t.strictSame((await node.get(`${configOf(top)}/keys/a`)).body.data, { x: 1 })
})

t.test('the fast path keeps requests with and without inherit=true apart', async (t) => {
  const { top, leaf } = await family()
  await node.put(`${configOf(leaf)}/keys/b`, { data: 2 })
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  let parsed = 0
  node.app.server.on('request', () => { parsed++ })
  async function assertSame (path: string): Promise<void> {
    const url = `${configOf(leaf)}/keys/${path}`
    const { status, headers, text } = await node.get(url)
    const found = await new Promise((resolve) => get(node.url + url, { agent }, async (response) => resolve([
      response.statusCode, response.headers.etag, response.headers['changewell-inherit'], (await textOf(response)).replace(/,"instance":"[^"]*"/, ''),
    ])))
    t.strictSame(found, [status, headers.etag, headers['changewell-inherit'], text.replace(/,"instance":"[^"]*"/, '')], path)
  }
  for (const path of ['b', 'a?inherit=true', 'b?inherit=true', 'b', 'a?inherit=true']) await assertSame(path)
  t.equal(parsed, 2, 'only the first request of each kind needs Fastify')
  for (const path of ['a?inherit=true&revision=1', 'a?inherit=true', 'a?inherit=false', 'a']) await assertSame(path)
  await node.delete(`${configOf(top)}/sharing`)
  for (const path of ['b?inherit=true', 'a?inherit=true']) await assertSame(path)
})
