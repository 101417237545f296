/*
 * Sends random writes to all routes. A copy of the company has no protection and gets each write too, so it shows what
 * the write would have changed.
 */
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { startNode, type ApiResponse } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'

const node = await startNode(t, { consulTenant: 'consul' })
const { database } = node.app
await waitFor(() => database.clusterVersion >= 5, 'cluster version 5')
const lease = (await node.post('/leases', { ttlSeconds: 3600 })).body.id

const tenants = ['', '/dev', '/prod', '/prod/canary', '/prod/web', '/prod/web/canary', '/prod/db']
const collections = ['env', 'switches']
const keys = ['A', 'B']
const stages = [{ ring: '5%', seconds: 3600 }]
const guardCodes = ['STAGES_REQUIRED', 'TENANT_FROZEN']

interface Draw {
  tenant: string
  collection: string
  key: string
  data: number
  more: object
  /** An earlier revision of the company. */
  revision: number
  other: string
  flag: boolean
}

type Response = Pick<ApiResponse, 'status' | 'body'>
type Request = (draw: Draw, headers: Record<string, string>) => Promise<Response>

const tenantPath = (name: string) => `/tenants/${encodeURIComponent(name)}`
const collectionPath = ({ tenant, collection }: Draw) => `${tenantPath(tenant)}/collections/${collection}`
const keyPath = (draw: Draw) => `${collectionPath(draw)}/keys/${draw.key}`
const changeOf = ({ tenant, collection, key, data, more, flag }: Draw) => (
  flag ? { tenant, collection, key, data, ...more } : { type: 'delete', tenant, collection, key })

