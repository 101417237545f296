import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import t from 'tap'
import { bundleOptions } from '../../../test/support/build.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { firstRollingRelease, withoutHistory } from '../../../test/support/release.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { FaultProxy, hangUp } from '../../contract/fault-proxy.ts'
import { Client, openReplica, type Change, type Expiry, type Replica } from '../src/index.ts'

const node = await startNodeWithCollection(t)
await waitFor(async () => (await node.post('/leases', { ttlSeconds: 600 })).status === 201, 'leases')
const options = { url: node.url, tenant: 'acme', consumer: false } as const
const client = new Client(options)

function expiryIn (entry: Expiry | undefined): object {
  return Object.fromEntries(Object.entries(entry!).filter(([name]) => ['ttlSeconds', 'expiresAt', 'lease'].includes(name)))
}

t.test('sets an expiry with put, patch and a transaction, and patch keeps it', async (t) => {
  const lease = await client.lease()
  t.teardown(() => lease.revoke())
  const read = async (): Promise<object> => expiryIn(await client.get('settings', 'key'))
  await client.put('settings', 'key', {}, { ttlSeconds: 600 })
  const expiresAt = Date.parse((await node.get(`${keysPath}/key`)).body.expiresAt)
  t.strictSame(await read(), { ttlSeconds: 600, expiresAt })
  await client.patch('settings', 'key', { a: 1 })
  t.strictSame(await read(), { ttlSeconds: 600, expiresAt })
  for (const given of [lease, lease.id]) {
    await client.patch('settings', 'key', { b: 1 }, { lease: given })
    t.strictSame(await read(), { lease: lease.id })
    await client.put('settings', 'key', {})
    t.strictSame(await read(), {})
    await client.transaction({ then: [{ collection: 'settings', key: 'key', data: {}, lease: given }] })
    t.strictSame(await read(), { lease: lease.id })
    await client.patch('settings', 'key', { c: 1 }, { ttlSeconds: 70 })
    t.equal((await client.get('settings', 'key'))!.ttlSeconds, 70)
  }
  for (const ttlSeconds of [NaN, 0, 1.5]) {
    await t.rejects(client.put('settings', 'key', 1, { ttlSeconds }), { code: 'INVALID_FIELD' }, `put with ${ttlSeconds}`)
    await t.rejects(client.patch('settings', 'key', {}, { ttlSeconds }), { code: 'INVALID_FIELD' }, `patch with ${ttlSeconds}`)
  }
  await client.delete('settings', 'key')
})

t.test('marks the changes that an expiry has caused', async (t) => {
  await node.post('/tenants', { name: 'acme/web' })
  await node.post('/tenants/acme%2Fweb/collections', { name: 'settings' })
  await node.request('PUT', '/tenants/acme/collections/settings/sharing')
  await client.put('settings', 'level', 'info')
  const web = await openReplica({ ...options, tenant: 'acme/web', inherit: true })
  t.teardown(() => web.close())
  const seen: Change[] = []
  web.on('change', ({ changes }) => seen.push(...changes))
  const lease = await web.lease()
  await web.reached((await web.put('settings', 'leased', 1, { lease })).revision)
  await lease.revoke()
  await web.transaction({ then: ['level', 'own'].map((key) => ({ collection: 'settings', key, data: 'debug', ttlSeconds: 2 })) })
  await waitFor(() => seen.filter(({ expired }) => expired).length === 2, 'the expiry')
  const history = (name: string): unknown[] => seen.filter(({ key }) => key === name)
    .map(({ value, expired, ttlSeconds, lease }) => [value, expired, ttlSeconds ?? lease])
  t.strictSame(history('leased'), [[1, false, lease.id], [undefined, false, lease.id]])
  t.strictSame(history('level'), [['debug', false, 2], ['info', true, undefined]])
  t.strictSame(history('own'), [['debug', false, 2], [undefined, true, undefined]])
  t.equal(seen.findLast(({ key }) => key === 'own')!.toJSON().expired, true)
  await client.delete('settings', 'level')
})

t.test('stores expiries in a copy that the previous release can read', { skip: withoutHistory }, async (t) => {
  const folder = tempDir(t)
  const lease = await client.lease({ ttlSeconds: 600 })
  await client.put('settings', 'a', 1, { ttlSeconds: 600 })
  await client.put('settings', 'b', 2)
  await client.put('settings', 'c', 3, { lease })
  const online = await openReplica({ ...options, folder })
  await client.put('settings', 'd', 4, { ttlSeconds: 700 })
  await online.reached((await client.put('settings', 'c', 5)).revision)
  await online.reached((await client.put('settings', 'e', 6, { lease })).revision)
  await online.close()
  const keys = [...'abcde']
  const expected = await Promise.all(keys.map((key) => client.get('settings', key)))
  t.strictSame(expected.map((entry) => entry!.ttlSeconds ?? entry!.lease), [600, undefined, undefined, 700, lease.id])

  const proxy = await FaultProxy.open(t, node.url)
  proxy.fault = hangUp
  const offline = await openReplica({ ...options, url: proxy.url, folder })
  await offline.close()
  for (const replica of [online, offline]) t.strictSame(keys.map((key) => replica.collection('settings').entry(key)), expected)

  const source = tempDir(t)
  execFileSync('tar', ['-xC', source], { input: execFileSync('git', ['archive', firstRollingRelease, 'clients/node/src'], { cwd: project }) })
  const outfile = join(source, 'client.mjs')
  buildSync({ ...bundleOptions, entryPoints: [join(source, 'clients/node/src/index.ts')], outfile })
  const old: Replica = await (await import(outfile)).openReplica({ url: proxy.url, tenant: 'acme', folder })
  await old.close()
  t.strictSame(old.collection('settings').toJSON(), { a: 1, b: 2, c: 5, d: 4, e: 6 })
})
