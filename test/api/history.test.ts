import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type ApiResponse } from '../support/node.ts'
import { assertInvalidField, assertProblem } from '../support/responses.ts'
import { waitFor } from '../support/wait-for.ts'

const values = ({ body }: ApiResponse): unknown[] => body.changes.map(({ data }: { data?: unknown }) => data)

test('returns the history of a key, newest first, in pages', async (t) => {
  const client = await startNodeWithCollection(t)
  const url = `${keysPath}/colour`
  for (const data of ['red', 'green', 'blue']) {
    await client.put(url, { data, message: `Try ${data}` })
    await client.put(`${keysPath}/colours`, { data: 'other key' })
  }
  await client.delete(url, { 'changewell-message': 'Großer Fehler' })
  const whole = await client.get(`${url}/history`)
  t.strictSame(values(whole), [undefined, 'blue', 'green', 'red'])
  t.strictSame(whole.body.changes.map(({ message }: { message: string }) => message), ['Großer Fehler', 'Try blue', 'Try green', 'Try red'])
  t.equal(whole.body.next, null)
  const first = await client.get(`${url}/history?limit=3`)
  t.strictSame(values(first), [undefined, 'blue', 'green'])
  t.strictSame(values(await client.get(`${url}/history?limit=3&before=${first.body.next}`)), ['red'])
  assertProblem(t, await client.get(`${keysPath}/missing/history`), 404, 'KEY_NOT_FOUND')
  assertProblem(t, await client.get('/tenants/acme/collections/missing/keys/k/history'), 404, 'COLLECTION_NOT_FOUND')
  assertProblem(t, await client.get('/tenants/missing/collections/c/keys/k/history'), 404, 'TENANT_NOT_FOUND')
})

test('reads values, lists and snapshots at an earlier revision or time', async (t) => {
  const client = await startNodeWithCollection(t)
  const url = `${keysPath}/colour`
  const { revision, timestamp } = (await client.put(url, { data: 'red' })).body
  await waitFor(() => new Date().toISOString() > timestamp, 'a later millisecond')
  await client.put(url, { data: 'blue' })
  await client.put(`${keysPath}/size`, { data: 5 })
  for (const query of [`revision=${revision}`, `at=${timestamp}`]) {
    const found = await client.get(`${url}?${query}`)
    t.strictSame(found.body, { key: 'colour', revision, timestamp, data: 'red' })
    t.equal(found.headers['changewell-revision'], String(revision))
    t.strictSame((await client.get(`${keysPath}?${query}`)).body, { keys: [found.body], next: null })
    const lines = (await client.get(`/snapshot?${query}`)).text.trim().split('\n').map((line) => JSON.parse(line))
    matches(t, lines[0], { dump: { revision, timestamp } })
    t.strictSame(lines.filter(({ entry }) => entry !== undefined).map(({ entry }) => [entry.key, entry.data]), [['colour', 'red']])
  }
  assertProblem(t, await client.get(`${url}?revision=${revision - 1}`), 404, 'KEY_NOT_FOUND')
  assertProblem(t, await client.get(`${url}?revision=999`), 404, 'REVISION_NOT_FOUND', { revision: 999 })
  assertProblem(t, await client.get(`${url}?at=2020-01-01T00:00Z`), 404, 'TENANT_NOT_FOUND')
  assertInvalidField(t, await client.get(`${url}?at=yesterday`), 'at', /time zone/)
  assertInvalidField(t, await client.get(`${url}?at=${timestamp}&revision=1`), 'at', /cannot be combined/)
})

test('reads a value that was written before the trimmed history', async (t) => {
  const client = await startNodeWithCollection(t)
  await client.put(`${keysPath}/old`, { data: 'old' })
  for (let at = 0; at < 20; at++) await client.put(`${keysPath}/other`, { data: at })
  await client.put('/cluster/settings', { historyChanges: 5 })
  const trimmed = () => waitFor(() => client.app.database.usage.total().historyChanges === 5, 'the history to be trimmed')
  await trimmed()
  const { revision } = (await client.put(`${keysPath}/old`, { data: 'new' })).body
  await trimmed()
  t.equal((await client.get(`${keysPath}/old?revision=${revision - 1}`)).body.data, 'old')
  t.strictSame(values(await client.get(`${keysPath}/old/history`)), ['new', 'old'])
  const gone = await client.get(`${keysPath}/old?revision=4`)
  assertProblem(t, gone, 410, 'REVISION_TRIMMED')
  t.equal((await client.get(`${keysPath}/old?revision=${gone.body.oldest}`)).body.data, 'old')
  assertProblem(t, await client.get(`${keysPath}/old?at=2020-01-01T00:00Z`), 410, 'TIME_TRIMMED')
})

