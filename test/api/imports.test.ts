import { setTimeout as sleep } from 'node:timers/promises'
import { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { pass, refuse, startHook } from '../webhooks/hook.ts'

const place = { tenant: 'acme', collection: 'settings' }
const put = (key: string, data: unknown = 1, more: object = {}) => ({ ...place, key, data, ...more })
const withVersion2 = (node: TestNode) => waitFor(() => node.app.database.clusterVersion >= 2, 'cluster version 2')

test('creates tenants, collections and keys in one write', async (t) => {
  const node = await startNode(t)
  await withVersion2(node)
  const changes = [{ type: 'tenant-create', tenant: 'acme' }, { type: 'collection-create', ...place }, put('a', 'DIGITS')]
  const body = JSON.stringify({ changes, message: 'Release 42', tags: ['release'] }).replace('"DIGITS"', '12345678901234567890.10')
  const send = () => node.post('/imports', body, { 'idempotency-key': 'first' })
  t.strictSame((await send()).body, { previous: 0, revision: 3 })
  t.strictSame((await send()).body, { previous: 0, revision: 3 }, 'a retry has the same result')
  t.strictSame((await node.newest(3)).map(({ type, message, writeEnd }) => [type, message, writeEnd]),
    [['tenant-create', 'Release 42', 3], ['collection-create', 'Release 42', 3], ['put', 'Release 42', undefined]])
  t.strictSame((await node.newest(3)).map(({ tags }) => tags), Array(3).fill(['release']))
  t.match((await node.get(`${keysPath}/a`)).text, /"data":12345678901234567890\.10\}/)
})

test('does not report an applied import as refused if a snapshot interrupts the request', async (t) => {
  const node = await startNodeWithCollection(t, { writeTimeoutSeconds: 3 })
  await withVersion2(node)
  await node.post('/tenants', { name: 'acme/web' })
  await node.put('/tenants/acme/collections/settings/sharing', undefined)
  const { raft, database } = node.app
  const propose = raft.propose.bind(raft)
  let duringInstallation = (): Promise<unknown> => sleep(100)
  let restoring = Promise.resolve()
  t.capture(raft, 'propose', async (...args: Parameters<typeof propose>) => {
    const outcome = await propose(...args)
    await new Promise<void>((resolve) => {
      restoring = database.restore(async () => async () => {
        resolve()
        await duringInstallation()
      })
    })
    return outcome
  })
  const importKey = (key: string) => node.post('/imports', { changes: [put(key, 1, { tenant: 'acme/web' })] })
  t.strictSame((await importKey('a')).body, { previous: 4, revision: 6 }, 'includes the creation of the collection')

  // These installations end only after the response.
  for (const [key, expected] of [['a', { previous: 6, revision: 7 }], ['b', { code: 'OUTCOME_UNKNOWN' }]] as const) {
    const response = importKey(key)
    duringInstallation = () => response
    matches(t, (await response).body, expected)
    await restoring
  }
})

test('fails a dry run with the same error as the import, and writes nothing', async (t) => {
  const node = await startNodeWithCollection(t, { bodyBytesMax: 1024 })
  await node.put(`${keysPath}/old`, { data: 1 })
  const hook = await startHook(t, (response, call) => (
    call.body.then.some(({ key }) => key === 'bad') ? refuse('no') : pass)(response, call))
  await node.put('/cluster/settings', { webhooks: [{ name: 'names', url: hook.url }], tenants: [{ tenant: 'acme', keysMax: 3 }] })
  const { checksum } = node.app.database
  const good = put('good')
  for (const [second, problem] of [
    [[put('bad')], { code: 'WRITE_REJECTED' }],
    [[put('b'), put('c')], { code: 'QUOTA_EXCEEDED', added: 3 }],
    [[put('old', 2, { ifRevision: 0 })], { code: 'PRECONDITION_FAILED', pointer: '/changes/1' }],
    [[{ type: 'delete', ...place, key: 'none' }], { code: 'KEY_NOT_FOUND', pointer: '/changes/1' }],
    [[{ type: 'tenant-create', tenant: 'acme' }], { code: 'TENANT_EXISTS', pointer: '/changes/1' }],
    [[put('b', 1, { collection: 'none' })], { code: 'COLLECTION_NOT_FOUND', pointer: '/changes/1' }],
    [[put('b', 'x'.repeat(1024))], { code: 'BODY_TOO_LARGE', pointer: '/changes/1' }],
    [[put('..')], { code: 'INVALID_FIELD', field: '/changes/1/key' }],
    [[{ ...place, key: 'b' }], { code: 'INVALID_FIELD', field: '/changes/1/data' }],
    [[{ ...place, data: 1 }], { code: 'INVALID_FIELD', field: '/changes/1/key' }],
    [[{ type: 'tenant-create', ...place }], { code: 'INVALID_FIELD', field: '/changes/1/collection' }],
  ] as const) {
    const changes = [good, ...second]
    const real = await node.post('/imports', { changes })
    const dry = await node.post('/imports', { changes, dryRun: true })
    matches(t, real.body, problem)
    t.strictSame({ ...dry.body, instance: '' }, { ...real.body, instance: '' })
  }
  t.equal(await node.revision(), checksum.revision)
  hook.calls.length = 0
  t.strictSame((await node.post('/imports', { changes: [good], dryRun: true })).body, { previous: 3, revision: 3 })
  t.equal((await node.get(`${keysPath}/good`)).status, 404)
  t.equal((await node.post('/imports', { changes: [good] })).status, 200)
  t.strictSame(hook.calls.map(({ body }) => (body as { dryRun?: true }).dryRun), [true, undefined])
})

