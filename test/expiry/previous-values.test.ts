import { test } from 'tap'
import { versionRefusal } from '../../model/cluster-version.ts'
import { previousBytesMax, previousBytesPerWriteMax } from '../../model/expiry.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const forAnHour = { ttlSeconds: 3600, keepPrevious: true }
const forASecond = { ttlSeconds: 1, keepPrevious: true }

test('needs cluster version 3', async (t) => {
  const refusalAt = (version: number) => versionRefusal({ kind: 'write', compare: [], then: [{ type: 'put', ...forAnHour }] }, version)
  t.strictSame([refusalAt(2)?.code, refusalAt(3)], ['CLUSTER_VERSION_TOO_LOW', null])
})

test('previous values', async (t) => {
  const node = await startNodeWithCollection(t)
  const { database } = node.app
  await waitFor(() => database.clusterVersion >= 3, 'cluster version 3')
  const place = { tenant: 'acme', collection: 'settings' }
  const put = (key: string, data: unknown, expiry = {}) => node.put(`${keysPath}/${key}`, { data, ...expiry })
  const patch = (key: string, query: string, body: object) => (
    node.request('PATCH', `${keysPath}/${key}${query}`, JSON.stringify(body), { 'content-type': 'application/merge-patch+json' }))
  const undo = (revision: number) => node.post(`/changes/${revision}/undo`, {})
  const state = async (key: string): Promise<unknown[] | null> => {
    const { status, body: { data, ttlSeconds, previousJson } } = await node.get(`${keysPath}/${key}`)
    return status === 404 ? null : [data, ttlSeconds, previousJson]
  }
  const permanent = (data: unknown): unknown[] => [data, undefined, undefined]
  const ended = (key: string) => waitFor(async () => (await state(key))?.[1] === undefined, `the end of ${key}`)

  await t.test('returns only a permanent value, as a put without an author', async (t) => {
    const { id: lease } = (await node.post('/leases', { ttlSeconds: 3600 })).body
    const original = { é: 1, data: 2 }
    await put('twice', original)
    await put('twice', { a: 1 }, forAnHour)
    await patch('twice', '', { a: 2 })
    t.strictSame(await state('twice'), [{ a: 2 }, 3600, JSON.stringify(original)])
    await put('timed', 1, { ttlSeconds: 3600 })
    await put('leased', 1, { lease })
    const changes = ['new', 'timed', 'leased'].map((key) => ({ ...place, key, data: 2, ...forASecond }))
    await node.post('/changes', { changes })
    const { revision } = (await patch('twice', '?ttlSeconds=1&keepPrevious=true', { a: 3 })).body
    for (const key of ['new', 'timed', 'leased', 'twice']) await ended(key)
    t.strictSame(await Promise.all(['twice', 'new', 'timed', 'leased'].map(state)), [permanent(original), null, null, null])
    const { revision: _, timestamp, ...last } = (await node.get(`/changes?since=${revision}`)).body.changes.at(-1)
    t.strictSame(last, { type: 'put', ...place, key: 'twice', expired: true, data: original })
  })

  await t.test('drops the previous value after another put or a deletion', async (t) => {
    const keys = ['put', 'ttl', 'deleted']
    for (const key of keys) for (const expiry of [{}, forAnHour]) await put(key, 1, expiry)
    await put('put', 2)
    await put('ttl', 2, { ttlSeconds: 600, keepPrevious: false })
    await node.delete(`${keysPath}/deleted`)
    await put('deleted', 2, forAnHour)
    t.strictSame(await Promise.all(keys.map(state)), [permanent(2), [2, 600, undefined], [2, 3600, undefined]])
  })

  await t.test('reverts to both values, and notes a permanent value that does not return', async (t) => {
    await put('pool', 50)
    const { revision } = (await put('pool', 200, forAnHour)).body
    await put('pool', 60)
    await put('ttl', 3)
    const { body } = await node.post('/tenants/acme/revert', { revision })
    matches(t, body, {
      changes: [{ key: 'pool', before: 60, data: 50 }, { key: 'pool', before: 50, data: 200, ...forAnHour }, { key: 'ttl' }],
      notes: [{ type: 'permanent-value-replaced', key: 'ttl' }],
    })
    t.strictSame(await state('pool'), [200, 3600, '50'])
    await undo(body.revision)
    t.strictSame(await state('pool'), permanent(60))
  })

  await t.test('undoes a write before and after the return', async (t) => {
    await put('undone', 1)
    await undo((await put('undone', 2, forAnHour)).body.revision)
    t.strictSame(await state('undone'), permanent(1))
    const { revision } = (await put('undone', 3, forASecond)).body
    await ended('undone')
    matches(t, await undo(revision), { status: 200, body: { changes: [] } })
  })

  await t.test('checks the previous value against a new schema', async (t) => {
    await put('typed', 'text')
    await put('typed', 1, forAnHour)
    const { body } = await node.put('/tenants/acme/collections/settings/schemas/typed', { schema: { type: 'integer' } })
    matches(t, body, { code: 'SCHEMA_VIOLATED', violations: [{ key: 'typed' }] })
  })

  await t.test('counts and limits previous values', async (t) => {
    const text = 'x'.repeat(previousBytesMax - '""'.length)
    await put('large', text)
    const { bytes } = database.usage.total()
    await put('large', 1, forAnHour)
    t.equal(database.usage.total().bytes, bytes + 1)
    const changes = Array(previousBytesPerWriteMax / previousBytesMax + 1).fill({ ...place, key: 'large', data: 2, ...forAnHour })
    matches(t, (await node.post('/changes', { changes })).body, { status: 400, detail: /Divide the write/ })
    await put('large', `${text}x`)
    matches(t, (await put('large', 1, forAnHour)).body, { status: 400, detail: /cannot keep the value of the key "large"/ })
    matches(t, (await put('large', 1, { keepPrevious: true })).body, { status: 400, detail: /requires ttlSeconds/ })
    t.strictSame(await state('large'), permanent(`${text}x`))
  })
})
