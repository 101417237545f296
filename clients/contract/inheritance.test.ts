import { copyFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { Random } from '../../test/support/random.ts'
import { seed } from '../../test/support/seed.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { adapterOf, startSharedNode, testClients, testWriters } from './case.ts'
import { entriesOf, type Entry } from './entries.ts'
import { FaultProxy, hangUp, respond } from './fault-proxy.ts'
import { languages } from './languages.ts'
import type { Replica } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const offline = `http://127.0.0.1:${await freePort()}`
const collection = 'settings'

async function share ({ name }: Tenant, isShared = true): Promise<number> {
  const response = await node.request(isShared ? 'PUT' : 'DELETE', `/tenants/${encodeURIComponent(name)}/collections/settings/sharing`)
  if (response.status !== 200) throw new Error(response.text)
  return response.body.revision
}

async function childOf (parent: Tenant, name: string): Promise<Tenant> {
  await node.post('/tenants', { name: `${parent.name}/${name}` })
  return new Tenant(node, `${parent.name}/${name}`)
}

/** Creates a tenant that shares the key `first`, and a child without collections. */
async function createFamily (): Promise<[parent: Tenant, child: Tenant]> {
  const parent = await Tenant.create(node)
  await share(parent)
  return [parent, await childOf(parent, 'production')]
}

/** The feed has the time at which a value was uncovered, and a snapshot has the time at which it was written. */
function withoutTimes (entries: Entry[]): object[] {
  return entries.map(({ timestamp, ...entry }) => entry)
}

async function hasEffectiveData (t: Test, replica: Replica, { name }: Tenant): Promise<void> {
  const expected = withoutTimes(await entriesOf(node.url, name, true))
  await waitFor(async () => isDeepStrictEqual(withoutTimes(await replica.dump()), expected), 'the data', 60).catch(() => {})
  t.strictSame(withoutTimes(await replica.dump()), expected, 'the replica has the effective values')
}

async function changesOf (replica: Replica): Promise<string[]> {
  return (await replica.steps()).flatMap(({ changes }) => changes.map(({ key, text = 'deleted' }) => `${key}: ${text}`))
}

testClients('shows effective values in entries, indexes and steps', async (t, adapter) => {
  const [parent, child] = await createFamily()
  await parent.put('http', { owner: 'ann' })
  const replica = await adapter.open(t, { urls: [node.url], tenant: child.name, inherit: true })
  const ownedBy = (value: string): Promise<string[]> => replica.call('index', { collection, member: 'owner', value })
  t.strictSame(await ownedBy('ann'), ['http'])

  await replica.reached(await child.put('http', { owner: 'bob' }))
  matches(t, await replica.dump(), [{ key: 'first', from: parent.name }, { key: 'http', from: child.name }])
  t.strictSame([await ownedBy('ann'), await ownedBy('bob')], [[], ['http']])

  const shadowed = await parent.put('http', { owner: 'eve' })
  await replica.reached(await parent.put('ключ', 2))
  await replica.reached(await child.delete('http'))
  matches(t, await replica.dump(), [{ key: 'first' }, { key: 'http', from: parent.name, revision: shadowed }, { from: parent.name }])
  t.strictSame([await ownedBy('bob'), await ownedBy('eve')], [[], ['http']])
  t.strictSame(await changesOf(replica), ['http: {"owner":"bob"}', 'ключ: 2', 'http: {"owner":"eve"}'])
})

testClients('reports only real differences when sharing changes', async (t, adapter) => {
  const [top, middle] = await createFamily()
  const bottom = await childOf(middle, 'canary')
  await top.put('same', 2)
  await middle.put('same', 2)
  await middle.put('first', 3)
  await bottom.put('own', 4)
  const replica = await adapter.open(t, { urls: [node.url], tenant: bottom.name, inherit: true })
  for (const [tenant, isShared, changes] of [
    [middle, true, ['first: 3']], [middle, false, ['first: 1']], [top, false, ['first: deleted', 'same: deleted']],
  ] as const) {
    await replica.reached(await share(tenant, isShared))
    await hasEffectiveData(t, replica, bottom)
    t.strictSame((await changesOf(replica)).sort(), changes)
  }
})

testClients('keeps inherited values and their sources on disk, for all client libraries', async (t, adapter) => {
  const [parent, child] = await createFamily()
  await child.put('own', 2)
  const options = { tenant: child.name, inherit: true, folder: tempDir(t) }
  const writer = await adapter.open(t, { ...options, urls: [node.url] })
  await writer.reached(await parent.put('later', 3))
  await writer.close()
  const expected = await entriesOf(node.url, child.name, true)
  matches(t, expected, [{ from: parent.name }, { from: parent.name }, { from: child.name }])
  for (const language of languages.filter(({ missing }) => missing === false)) {
    const reader = await adapterOf(language).open(t, { ...options, urls: [offline] })
    t.strictSame(await reader.dump(), expected, `read by ${language.name}`)
    await reader.close()
  }
  await share(parent, false)
  await hasEffectiveData(t, await adapter.open(t, { ...options, urls: [node.url] }), child)
})

testClients('never opens a file with the other setting for inheritance', async (t, adapter) => {
  const [, child] = await createFamily()
  await child.put('own', 2)
  const copies = await Promise.all([false, true].map(async (inherit) => {
    const folder = tempDir(t)
    await (await adapter.open(t, { urls: [node.url], tenant: child.name, folder, inherit })).close()
    return { inherit, folder, name: readdirSync(folder)[0]! }
  }))
  await Promise.all(copies.map(async ({ inherit, folder, name }, at) => {
    const options = { urls: [offline], tenant: child.name, folder, inherit: !inherit, timeoutMs: 1000 }
    await t.rejects(adapter.open(t, options), { code: 'UNREACHABLE' })
    copyFileSync(join(folder, name), join(folder, copies[1 - at]!.name))
    await t.rejects(adapter.open(t, options), { code: 'UNREACHABLE' }, 'also if the file was renamed')
  }))
})

testWriters('overrides an inherited value only if it is as in the replica', async (t, adapter) => {
  const [parent, child] = await createFamily()
  const replica = await adapter.open(t, { urls: [node.url], tenant: child.name, inherit: true })
  const revisionOfFirst = async (): Promise<number> => (await replica.dump())[0]!.revision
  const put = (ifRevision: number): Promise<{ revision: number }> => replica.call('put', { collection, key: 'first', text: '9', ifRevision })
  const outdated = await revisionOfFirst()
  await replica.reached(await parent.put('first', 2))
  await t.rejects(put(outdated), { code: 'PRECONDITION_FAILED' }, 'the default has changed')
  const inherited = await revisionOfFirst()
  await put(inherited)
  await t.rejects(put(inherited), { code: 'PRECONDITION_FAILED' }, 'the key was overridden')

  await replica.reached((await replica.call('delete', { collection, key: 'first' })).revision)
  await t.rejects(replica.call('delete', { collection, key: 'first' }), { code: 'KEY_NOT_FOUND' })
  const place = { tenant: child.name, collection, key: 'first' }
  const body = { compare: [{ ...place, revision: await revisionOfFirst() }], then: [{ ...place, data: 10 }] }
  matches(t, await replica.call('transaction', { body }), { succeeded: true }, 'the value is uncovered again')
})

testWriters('patches an inherited value into an override, and reads without a replica', async (t, adapter) => {
  const [parent, child] = await createFamily()
  const fetch = (key: string): Promise<unknown> => adapter.call('fetch', { urls: [node.url], tenant: child.name, collection, key })
  const inherited = await parent.put('http', { retries: 1, timeoutMs: 250 })
  t.strictSame(await fetch('http'), { text: '{"retries":1,"timeoutMs":250}', revision: inherited, from: parent.name })
  t.equal(await fetch('missing'), null)
  const replica = await adapter.open(t, { urls: [node.url], tenant: child.name, inherit: true })
  const patch = { collection, key: 'http', text: '{"retries":5}', ifRevision: inherited, message: 'More retries' }
  const { revision } = await replica.call('patch', patch)
  t.strictSame(await fetch('http'), { text: '{"retries":5,"timeoutMs":250}', revision, from: child.name })
})

testClients('refuses data from a server that ignores the request for inherited values', async (t, adapter, { onlyReads }) => {
  const [, child] = await createFamily()
  await child.put('own', 2)
  const proxy = await FaultProxy.open(t, node.url)
  proxy.fault = (exchange) => {
    exchange.request.url = exchange.request.url!.replace(/.inherit=true/, '')
    proxy.forward(exchange)
  }
  const options = { urls: [proxy.url], tenant: child.name }
  await t.rejects(adapter.open(t, { ...options, inherit: true }), { code: 'INHERITANCE_UNSUPPORTED' })
  if (onlyReads) return
  await t.rejects(adapter.call('fetch', { ...options, collection, key: 'own' }), { code: 'INHERITANCE_UNSUPPORTED' })
})

testClients('ignores types of changes that it does not know', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  const revision = await share(tenant)
  await replica.reached(revision)
  const change = { revision, timestamp: new Date().toISOString(), type: 'key-touch', tenant: tenant.name, collection, key: 'first' }
  const lines = [change, { progress: { lastRevision: revision, atEnd: true } }].map((line) => `${JSON.stringify(line)}\n`)
  proxy.nextFault = respond(200, lines.join(''))
  proxy.disconnect()
  await waitFor(() => proxy.nextFault === null, 'the next connection')
  await replica.reached(await tenant.put('second', 2))
  t.strictSame(await changesOf(replica), ['second: 2'])
})

