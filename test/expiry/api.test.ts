import { test } from 'tap'
import { leaseKeysMax } from '../../model/expiry.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection, type ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startHook } from '../webhooks/hook.ts'

const place = { tenant: 'acme', collection: 'settings' }
const mergePatch = { 'content-type': 'application/merge-patch+json' }

test('refuses times and leases in cluster version 1', async (t) => {
  const node = await startNodeWithCollection(t, { clusterVersionMax: 1 })
  const responses = await Promise.all([
    node.post('/leases', { ttlSeconds: 1 }),
    node.put(`${keysPath}/k?ack=queue`, { data: 1, ttlSeconds: 1 }),
    node.post('/transactions', { else: [{ ...place, key: 'k', lease: '0'.repeat(16) }] }),
  ])
  t.strictSame(responses.map(({ body }) => body.code), Array(3).fill('CLUSTER_VERSION_TOO_LOW'))
})

test('keys that expire, and leases', async (t) => {
  const node = await startNodeWithCollection(t)
  const put = (key: string, fields: object = {}): Promise<ApiResponse> => node.put(`${keysPath}/${key}`, { data: {}, ...fields })
  const get = async (key: string): Promise<any> => (await node.get(`${keysPath}/${key}`)).body
  const grant = async (ttlSeconds = 600): Promise<string> => (await node.post('/leases', { ttlSeconds })).body.id
  const renew = (id: string): Promise<ApiResponse> => node.post(`/leases/${id}/renew`, undefined)
  const deletion = (key: string): Promise<unknown> => waitFor(async () => (await get(key)).code === 'KEY_NOT_FOUND', `the end of ${key}`)
  const history = async (key: string): Promise<any[]> => (await node.get(`${keysPath}/${key}/history`)).body.changes

  await t.test('accepts a time and a lease on every way to put', async (t) => {
    for (const expiry of [{ ttlSeconds: 600 }, { lease: await grant() }]) {
      const query = new URLSearchParams(expiry as unknown as Record<string, string>).toString()
      const change = { ...place, key: 'way', data: {}, ...expiry }
      const ways: Record<string, () => Promise<ApiResponse>> = {
        put: () => put('way', expiry),
        leader: () => put('way?ack=leader', expiry),
        queue: () => put('way?ack=queue', expiry),
        text: () => node.put(`${keysPath}/way/text?${query}`, 'text', { 'content-type': 'text/plain' }),
        patch: () => node.request('PATCH', `${keysPath}/way?${query}`, { a: 1 }, mergePatch),
        change: () => node.post('/changes', change),
        batch: () => node.post('/changes', { changes: [change] }),
        line: () => node.post('/changes', `${JSON.stringify(change)}\n`, { 'content-type': 'application/x-ndjson' }),
        else: () => node.post('/transactions', { compare: [{ ...place, key: 'way', revision: 0 }], else: [change] }),
        import: () => node.post('/imports', { changes: [change] }),
      }
      for (const [name, write] of Object.entries(ways)) {
        const { revision } = (await put('way')).body
        t.strictSame(Object.keys(await get('way')), ['key', 'revision', 'timestamp', 'data'], 'a plain put makes the key permanent')
        await write()
        await waitFor(async () => (await get('way')).revision > revision, name)
        matches(t, await get('way'), expiry, name)
      }
    }
  })

  await t.test('shows the time in the response, in reads and in the feed', async (t) => {
    const { revision, timestamp, expiresAt } = (await put('shown', { ttlSeconds: 600 })).body
    t.equal(Date.parse(expiresAt), Date.parse(timestamp) + 600_000)
    const shown = { key: 'shown', revision, timestamp, ttlSeconds: 600, expiresAt, data: {} }
    t.strictSame(await get('shown'), shown)
    t.strictSame(await get('shown?inherit=true'), { ...shown, from: 'acme' })
    t.strictSame((await node.get(`${keysPath}?prefix=shown`)).body.keys, [shown])
    t.strictSame(await node.newest(1), [{ ...shown, ...place, type: 'put' }])
    t.match((await node.get('/snapshot')).text, new RegExp(`"key":"shown".*"ttlSeconds":600,"expiresAt":"${expiresAt}"`))
    await put('shown')
    t.strictSame(await get(`shown?revision=${revision}`), shown)
  })

  await t.test('keeps the deadline or the lease in a patch', async (t) => {
    const lease = await grant()
    const { expiresAt } = (await put('timed', { ttlSeconds: 600 })).body
    await put('leased', { lease })
    for (const key of ['timed', 'leased']) await node.request('PATCH', `${keysPath}/${key}`, { a: 1 }, mergePatch)
    matches(t, await get('timed'), { ttlSeconds: 600, expiresAt, data: { a: 1 } })
    matches(t, await get('leased'), { lease, data: { a: 1 } })
  })

  await t.test('rejects a time or a lease that cannot apply', async (t) => {
    const lease = await grant()
    const revision = await node.revision()
    const cases: Array<[string, object]> = [
      ['/ttlSeconds', { ...place, key: 'k', ttlSeconds: 0 }],
      ['/ttlSeconds', { ...place, key: 'k', ttlSeconds: 1.5 }],
      ['/ttlSeconds', { ...place, key: 'k', ttlSeconds: 31_536_001 }],
      ['/ttlSeconds', { ...place, ttlSeconds: 1 }],
      ['/lease', { ...place, key: 'k', lease: 'x' }],
      ['/lease', { ...place, key: 'k', lease, ttlSeconds: 1 }],
      ['/lease', { ...place, key: 'k', lease, type: 'delete' }],
    ]
    for (const [field, change] of cases) matches(t, (await node.post('/changes', change)).body, { code: 'INVALID_FIELD', field })
    const changes = [{ ...place, key: 'a', lease }, { ...place, key: 'b', lease: '0'.repeat(16) }]
    matches(t, (await node.post('/changes', { changes })).body, { code: 'LEASE_NOT_FOUND', status: 404 })
    const dryRun = await node.post('/imports', { changes: [{ ...changes[0], data: 1 }], dryRun: true })
    t.equal(dryRun.status, 200, dryRun.text)
    const refused = await node.post('/imports', { changes: [{ ...changes[1], data: 1 }], dryRun: true })
    t.equal(refused.body.code, 'LEASE_NOT_FOUND', 'a dry run checks the lease')
    t.equal(await node.revision(), revision)
    t.equal((await node.get(`/leases/${lease}`)).body.keyCount, 0, 'a rejected write and a dry run attach no key')
  })

  await t.test('deletes keys and leases after their time, and nothing else', async (t) => {
    await node.post('/tenants', { name: 'acme/eu' })
    await node.put('/tenants/acme/collections/settings/sharing', undefined)
    await node.post('/tenants/acme/collections', { name: 'dropped' })
    const [dead, live] = [await grant(1), await grant(600)]
    const inherited = (await put('level', { ttlSeconds: 600 })).body
    await node.post('/changes', {
      changes: [
        { tenant: 'acme/eu', collection: 'settings', key: 'level', ttlSeconds: 1 },
        { tenant: 'acme', collection: 'dropped', key: 'timed', ttlSeconds: 1 },
        { tenant: 'acme', collection: 'dropped', key: 'leased', lease: dead },
        ...['permanent', 'longer', 'patched'].map((key) => ({ ...place, key, ttlSeconds: 1 })),
        ...['b', 'a', 'moved'].map((key) => ({ ...place, key, lease: dead })),
        { ...place, key: 'permanent' },
        { ...place, key: 'longer', ttlSeconds: 600 },
        { ...place, key: 'moved', lease: live },
      ],
    })
    await node.request('PATCH', `${keysPath}/patched`, { a: 1 }, mergePatch)
    await node.delete('/tenants/acme/collections/dropped?recursive=true')
    const { expiresAt, revision: since } = (await put('last', { ttlSeconds: 1 })).body
    await Promise.all([deletion('last'), deletion('a')])

    const { timestamp, revision } = (await history('last'))[0]
    t.strictSame((await history('last'))[0], { revision, timestamp, type: 'delete', ...place, key: 'last', expired: true })
    t.ok(timestamp >= expiresAt, 'not before its time')
    const [[a], [b]] = [await history('a'), await history('b')]
    matches(t, a, { type: 'delete', lease: dead, expired: true, writeEnd: b.revision })
    matches(t, b, { type: 'delete', lease: dead, expired: true, revision: a.revision + 1 })
    t.equal((await get('patched')).code, 'KEY_NOT_FOUND')
    for (const key of ['permanent', 'longer', 'moved']) t.equal((await get(key)).key, key)
    t.equal((await renew(dead)).body.code, 'LEASE_NOT_FOUND')
    const { changes } = (await node.get(`/tenants/acme%2Feu/changes?inherit=true&since=${since}`)).body
    matches(t, changes.find(({ key }: { key: string }) => key === 'level'), {
      type: 'put', from: 'acme', expired: true, ttlSeconds: 600, expiresAt: inherited.expiresAt,
    })
    matches(t, changes.find(({ key }: { key: string }) => key === 'a'), { type: 'delete', expired: true, lease: dead })
  })

  await t.test('renews a lease without a log entry, and revokes it', async (t) => {
    const { status, body, headers } = await node.post('/leases', { ttlSeconds: 600, description: 'nightly' })
    const { id } = body
    t.strictSame([status, body, headers.location], [201, { id, ttlSeconds: 600, description: 'nightly' }, `leases/${id}`])
    await put('held', { lease: id })
    const { lastIndex } = node.app.raft.status
    t.strictSame((await renew(id)).body, { id, ttlSeconds: 600 })
    t.equal(node.app.raft.status.lastIndex, lastIndex)
    matches(t, (await node.get(`/leases/${id}`)).body, { ...body, keyCount: 1, keys: [{ ...place, key: 'held' }] })
    t.strictSame((await node.delete(`/leases/${id}`)).body, { revision: await node.revision(), deleted: 1 })
    const [{ revision, timestamp, ...change }] = await node.newest(1)
    t.strictSame(change, { type: 'delete', ...place, key: 'held', lease: id })
    t.equal((await node.delete(`/leases/${id}`)).body.code, 'LEASE_NOT_FOUND')
  })

  await t.test('limits the keys of a lease, and lists leases in pages', async (t) => {
    const lease = await grant()
    const changes = Array.from({ length: leaseKeysMax }, (_, at) => ({ ...place, key: `many${at}`, lease }))
    t.equal((await node.post('/changes', { changes })).status, 201)
    t.equal((await put('many0', { lease })).status, 200)
    t.equal((await put('more', { lease })).body.code, 'LEASE_LIMIT_REACHED')
    const listed: any[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const { leases, next }: any = (await node.get(`/leases?limit=1${after && `&after=${after}`}`)).body
      listed.push(...leases)
      after = next
    }
    t.strictSame(listed.map(({ id }) => id), [...node.app.database.leases.byId.keys()].sort())
    const { keyCount, keys } = listed.find(({ id }) => id === lease)
    t.strictSame([keyCount, keys.length], [leaseKeysMax, 10])
    t.equal((await node.delete(`/leases/${lease}`)).body.deleted, leaseKeysMax)
  })

  await t.test('shows the time to hooks', async (t) => {
    const hook = await startHook(t)
    await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url }] })
    await put('hooked', { ttlSeconds: 600 })
    matches(t, hook.calls[0]!.body.then, [{ key: 'hooked', ttlSeconds: 600 }])
  })
})
