import { test, type Test } from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { bearer, files } from './files.ts'
import { matches } from '../support/matches.ts'
import { startNode, TestNode, type ApiResponse, type RequestHeaders } from '../support/node.ts'
import type { Config } from '../../app/config.ts'
import { waitFor } from '../support/wait-for.ts'

const policy = {
  anonymous: { read: ['public'] },
  identities: {
    all: { read: ['*'], write: ['*'], admin: true },
    shop: { read: ['acme', 'initech/eu'] },
    deep: { read: ['acme/deployments'] },
    later: { read: ['globex'] },
    writer: { write: ['acme'] },
  },
}

const all = bearer('all')

/** Names of the visible tenants for each reader. Tests that use these patterns must not rename tenants. */
const visibleTenants: Record<string, RegExp> = {
  all: /^/,
  shop: /^(acme|initech\/eu|public)(\/|$)/,
  deep: /^(acme\/deployments|public)(\/|$)/,
  later: /^(globex|public)(\/|$)/,
  writer: /^public(\/|$)/,
  anonymous: /^public(\/|$)/,
}

interface Change { revision: number, tenant?: string, data?: unknown }

const names = ['acme', 'acme/deployments', 'acme/deployments/eu', 'acmes', 'initech', 'initech/eu', 'initech/eu/west', 'public']

async function setUp (t: Test, overrides: Partial<Config> = {}): Promise<{ client: TestNode, url: string }> {
  const { config } = files(t, { tokens: Object.keys(policy.identities), policy })
  const client = await startNode(t, { ...config, ...overrides })
  const { url } = client
  for (const name of names) await client.post('/tenants', { name }, all)
  for (const tenant of names) {
    const path = `/tenants/${encodeURIComponent(tenant)}/collections`
    await client.post(path, { name: 'settings' }, all)
    await client.put(`${path}/settings/keys/k`, { data: `secret of ${tenant}`, tags: ['red'] }, all)
  }
  await client.post('/changes', { data: 'without tenant', tags: ['red'] }, all)
  return { client, url }
}

function as (identity: string): { authorization?: string } {
  return identity === 'anonymous' ? {} : bearer(identity)
}

function visibleTo (identity: string, changes: Change[]): Change[] {
  return changes.filter(({ tenant }) => identity === 'all' || (tenant !== undefined && visibleTenants[identity]!.test(tenant)))
}

/** Reads the whole feed in pages of `limit` changes. */
async function pagesOf (client: TestNode, query: string, headers: object, limit: number): Promise<Change[]> {
  const changes: Change[] = []
  let since = 0
  for (;;) {
    const { body } = await client.get(`/changes?since=${since}&limit=${limit}${query}`, headers as Record<string, string>)
    changes.push(...body.changes)
    if (body.atEnd === true) return changes
    since = body.lastRevision
  }
}

for (const [from, tail] of [['memory', {}], ['the disk', { feedTailBytesMax: 1 }]] as const) {
  test(`shows exactly the visible changes in pages and streams (read from ${from})`, async (t) => {
    const { client, url } = await setUp(t, tail)
    for (const identity of Object.keys(visibleTenants)) {
      const everything = await pagesOf(client, '', all, 100)
      t.ok(everything.length > names.length * 3)
      const wanted = visibleTo(identity, everything)
      for (const limit of [1, 3, 100]) t.strictSame(await pagesOf(client, '', as(identity), limit), wanted, `${identity}, ${limit} changes per page`)
      const red = (change: Change): boolean => String(change.data).startsWith('secret') || change.data === 'without tenant'
      t.strictSame(await pagesOf(client, '&tag=red', as(identity), 100), wanted.filter(red), `${identity}, by tag`)
      for (const framing of ['sse', 'ndjson'] as const) {
        const reader = await StreamReader.open(t, `${url}/changes`, { framing, ...as(identity) })
        await waitFor(() => reader.changes.length >= wanted.length, `the existing changes for ${identity}`)
        // The first change is hidden from most readers. The second change is visible to all readers.
        await client.post('/changes', { tenant: 'acmes', data: 'hidden' }, all)
        const { body } = await client.post('/changes', { tenant: 'public', data: 'seen' }, all)
        await waitFor(() => reader.revisions.includes(body.revision), `the new change for ${identity}`)
        const more = await pagesOf(client, '', all, 1000)
        t.strictSame(reader.changes, visibleTo(identity, more), `${identity}, ${framing}`)
        reader.close()
      }
    }
  })
}