testClients('equals the effective snapshot after random writes, sharing and outages', async (t, adapter) => {
  const random = new Random(seed)
  const [top, middle] = await createFamily()
  const tenants = [top, middle, await childOf(middle, 'canary')]
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenants[2]!.name, inherit: true, folder: tempDir(t) }
  let replica = await adapter.open(t, options)
  for (let round = 0; round < Number(process.env.ROUNDS ?? 4); round++) {
    const outage = random.below(3)
    if (outage === 1) await replica.close()
    if (outage === 2) {
      proxy.fault = hangUp
      proxy.disconnect()
    }
    for (let n = 0; n < 12; n++) {
      const path = `/tenants/${encodeURIComponent(tenants[random.below(3)]!.name)}/collections/settings`
      const key = `${path}/keys/key-${random.below(3)}`
      // Some of these requests fail, for example if the key does not exist.
      const action = random.below(24)
      if (action < 12) await node.put(key, { data: random.below(3) })
      else if (action < 19) await node.delete(key)
      else if (action < 22) await node.request(action === 19 ? 'DELETE' : 'PUT', `${path}/sharing`)
      else if (action === 22) await node.delete(`${path}?recursive=true`)
      else await node.post(path.replace(/\/settings$/, ''), { name: collection })
    }
    proxy.fault = null
    if (outage === 1) replica = await adapter.open(t, options)
    await hasEffectiveData(t, replica, tenants[2]!)
  }
})