test('reverts a key, a collection and a tenant in one atomic write', async (t) => {
  const client = await startNodeWithCollection(t)
  await client.put(`${keysPath}/a`, { data: 1 })
  const { revision } = (await client.put(`${keysPath}/b`, { data: { deep: [1, 2] } })).body
  await client.put(`${keysPath}/a`, { data: 2 })
  await client.put(`${keysPath}/b`, { data: 3 })
  await client.put(`${keysPath}/c`, { data: 4 })
  const revert = (body: object) => client.post('/tenants/acme/revert', body)

  const key = { collection: 'settings', key: 'a' }
  const preview = await revert({ revision, ...key, dryRun: true })
  const changes = [{ type: 'put', tenant: 'acme', ...key, before: 2, data: 1 }]
  const { plan } = preview.body
  t.strictSame(preview.body, { from: revision, previous: 7, revision: 7, plan, notes: [], changes })
  t.equal((await client.get(`${keysPath}/a`)).body.data, 2, 'a dry run changes nothing')
  const done = { from: revision, previous: 7, revision: 8, plan, notes: [], changes }
  t.strictSame((await revert({ revision, ...key, plan })).body, done)
  t.equal((await client.get(`${keysPath}/a`)).body.data, 1)
  await client.put(`${keysPath}/a`, { data: 5 })
  assertProblem(t, await revert({ revision, ...key, plan }), 412, 'PLAN_OUTDATED')
  t.equal((await client.get(`${keysPath}/a`)).body.data, 5, 'nothing was written')

  await client.post('/tenants/acme/collections', { name: 'new' })
  const deletion = await revert({ revision, dryRun: true })
  matches(t, deletion.body.changes.at(-1), { type: 'collection-delete', collection: 'new' })
  await client.put('/tenants/acme/collections/new/keys/d', { data: 6 })
  assertProblem(t, await revert({ revision, plan: deletion.body.plan }), 412, 'PLAN_OUTDATED')

  await revert({ revision, message: 'Undo the release' })
  t.strictSame((await client.get(keysPath)).body.keys.map(({ key, data }: { key: string, data: unknown }) => [key, data]), [['a', 1], ['b', { deep: [1, 2] }]])
  t.strictSame((await client.newest(3)).map(({ message }) => message), Array(3).fill('Undo the release'))
  t.strictSame((await revert({ revision, plan })).body.changes, [], 'a repeated revert changes nothing')
  assertInvalidField(t, await revert({}), '/revision')
  assertInvalidField(t, await revert({ revision, key: 'a' }), '/collection')
  assertProblem(t, await revert({ revision: 1, collection: 'settings' }), 404, 'COLLECTION_NOT_FOUND')
})

test('reverts tenants whose parents or names have changed', async (t) => {
  const client = await startNode(t)
  const create = async (tenant: string, data: string): Promise<number> => {
    await client.post('/tenants', { name: tenant })
    const url = `/tenants/${encodeURIComponent(tenant)}/collections`
    await client.post(url, { name: 'c' })
    return (await client.put(`${url}/c/keys/k`, { data })).body.revision
  }
  const rename = (from: string, to: string) => client.request('PUT', `/tenants/${encodeURIComponent(from)}`, { name: to })
  const valueOf = async (tenant: string) => (await client.get(`/tenants/${encodeURIComponent(tenant)}/collections/c/keys/k`)).body.data

  await create('t1', 'parent')
  const revision = await create('t1/x', 'old')
  await client.delete('/tenants/t1%2Fx?recursive=true')
  await rename('t1', 't2')
  await create('t1', 'other team')
  await create('t1/x', 'other team')
  t.equal((await client.post('/tenants/t2/revert', { revision })).status, 200)
  t.strictSame([await valueOf('t2/x'), await valueOf('t1/x')], ['old', 'other team'], 'the renamed parent gets its tenant back')

  await create('u', 'parent')
  await create('u/a', 'a')
  const both = await create('u/b', 'b')
  await client.delete('/tenants/u%2Fa?recursive=true')
  await rename('u/b', 'u/a')
  for (const dryRun of [true, false]) {
    assertProblem(t, await client.post('/tenants/u/revert', { revision: both, dryRun }), 409, 'TENANT_EXISTS')
  }
  await client.delete('/tenants/u?recursive=true')
  for (const dryRun of [true, false]) {
    assertProblem(t, await client.post('/tenants/u%2Fb/revert', { revision: both, dryRun }), 404, 'TENANT_NOT_FOUND')
  }
  assertInvalidField(t, await client.get('/tenants/t2/collections/c/keys/k?at=2026-02-30T00:00Z'), 'at')
})