test('leaves no trace of dry runs that overlap with writes', async (t) => {
  const node = await startNodeWithCollection(t, { cacheBytesMax: 0 })
  const keys = Array.from({ length: 40 }, (_, number) => `k${number}`)
  const changes = [{ type: 'tenant-create', tenant: 'new' }, ...keys.map((key) => put(key, 'dry'))]
  const statuses = await Promise.all(keys.flatMap((key) => [
    node.post('/imports', { changes, dryRun: true }), node.put(`${keysPath}/${key}`, { data: 'real' }),
  ]).map(async (response) => (await response).status))
  t.strictSame(statuses, keys.flatMap(() => [200, 201]))
  t.strictSame((await node.newest(40)).map(({ key, data }) => `${key}=${data}`).sort(), keys.map((key) => `${key}=real`).sort())
  for (const key of keys) t.equal((await node.get(`${keysPath}/${key}`)).body.data, 'real')
  t.equal((await node.get('/tenants/new')).status, 404)
  t.equal(node.app.database.usage.total(1).keys, 40)
})

test('checks the permissions for each change, also in a dry run', async (t) => {
  const policy = { identities: { all: { write: ['*'] }, ann: { write: ['acme'] }, reader: { read: ['acme'] } } }
  const node = await startNode(t, files(t, { tokens: Object.keys(policy.identities), policy }).config)
  const create = (tenant: string) => ({ type: 'tenant-create', tenant })
  await node.post('/imports', { changes: [create('acme'), create('other')] }, bearer('all'))
  for (const dryRun of [true, false]) {
    const statusOf = async (caller: string, ...changes: object[]) => (await node.post('/imports', { changes, dryRun }, bearer(caller))).status
    t.equal(await statusOf('reader', create('acme/eu')), dryRun ? 200 : 403)
    t.equal(await statusOf('reader', create('other/eu')), 403)
    t.equal(await statusOf('ann', create('acme/eu'), create('other/eu')), 403)
    t.equal(await statusOf('ann', create('acme/eu'), put('a', 1, { tenant: '2', ifRevision: 0 })), 403)
    t.equal(await statusOf('ann', create('acme/eu'), create('top')), 403)
    t.equal(await statusOf('ann', create('acme/eu')), 200)
  }
})

test('accepts 10,000 changes in 16 MiB, and one revert undoes them', async (t) => {
  const node = await startNodeWithCollection(t)
  const changes = Array.from({ length: 10_000 }, (_, number) => put(`k${number}`, 'x'.repeat(1500), { type: 'put', ifRevision: 0 }))
  matches(t, (await node.post('/imports', { changes: [...changes, put('more')] })).body, { code: 'INVALID_FIELD', field: '/changes' })
  t.strictSame((await node.post('/imports', { changes })).body, { previous: 2, revision: 10_002 })
  t.equal((await node.post('/tenants/acme/revert', { revision: 2 })).body.revision, 20_002)
})

test('reads a revision inside a write as the state after this write', async (t) => {
  const node = await startNodeWithCollection(t)
  await withVersion2(node)
  await node.post('/changes', { changes: [put('a'), put('b'), put('c')] })
  await node.put(`${keysPath}/b`, { data: 2 })
  for (const revision of [3, 4, 5]) {
    t.equal((await node.get(`${keysPath}/c?revision=${revision}`)).body.data, 1)
    t.equal((await node.get(`/snapshot?revision=${revision}`)).text.match(/^\{"entry"/gm)?.length, 3)
    matches(t, (await node.post('/tenants/acme/revert', { revision, dryRun: true })).body,
      { from: 5, changes: [{ type: 'put', key: 'b', data: 1 }] })
  }
  t.equal((await node.get(`${keysPath}/a?revision=2`)).status, 404)
})

test('marks all changes of a recursive deletion as one write, and no others', async (t) => {
  const node = await startNodeWithCollection(t)
  await withVersion2(node)
  for (const name of ['acme/a', 'acme/b']) await node.post('/tenants', { name })
  await node.post('/changes', `${JSON.stringify(put('a'))}\n${JSON.stringify(put('b'))}\n`, { 'content-type': 'application/x-ndjson' })
  await node.delete('/tenants/acme?recursive=true')
  t.strictSame((await node.newest(5)).map(({ writeEnd }) => writeEnd), [undefined, undefined, 9, 9, undefined])
})

test('stores the changes of the previous release while the cluster version is 1', async (t) => {
  const node = await startNodeWithCollection(t, { clusterVersionMax: 1 })
  t.equal((await node.post('/imports', { changes: [put('a'), put('b')] })).status, 200)
  t.strictSame((await node.newest(2)).map((change) => 'writeEnd' in change), [false, false])
})