test('ends a long poll only for a visible change', async (t) => {
  const { client } = await setUp(t)
  const since = await client.revision()
  const poll = client.get(`/changes?since=${since}&block=60`, bearer('shop'))
  await waitFor(() => client.app.feed.waiters.size === 1, 'the waiting reader')
  await client.post('/changes', { tenant: 'initech', data: 'hidden' }, all)
  await client.post('/changes', { data: 'hidden' }, all)
  await client.post('/changes', { tenant: 'initech/eu', data: 'seen' }, all)
  matches(t, (await poll).body, { changes: [{ revision: since + 3, data: 'seen' }], lastRevision: since + 3 })
  t.equal((await poll).body.changes.length, 1)
})

test('returns a single change only if it is visible, and reveals nothing else', async (t) => {
  const { client } = await setUp(t)
  const everything = await pagesOf(client, '', all, 100)
  for (const identity of Object.keys(visibleTenants)) {
    const wanted = new Set(visibleTo(identity, everything).map(({ revision }) => revision))
    for (const { revision } of everything) {
      const response = await client.get(`/changes/${revision}`, as(identity) as Record<string, string>)
      const errorStatus = identity === 'anonymous' ? 401 : 403
      t.equal(response.status, wanted.has(revision) ? 200 : errorStatus, `${identity} ${revision}`)
      if (response.status !== 200) t.notMatch(response.text, /acme|initech|settings|secret/)
    }
  }
})

test('lists only visible tenants, on every page', async (t) => {
  const { client } = await setUp(t)
  for (const identity of Object.keys(visibleTenants)) {
    const wanted = names.filter((name) => visibleTenants[identity]!.test(name)).sort()
    const headers = as(identity) as Record<string, string>
    const whole = await client.get('/tenants', headers)
    t.strictSame(whole.body.tenants.map(({ name }: { name: string }) => name), wanted, identity)
    t.equal(whole.body.next, null)
    const paged: string[] = []
    for (let after: string | null = ''; after !== null;) {
      const { body }: ApiResponse = await client.get(`/tenants?limit=1&after=${encodeURIComponent(after)}`, headers)
      paged.push(...body.tenants.map(({ name }: { name: string }) => name))
      after = body.next
    }
    t.strictSame(paged, wanted, `${identity}, one tenant per page`)
  }
})