async function overSocket (method: string, path: string, body: string, headers: object): Promise<Response> {
  const response = await fetch(node.url + path, { method, body, headers: { 'content-type': 'application/json', ...headers } })
  const text = await response.text()
  return { status: response.status, body: /^[{[]/.test(text) ? JSON.parse(text.split('\n')[0]!) : text }
}

async function withReceipt (ack: string, draw: Draw, headers: Record<string, string>): Promise<Response> {
  const response = await node.put(`${keyPath(draw)}?ack=${ack}`, { data: draw.data }, headers)
  if (response.status !== 202) return response
  let state = 'pending'
  await waitFor(async () => (state = (await node.get(`/receipts/${response.body.receipt}`)).body.state) !== 'pending', 'the outcome')
  return { status: state === 'applied' ? 200 : 409, body: {} }
}

/** A node serves one tenant to anonymous clients of Consul. */
function consulPath ({ tenant, collection, key }: Draw): string {
  Object.assign(node.app.config, { consulTenant: tenant })
  return `/v1/kv/${collection}/${key}`
}

const key = '/tenants/:tenant/collections/:collection/keys/:key'

const requests: Record<string, Request[]> = {
  [`PUT ${key}`]: [
    (draw, headers) => node.put(keyPath(draw), { data: draw.data, ...draw.more }, headers),
    // Repeated requests on a socket take the fast path.
    (draw, headers) => overSocket('PUT', keyPath(draw), `{"data":${draw.data}}`, headers),
    (draw, headers) => withReceipt('queue', draw, headers),
    (draw, headers) => withReceipt('leader', draw, headers),
  ],
  [`PUT ${key}/text`]: [(draw, headers) => node.put(`${keyPath(draw)}/text`, `${draw.data}`, { ...headers, 'content-type': 'text/plain' })],
  [`PATCH ${key}`]: [(draw, headers) => (
    node.request('PATCH', `${keyPath(draw)}?inherit=true`, { a: draw.data }, { ...headers, 'content-type': 'application/merge-patch+json' }))],
  [`DELETE ${key}`]: [(draw, headers) => node.delete(keyPath(draw), headers)],
  'POST /changes': [
    (draw, headers) => node.post('/changes', { changes: [changeOf(draw), changeOf({ ...draw, tenant: draw.other, flag: true })] }, headers),
    async (draw, headers) => {
      const { body } = await overSocket('POST', '/changes', `${JSON.stringify(changeOf(draw))}\n`, { ...headers, 'content-type': 'application/x-ndjson' })
      const result = body.problem ?? body.error ?? body
      return { status: result.status ?? 200, body: result }
    },
  ],
  'POST /transactions': [(draw, headers) => {
    const { tenant, collection, key } = draw
    return node.post('/transactions', { compare: [{ tenant, collection, key, revision: 1 }], else: [changeOf(draw)] }, headers)
  }],
  'POST /imports': [(draw, headers) => node.post('/imports', {
    changes: [changeOf({ ...draw, tenant: draw.other, flag: true }), changeOf(draw)],
  }, headers)],
  'POST /promotions': [({ tenant, other, flag }, headers) => node.post('/promotions', { from: other, to: tenant, delete: flag }, headers)],
  'POST /tenants/:tenant/revert': [({ tenant, revision }, headers) => node.post(`${tenantPath(tenant)}/revert`, { revision }, headers)],
  'PUT /tenants/:tenant/collections/:collection/sharing': [(draw, headers) => node.put(`${collectionPath(draw)}/sharing`, undefined, headers)],
  'DELETE /tenants/:tenant/collections/:collection/sharing': [(draw, headers) => node.delete(`${collectionPath(draw)}/sharing`, headers)],
  'DELETE /tenants/:tenant/collections/:collection': [(draw, headers) => node.delete(`${collectionPath(draw)}?recursive=true`, headers)],
  'POST /tenants/:tenant/collections': [({ tenant, collection }, headers) => node.post(`${tenantPath(tenant)}/collections`, { name: collection }, headers)],
  'PUT /tenants/:tenant': [({ tenant }, headers) => node.put(tenantPath(tenant), { name: `${tenant}-old` }, headers)],
  'DELETE /tenants/:tenant': [({ tenant }, headers) => node.delete(`${tenantPath(tenant)}?recursive=true`, headers)],
  'PUT /v1/kv/*': [(draw, headers) => node.put(consulPath(draw), `${draw.data}`, headers)],
  'DELETE /v1/kv/*': [(draw, headers) => node.delete(consulPath(draw), headers)],
}

/** These routes change no value of an existing tenant. test/protection/rules.test.ts covers undo and proposals. */
const otherRoutes = [
  /^\S+ \/(auth|cluster|tokens|rules|issuers|leases|health|verdicts|queue|proposals|rollouts)\b/,
  /\/(undo|check|reach|consumers|freeze|protection)$|\/(schemas|recipients|marks)\//,
  /^POST \/tenants$|^\S+ \/v1\/(?!kv\/)/,
]

t.test('knows every route that can write', async (t) => {
  const routes = node.app.access.routes.filter(({ method }) => !/^(GET|HEAD|OPTIONS)/.test(method))
    .flatMap(({ method, url }) => method.split(',').map((each) => `${each} ${url}`))
  t.strictSame(routes.filter((route) => !otherRoutes.some((other) => other.test(route))).sort(),
    Object.keys(requests).sort())
})

/** Returns the revision after the company was created. */
async function createCompany (top: string, random: Random): Promise<number> {
  const changes = tenants.flatMap((path): object[] => {
    const tenant = top + path
    return [{ type: 'tenant-create', tenant, ...path.endsWith('canary') && { ring: true } }, ...collections.flatMap((collection) => {
      if (path !== '' && random.chance(0.3)) return []
      const puts = keys.filter(() => random.chance(0.5)).map((key) => (
        { tenant, collection, key, data: random.below(3), ...random.chance(0.15) && { ttlSeconds: 3600 } }))
      const sharing = random.chance(0.7) ? [{ type: 'collection-update', tenant, collection, shared: true }] : []
      return [{ type: 'collection-create', tenant, collection }, ...puts, ...sharing]
    })]
  })
  const { status, body, text } = await node.post('/imports', { changes })
  assert.equal(status, 200, text)
  return body.revision
}

/**
 * Returns the effective and the own values of the readers below a tenant, now and after the end of all temporary
 * values. Computes them from the own values, independently of the node.
 */
async function valuesBelow (top: string, guarded: string, collection: string): Promise<string> {
  const lines = []
  for (const path of tenants.filter((each) => `${each}/`.startsWith(`${guarded}/`))) {
    const reader = database.catalog.tenantByName(top + path)
    if (reader === null) continue
    const sources = []
    let getsAll = true
    for (const tenant of reader.path.map((id) => database.catalog.tenantById(id)!).reverse()) {
      const row = tenant.collections.get(collection)
      if (row !== undefined && (getsAll || row.shared)) sources.push((await node.get(`/tenants/${tenant.id}/collections/${collection}/keys`)).body.keys)
      getsAll &&= tenant.ring === true
    }
    const ownValues = reader.collections.has(collection) ? sources[0] : []
    lines.push(`${path} own ${JSON.stringify(ownValues.map(({ key, data }: any) => [key, data]))}`)
    for (const name of keys) {
      const values = sources.flatMap((own) => own.filter(({ key }: any) => key === name))
      const ends = values.map((value) => (
        value.ttlSeconds ?? value.lease ? value.previousJson : JSON.stringify(value.data)))
      lines.push(`${path} ${name} ${JSON.stringify(values[0]?.data)} ${ends.find((end) => end !== undefined)}`)
    }
  }
  return lines.join('\n')
}

function drawFor (random: Random): (top: string, revision: number) => Draw {
  const [path, otherPath, collection, key] = [random.pick(tenants), random.pick(tenants), random.weighted([[4, 'env'], [1, 'switches']]), random.pick(keys)]
  const ttlSeconds = 3600
  const more = random.chance(0.6) ? {} : random.pick([{ ttlSeconds }, { ttlSeconds, keepPrevious: true }, { lease }])
  const [data, flag] = [random.below(3), random.chance(0.7)]
  return (top, revision) => (
    { tenant: top + path, other: top + otherPath, collection, key, data, more, revision, flag })
}

const all = Object.entries(requests).flatMap(([route, list]) => list.map((request, at) => ({ name: `${route} ${at}`, request })))

/** A new collection has no values. */
const harmless = 'POST /tenants/:tenant/collections 0'

t.test('refuses each write that changes a guarded value, and no write that stays elsewhere', async (t) => {
  const refused = new Set<string>()
  let [count, passed] = [0, 0]
  for (const seed of seeds(1)) {
    const random = new Random(seed)
    for (const [at, { name, request }] of Array.from({ length: 100 }, () => all).flat().entries()) {
      // The later rounds are for the routes that chance has not yet led to a guarded value.
      if (at >= 8 * all.length && (refused.has(name) || name === harmless)) continue
      const [top, copy] = [`c${++count}`, `copy${count}`]
      const [layout, guarded, isFreeze] = [random.below(2 ** 31), random.pick(['/prod', '/prod', '/prod/web']), random.chance(0.4)]
      const [first, draw] = [drawFor(random), drawFor(random)]
      const revisions = []
      for (const company of [top, copy]) {
        revisions.push(await createCompany(company, new Random(layout)))
        // A revert needs something to take back.
        await node.post('/imports', { changes: [changeOf({ ...first(company, 0), collection: 'env', more: {}, flag: true })] })
      }
      await node.put(`${tenantPath(top + guarded)}/protection`, { stages: isFreeze ? [] : stages, exempt: ['switches'] })
      if (isFreeze) await node.put(`${tenantPath(top + guarded)}/freeze`, { reason: 'test' })
      const where = `seed ${seed}, ${name}, ${guarded}, ${JSON.stringify(draw(top, 0))}`
      const before = await valuesBelow(top, guarded, 'env')
      const response = await request(draw(top, revisions[0]!), {})
      const free = await request(draw(copy, revisions[1]!), {})
      assert.equal(await valuesBelow(top, guarded, 'env'), before, where)
      const isRefused = guardCodes.includes(response.body.code) || /is protected|was frozen/.test(String(response.body))
      const wanted = await valuesBelow(copy, guarded, 'env')
      if (wanted !== before) assert.ok(isRefused, `${where}: ${JSON.stringify(response.body)}`)
      if (isRefused) {
        refused.add(name)
        const { tenant, other, collection } = draw(top, 0)
        assert.ok([tenant, other].some((each) => !each.endsWith('/dev')), where)
        if (name.includes('/keys/') || name.includes('/v1/')) assert.equal(collection, 'env', where)
        const urgent = await request(draw(top, revisions[0]!), { 'changewell-emergency': 'test' })
        assert.equal(urgent.status, free.status, `${where}: ${JSON.stringify(urgent.body)}`)
        assert.equal(await valuesBelow(top, guarded, 'env'), wanted, where)
      } else {
        passed++
        assert.equal(response.status, free.status, where)
      }
      await node.delete(`${tenantPath(top + guarded)}/freeze`)
      await node.delete(`${tenantPath(top + guarded)}/protection`)
    }
  }
  t.strictSame(all.filter(({ name }) => !refused.has(name)).map(({ name }) => name), [harmless])
  t.ok(passed > count / 4, `${passed} of ${count} writes have passed`)
})

t.test('lets no write through after the command that switches a guard on', async (t) => {
  for (const seed of seeds(6)) {
    const random = new Random(seed)
    const top = `race${seed}`
    const revision = await createCompany(top, random)
    const isFreeze = seed % 2 === 0
    const writers = random.shuffled(all.filter(({ name }) => !/^(PUT|DELETE) \/tenants\/:tenant \d/.test(name)))
    const running = writers.map(async ({ request }, at) => {
      for (let turn = 0; turn < at; turn++) await nextTurn()
      for (let round = 0; round < 6; round++) await request({ ...drawFor(random)(top, revision), collection: 'env' }, {})
    })
    await running[0]
    const path = tenantPath(`${top}/prod`)
    running.push(...writers.map(async ({ request }) => { await request({ ...drawFor(random)(top, revision), collection: 'env' }, {}) }))
    const { status } = await (isFreeze ? node.put(`${path}/freeze`, { reason: 'test' }) : node.put(`${path}/protection`, { stages }))
    assert.equal(status, 200)
    const { records } = (await node.get('/audit?limit=1')).body
    const valuesAt = async (query: string) => JSON.stringify(await Promise.all(tenants.slice(2).map(async (each) => {
      const { body } = await node.get(`${tenantPath(top + each)}/collections/env/keys?inherit=true${query}`)
      return body.keys?.map(({ key, data }: any) => [key, data]) ?? []
    })))
    assert.equal(records[0].target, `${top}/prod`)
    const atSwitch = await valuesAt(`&revision=${records[0].revision}`)
    await Promise.all(running)
    t.equal(await valuesAt(''), atSwitch, `seed ${seed}`)
  }
})