test('restores a deleted tenant with its history', async (t) => {
  const client = await startNode(t)
  for (const name of ['acme', 'acme/web']) await client.post('/tenants', { name })
  await client.post('/tenants/acme%2Fweb/collections', { name: 'settings' })
  const url = '/tenants/acme%2Fweb/collections/settings/keys/port'
  await client.put(url, { data: 80 })
  await client.put(url, { data: 443 })
  for (let round = 0; round < 2; round++) {
    const revision = await client.revision()
    await client.delete('/tenants/acme?recursive=true')
    t.strictSame(values(await client.get(`${url}/history`)).slice(0, 2), round === 0 ? [443, 80] : [443, 443], 'the history of a deleted key')
    t.equal((await client.post('/tenants/acme/revert', { revision })).status, 200)
    t.equal((await client.get(url)).body.data, 443)
  }
  t.strictSame(values(await client.get(`${url}/history`)), [443, 443, 443, 80])
  const { next } = (await client.get(`${url}/history?limit=2`)).body
  t.strictSame(values(await client.get(`${url}/history?limit=2&before=${next}`)), [443, 80])
})

test('a revert uses the current names of renamed tenants', async (t) => {
  const client = await startNode(t)
  const key = (tenant: string): string => `/tenants/${tenant}/collections/c/keys/k`
  const create = async (name: string, data: string): Promise<void> => {
    await client.post('/tenants', { name })
    await client.post(`/tenants/${name}/collections`, { name: 'c' })
    await client.put(key(name), { data })
  }
  await create('staging', 'old')
  const revision = await client.revision()
  await client.put(key('staging'), { data: 'production' })
  await client.put('/tenants/staging', { name: 'production' })
  assertProblem(t, await client.post('/tenants/staging/revert', { revision }), 404, 'TENANT_NOT_FOUND')
  await create('staging', 'new')
  assertProblem(t, await client.post('/tenants/staging/revert', { revision }), 404, 'TENANT_NOT_FOUND')
  t.equal((await client.get(key('production'))).body.data, 'production')
  t.equal((await client.post('/tenants/production/revert', { revision })).status, 200)
  t.equal((await client.get(key('production'))).body.data, 'old')
  t.equal((await client.get(key('staging'))).body.data, 'new')
})

test('history limits of one tenant do not affect earlier states of others', async (t) => {
  const client = await startNodeWithCollection(t)
  await client.put(`${keysPath}/k`, { data: 1 })
  const revision = await client.revision()
  await client.put(`${keysPath}/k`, { data: 2 })
  for (let round = 0; round < 2; round++) {
    await client.post('/tenants', { name: 'noisy' })
    await client.post('/tenants/noisy/collections', { name: 'c' })
    for (let at = 0; at < 5; at++) await client.put('/tenants/noisy/collections/c/keys/k', { data: at })
    if (round === 0) await client.delete('/tenants/noisy?recursive=true')
  }
  await client.put('/cluster/settings', { tenants: [{ tenant: 'noisy', historyChanges: 1 }] })
  await waitFor(() => client.app.database.gaps.size > 0, 'the history of the tenant to be trimmed')
  t.equal((await client.get(`${keysPath}/k?revision=${revision}`)).body.data, 1)
  t.equal((await client.post('/tenants/acme/revert', { revision })).status, 200)
  const { until } = [...client.app.database.gaps.values()].at(-1)!
  assertProblem(t, await client.get(`/tenants/noisy/collections/c/keys/k?revision=${until - 1}`), 410, 'REVISION_TRIMMED')
  assertProblem(t, await client.get('/tenants/acme/collections/missing/keys/k/history'), 404, 'COLLECTION_NOT_FOUND')
})