test('returns the same response for hidden and missing tenants', async (t) => {
  const { client } = await setUp(t)
  const ids = (await client.get('/tenants', all)).body.tenants as { id: string, name: string }[]
  const initech = ids.find(({ name }) => name === 'initech')!.id
  /** Returns the response without the name of the requested tenant. */
  const responseTo = async (path: (tenant: string) => string, tenant: string): Promise<string> => {
    const { status, text, headers } = await client.get(path(tenant), bearer('shop'))
    return JSON.stringify([status, text.replaceAll(JSON.stringify(tenant).slice(1, -1), 'IT').replaceAll(`\\"${tenant}\\"`, 'IT')
      .replace(/"instance":"[^"]*"/, ''), Object.keys(headers).sort()])
  }
  const paths: ((tenant: string) => string)[] = [
    (tenant) => `/tenants/${tenant}`, (tenant) => `/tenants/${tenant}/changes`, (tenant) => `/tenants/${tenant}/collections`,
    (tenant) => `/tenants/${tenant}/collections/settings`, (tenant) => `/tenants/${tenant}/collections/settings/keys`,
    (tenant) => `/tenants/${tenant}/collections/settings/keys/k`, (tenant) => `/changes?tenant=${tenant}`,
    (tenant) => `/changes?tenant=${tenant}&descendants=true`, (tenant) => `/changes?tenant=${tenant}&collection=settings`,
    (tenant) => `/tenants?parent=${tenant}`, (tenant) => `/snapshot?tenant=${tenant}`,
  ]
  for (const path of paths) {
    t.equal(await responseTo(path, 'initech'), await responseTo(path, 'nosuch'), path('initech'))
    t.equal(await responseTo(path, initech), await responseTo(path, '987654321'), path(initech))
    t.match(await responseTo(path, 'initech'), /^\[403/)
  }
})

test('a write without permission is rejected, changes nothing and reveals nothing', async (t) => {
  const { client } = await setUp(t)
  const key = (tenant: string) => ({ tenant, collection: 'settings', key: 'k' })
  const writer = bearer('writer')
  const before = await client.revision()
  const rejections: [Promise<ApiResponse>, string, string | undefined, string | undefined][] = [
    [client.post('/changes', { changes: [key('acme'), key('initech')] }, writer), 'write', 'initech', '/changes/1'],
    [client.post('/changes', { changes: [key('acme'), key('nosuch')] }, writer), 'write', 'nosuch', '/changes/1'],
    [client.post('/changes', { data: 1 }, writer), 'write', '*', undefined],
    [client.post('/transactions', { compare: [{ ...key('initech'), revision: 0 }], then: [key('acme')] }, writer), 'read', 'initech', '/compare/0'],
    [client.post('/transactions', { compare: [{ ...key('acme'), revision: 0 }], then: [key('acme')] }, writer), 'read', 'acme', '/compare/0'],
    [client.post('/transactions', { then: [key('acme')], else: [key('initech')] }, writer), 'write', 'initech', '/else/0'],
    [client.put('/tenants/acme%2Fdeployments', { name: 'acmes' }, writer), 'write', '*', undefined],
    [client.put('/tenants/acme/collections/settings/keys/k', { data: 1 }, { ...writer, 'if-match': '"1"' }), 'read', 'acme', undefined],
    [client.post('/tenants', { name: 'initech/us' }, writer), 'write', 'initech', undefined],
    [client.post('/changes', { tenant: 'initech', collection: 'settings', type: 'delete', key: 'k' }, writer), 'write', 'initech', undefined],
  ]
  for (const [response, role, tenant, pointer] of rejections) {
    const { status, body } = await response
    t.equal(status, 403)
    matches(t, body, { code: 'FORBIDDEN', identity: 'writer', role, tenant })
    t.equal(body.pointer, pointer)
  }
  t.equal(await client.revision(), before)
  t.equal((await client.post('/tenants', { name: 'acme/new/' }, writer)).status, 400, 'a caller with sufficient rights gets a validation error')
  t.equal((await client.post('/tenants', { name: 'acme/new' }, writer)).status, 201)
  t.equal((await client.put('/tenants/acme%2Fnew', { name: 'acme/newer' }, writer)).status, 200)
  t.equal((await client.delete('/tenants/acme%2Fnewer', writer)).status, 200)
})

test('hides existing data from callers without the read role, also in receipts', async (t) => {
  const { client } = await setUp(t)
  const writer = bearer('writer')
  const outcomeOf = async (accepted: Promise<ApiResponse>, headers: RequestHeaders): Promise<ApiResponse> => {
    const { body: { receipt } } = await accepted
    let outcome: ApiResponse
    await waitFor(async () => {
      outcome = await client.get(`/receipts/${receipt}`, headers)
      return outcome.body.state !== 'pending'
    }, 'the outcome')
    return outcome!
  }
  const full = await client.delete('/tenants/acme%2Fdeployments', writer)
  matches(t, full, { status: 409, body: { code: 'TENANT_NOT_EMPTY', tenant: 'acme/deployments', detail: /contains tenants or collections\. / } })
  t.notMatch(full.text, /\d\)|"tenants"|"collections"/)
  const later = '/tenants/acme%2Fdeployments?ack=leader'
  const outcome = await outcomeOf(client.delete(later, writer), writer)
  matches(t, outcome.body, { state: 'rejected', problem: { code: 'TENANT_NOT_EMPTY', tenant: 'acme/deployments' } })
  t.notMatch(outcome.text, /\d\)|"tenants"|"collections"/)
  matches(t, (await outcomeOf(client.delete(later, all), all)).body, { problem: { tenants: 1, collections: 1 } })

  // Creates a child tenant whose name has the maximum length.
  const parts = ['acme', 'x'.repeat(100), 'y'.repeat(128), 'y'.repeat(128), 'y'.repeat(128), 'y'.repeat(19)]
  const long = parts.join('/')
  for (let end = 2; end <= parts.length; end++) {
    t.equal((await client.post('/tenants', { name: parts.slice(0, end).join('/') }, all)).status, 201)
  }
  const above = `/tenants/acme%2F${parts[1]}`
  const longer = { name: `acme/${parts[1]}x` }
  const rejected = await client.put(above, longer, writer)
  matches(t, rejected, { status: 409, body: { code: 'TENANT_NAME_TOO_LONG', limitBytes: 512 } })
  t.match(rejected.body.detail, /^The rename would make the name of a child tenant too long\. /)
  // The random request id can contain the number.
  t.notMatch(rejected.text.replace(rejected.body.instance, ''), /y{9}|513/)
  matches(t, await client.put(above, longer, all), { status: 409, body: { tenant: long, bytes: 513 } })
})

test('rejects reads of a tenant that is renamed during the read barrier', async (t) => {
  const { client } = await setUp(t)
  const { raft } = client.app
  const { id } = (await client.get('/tenants/initech%2Feu', all)).body
  const barrier = raft.readBarrier.bind(raft)
  const at = `/tenants/${id}`
  const paths = [at, `${at}/collections`, `${at}/collections/settings`, `${at}/collections/settings/keys`, `${at}/collections/settings/keys/k`]
  for (const path of paths) {
    t.equal((await client.get(path, bearer('shop'))).status, 200, path)
    raft.readBarrier = async () => {
      raft.readBarrier = barrier
      t.equal((await client.put(at, { name: 'initech/us' }, all)).status, 200)
      return barrier()
    }
    const late = await client.get(path, bearer('shop'))
    matches(t, late, { status: 403, body: { code: 'FORBIDDEN', tenant: id } }, path)
    t.notMatch(late.text, /initech|secret/)
    t.equal((await client.put(at, { name: 'initech/eu' }, all)).status, 200)
  }
})

test('allows two identities to use the same idempotency key', async (t) => {
  const { client } = await setUp(t)
  const send = (identity: string, tenant: string, data: unknown): Promise<ApiResponse> => (
    client.post('/changes', { tenant, data }, { ...bearer(identity), 'idempotency-key': 'order-1' }))
  const first = await send('all', 'acme', 'mine')
  t.equal(first.status, 201)
  // Another identity sees neither the idempotency key nor the outcome of the first write.
  const other = await send('writer', 'acme', 'other')
  matches(t, other, { status: 201, body: { revision: first.body.revision + 1 } })
  matches(t, (await send('all', 'acme', 'mine')).body, { revision: first.body.revision }, 'returns the first outcome again')
  matches(t, (await send('writer', 'acme', 'other')).body, { revision: other.body.revision })
  matches(t, await send('writer', 'acme', 'mine'), { status: 422, body: { code: 'IDEMPOTENCY_KEY_REUSED', key: 'order-1' } })
})

test('includes only visible tenants in a snapshot and marks it as partial', async (t) => {
  const { client } = await setUp(t)
  for (const identity of Object.keys(visibleTenants)) {
    const headers = as(identity) as Record<string, string>
    const { text } = await client.get('/snapshot', headers)
    const lines = text.trim().split('\n').map((line) => JSON.parse(line))
    const wanted = names.filter((name) => visibleTenants[identity]!.test(name)).sort()
    t.equal(lines[0].dump.partial, identity === 'all' ? undefined : true)
    t.strictSame(lines.flatMap(({ tenant }) => tenant?.name ?? []), wanted, identity)
    t.strictSame(lines.flatMap(({ entry }) => entry?.data ?? []), wanted.map((name) => `secret of ${name}`))
    t.strictSame(lines.flatMap(({ collection }) => collection?.tenant ?? []), wanted)
    t.equal(lines.at(-1).end.lines, lines.length - 1)
  }
  const { text } = await client.get('/snapshot?tenant=acme%2Fdeployments', bearer('shop'))
  t.match(text, 'secret of acme/deployments/eu')
})

test('shows cluster details only to admins', async (t) => {
  const { client } = await setUp(t)
  const [seen, whole] = [await client.get('/cluster', bearer('shop')), await client.get('/cluster', all)]
  t.strictSame(Object.keys(seen.body).sort(), [
    'clusterId', 'clusterVersion', 'clusterVersionSupported', 'id', 'leader', 'members', 'revision', 'term',
  ])
  t.strictSame(Object.keys(seen.body.members[0]).sort(), ['apiAddress', 'clusterVersionMax', 'id', 'name', 'role', 'state'])
  t.ok(whole.body.checksum.value)
  t.type(whole.body.members[0].peerAddress, 'string')
})
