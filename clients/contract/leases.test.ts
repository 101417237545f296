import type { Test } from 'tap'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { adapterOf, startSharedNode, testWriters } from './case.ts'
import { FaultProxy, hangUp, loseResponse, respond, silence } from './fault-proxy.ts'
import { Handle } from './handle.ts'
import { languages, type Language } from './languages.ts'
import type { Replica, Step } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const collection = 'settings'
const available = languages.filter(({ missing }) => missing === false)
/** With this time, a lease outlasts a pause of seven seconds on a busy machine. */
const ttlSeconds = 15

function keysPath ({ name }: Tenant): string {
  return `/tenants/${encodeURIComponent(name)}/collections/settings/keys`
}

async function read (tenant: Tenant, key: string): Promise<any> {
  const { status, body } = await node.get(`${keysPath(tenant)}/${encodeURIComponent(key)}`)
  return status === 404 ? null : body
}

/** Waits until the server has counted this time. */
async function elapse (tenant: Tenant, seconds: number): Promise<void> {
  await node.put(`${keysPath(tenant)}/timer`, { data: 1, ttlSeconds: seconds })
  await waitFor(async () => await read(tenant, 'timer') === null, 'the timer', 60)
}

async function changesOf (replica: Replica): Promise<Step['changes']> {
  await replica.reached(node.app.database.revision)
  return (await replica.steps()).flatMap(({ changes }) => changes)
}

/** The released record `Change` of Java cannot get components for an expiry. */
function inChange ({ name }: Language, expiry: object): object {
  return name === 'Java' ? {} : expiry
}

async function queueOf (tenant: Tenant): Promise<string[]> {
  const { keys } = (await node.get(`${keysPath(tenant)}?prefix=${encodeURIComponent(Handle.lock)}`)).body
  return keys.sort((a: any, b: any) => a.revision - b.revision).map(({ key }: any) => key)
}

interface Contender {
  handle: Handle
  key: string
  acquired: Promise<{ token: number, key: string, condition: object }>
  hasAcquired: boolean
}

/** Resolves when the contender is in the queue. */
async function contend (
  t: Test, adapter: Adapter, tenant: Tenant, { url = node.url, call = 'lock', ...options }: Record<string, any> = {}
): Promise<Contender> {
  const before = await queueOf(tenant)
  const handle = new Handle(t, adapter, tenant, [url])
  const contender = { handle, key: '', acquired: handle.call(call, options), hasAcquired: false }
  contender.acquired.then(() => { contender.hasAcquired = true }, () => {})
  await waitFor(async () => {
    contender.key = (await queueOf(tenant)).find((key) => !before.includes(key)) ?? ''
    return contender.key !== ''
  }, 'the key of the contender')
  return contender
}

function followedKeys ({ requests, url }: FaultProxy): (string | null)[] {
  return requests.filter((request) => request.url.startsWith('/changes?')).map((request) => new URL(request.url, url).searchParams.get('key'))
}

testWriters('sets, keeps and removes the time of a key', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const place = { collection, key: 'debug' }
  await replica.call('put', { ...place, text: '{}', ttlSeconds: 600 })
  const stored = await read(tenant, 'debug')
  const expiresAt = Date.parse(stored.expiresAt)
  t.equal(stored.ttlSeconds, 600)
  t.strictSame(await changesOf(replica), [{ type: 'put', ...place, text: '{}', ...inChange(language, { expiresAt }) }])
  t.equal((await replica.call('dump')).collections.settings.debug.expiresAt, expiresAt)
  t.equal((await adapter.call('fetch', { urls: [node.url], tenant: tenant.name, ...place })).expiresAt, expiresAt)
  await replica.call('patch', { ...place, text: '{"a":1}' })
  t.equal((await read(tenant, 'debug')).expiresAt, stored.expiresAt)
  await replica.call('patch', { ...place, text: '{"a":2}', ttlSeconds: 900, message: 'longer' })
  t.equal((await read(tenant, 'debug')).ttlSeconds, 900)
  await replica.call('transaction', { body: { then: [{ tenant: tenant.name, ...place, data: 1, ttlSeconds: 700 }] } })
  t.equal((await read(tenant, 'debug')).ttlSeconds, 700)
  await replica.reached((await replica.call('put', { ...place, text: '1' })).revision)
  t.equal((await replica.call('dump')).collections.settings.debug.expiresAt, undefined)
})

testWriters('keeps a permanent value, and follows its return', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const place = { collection, key: 'debug' }
  const permanent = '{"a":1.0,"data":"é"}'
  await replica.call('put', { ...place, text: permanent })
  await replica.reached((await replica.call('put', { ...place, text: '{}', ttlSeconds: 600, keepPrevious: true })).revision)
  t.equal((await replica.call('dump')).collections.settings.debug.text, '{}')
  t.equal((await adapter.call('fetch', { urls: [node.url], tenant: tenant.name, ...place })).text, '{}')
  await replica.call('patch', { ...place, text: '{"b":2}', ttlSeconds: 1, keepPrevious: true })
  await waitFor(async () => (await read(tenant, 'debug')).ttlSeconds === undefined, 'the return', 60)
  t.equal((await changesOf(replica)).at(-1)!.text, permanent)
})

testWriters('reports an expiry, also if an inherited value returns', async (t, adapter, language) => {
  const parent = await Tenant.create(node)
  await node.request('PUT', `/tenants/${parent.name}/collections/settings/sharing`)
  const child = new Tenant(node, `${parent.name}/web`)
  await node.post('/tenants', { name: child.name })
  await node.post(`/tenants/${encodeURIComponent(child.name)}/collections`, { name: collection })
  const replica = await adapter.open(t, { urls: [node.url], tenant: child.name, inherit: true })
  // A slow replica can receive a put and its expiry in one step, so the keys must exist before.
  for (const key of ['first', 'own']) await child.put(key, 2)
  await changesOf(replica)
  for (const key of ['first', 'own']) await replica.call('put', { collection, key, text: '2', ttlSeconds: 1 })
  await waitFor(async () => await read(child, 'first') === null && await read(child, 'own') === null, 'the expiry')
  const expired = (await changesOf(replica)).filter(({ text }) => text !== '2')
  t.strictSame(expired, [
    { type: 'put', collection, key: 'first', text: '1', ...inChange(language, { expired: true }) },
    { type: 'delete', collection, key: 'own', ...inChange(language, { expired: true }) },
  ])
})

testWriters('stores times and leases in a file that all client libraries read', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const options = { tenant: tenant.name, folder: tempDir(t) }
  const lease = await new Handle(t, adapter, tenant).call('lease', { ttlSeconds: 600 })
  const writer = await adapter.open(t, { urls: [node.url], ...options })
  await writer.call('put', { collection, key: 'debug', text: '1', ttlSeconds: 600 })
  await writer.reached((await writer.call('put', { collection, key: 'alive', text: '1', lease })).revision)
  const { collections } = await writer.call('dump')
  await writer.close()
  t.equal(collections.settings.alive.lease, lease)
  for (const language of available) {
    const reader = await adapterOf(language).open(t, { urls: [`http://127.0.0.1:${await freePort()}`], ...options })
    t.strictSame((await reader.call('dump')).collections, collections, language.name)
    await reader.close()
  }
})

testWriters('renews a lease past a silent node, and deletes its keys when it is revoked', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  const proxies = [await FaultProxy.open(t, node.url), await FaultProxy.open(t, node.url)]
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const handle = new Handle(t, adapter, tenant, proxies.map(({ url }) => url))
  const lease = await handle.call('lease', { ttlSeconds, description: 'web "1"' })
  proxies.find(({ requests }) => requests.length > 0)!.fault = silence
  await replica.call('put', { collection, key: 'alive', text: '1', lease })
  await replica.call('patch', { collection, key: 'first', text: '{}', lease })
  await elapse(tenant, ttlSeconds + 1)
  t.equal(await handle.call('isHeld'), true)
  const listed = (await new Handle(t, adapter, tenant).call('leases')).find(({ id }: any) => id === lease)
  t.strictSame({ ...listed, keys: listed.keys.sort() }, { id: lease, ttlSeconds, description: 'web "1"', keys: ['alive', 'first'] })
  await changesOf(replica)
  for (const proxy of proxies) proxy.fault = null
  await handle.call('release')
  t.equal(await handle.call('lost'), 'CLOSED')
  const deleted = (await changesOf(replica)).sort((a, b) => a.key < b.key ? -1 : 1)
  t.strictSame(deleted, ['alive', 'first'].map((key) => ({ type: 'delete', collection, key, ...inChange(language, { lease }) })))
  await t.rejects(replica.call('put', { collection, key: 'alive', text: '1', lease }), { code: 'LEASE_NOT_FOUND' })
})

testWriters('reports a lease that the server has ended, or that only a proxy confirms', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const [revoked, unconfirmed] = [new Handle(t, adapter, tenant), new Handle(t, adapter, tenant, [proxy.url])]
  await node.request('DELETE', `/leases/${await revoked.call('lease', { ttlSeconds })}`)
  await unconfirmed.call('lease', { ttlSeconds })
  proxy.fault = respond(200, '{"status":"maintenance"}')
  t.equal(await revoked.call('lost'), 'LEASE_NOT_FOUND')
  t.equal(await unconfirmed.call('lost'), 'LEASE_UNCONFIRMED')
})

testWriters('serves waiters of all libraries in order, and wakes only the next one', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const adapters = [adapter, ...available.filter(({ onlyReads }) => !onlyReads).map(adapterOf), adapter]
  const proxies = await Promise.all(adapters.map(() => FaultProxy.open(t, node.url)))
  const queue: Contender[] = []
  // With this time, there are no renewals during the test.
  for (const [at, each] of adapters.entries()) {
    queue.push(await contend(t, each, tenant, { url: proxies[at]!.url, ttlSeconds: 900 }))
  }
  await waitFor(() => proxies.slice(1).every((proxy) => followedKeys(proxy).length > 0), 'the feeds')
  t.strictSame(proxies.slice(1).map(followedKeys), queue.slice(0, -1).map(({ key }) => [key]))
  const requestCounts = (): number[] => proxies.map(({ requests }) => requests.length)
  const idle = requestCounts()
  let previous = 0
  for (const [at, { handle, acquired, key }] of queue.entries()) {
    const { token } = await acquired
    matches(t, await read(tenant, key), { revision: token, data: { host: /./, pid: adapters[at]!.process.pid } })
    t.ok(token > previous)
    t.equal(await handle.call('isHeld'), true)
    t.strictSame(queue.map(({ hasAcquired }) => hasAcquired), queue.map((_, other) => other <= at))
    t.strictSame(requestCounts().slice(at + 1), idle.slice(at + 1), 'the other waiters send no request')
    previous = token
    await handle.call('release')
    t.equal(await handle.call('isHeld'), false)
  }
  t.strictSame(await queueOf(tenant), [])
})

testWriters('keeps waiting if the waiter before it leaves the queue', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const holder = await contend(t, adapter, tenant)
  const leaver = await contend(t, adapter, tenant, { ttlSeconds: 900 })
  const waiter = await contend(t, adapter, tenant, { url: proxy.url })
  t.equal(await new Handle(t, adapter, tenant).call('lock', { wait: false }), null)
  await leaver.handle.call('release')
  await t.rejects(leaver.acquired, { code: /^(AbortError|CancellationException)$/ })
  await waitFor(() => followedKeys(proxy).includes(holder.key), 'the feed of the holder')
  t.strictSame(await queueOf(tenant), [holder.key, waiter.key])
  t.equal(waiter.hasAcquired, false)
  await holder.handle.call('release')
  t.equal((await waiter.acquired).key, waiter.key)
})

testWriters('tells a holder that is cut off before the next one gets the lock', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const writeAs = async ({ acquired }: Contender, data: string): Promise<boolean> => {
    const body = { compare: [(await acquired).condition], then: [{ tenant: tenant.name, collection, key: 'result', data }] }
    return (await replica.call('transaction', { body })).succeeded
  }
  const holder = await contend(t, adapter, tenant, { url: proxy.url, ttlSeconds })
  const next = await contend(t, adapter, tenant)
  t.equal(await writeAs(holder, 'holder'), true)
  proxy.fault = silence
  proxy.freeze()
  t.equal(await Promise.race([holder.handle.call('lost'), next.acquired]), 'LEASE_UNCONFIRMED')
  t.equal(await holder.handle.call('isHeld'), false)
  t.equal(await writeAs(next, 'next'), true)
  t.equal(await writeAs(holder, 'late'), false)
  t.equal((await read(tenant, 'result')).data, 'next')
})

testWriters('loses a lock whose key is deleted, also while its feed is interrupted', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  for (const isInterrupted of [false, true]) {
    const { handle, acquired, key } = await contend(t, adapter, tenant, { url: proxy.url, ttlSeconds: 900 })
    await acquired
    await waitFor(() => followedKeys(proxy).includes(key), 'the feed')
    if (isInterrupted) proxy.freeze()
    await tenant.delete(key)
    if (isInterrupted) proxy.disconnect()
    t.equal(await handle.call('lost'), 'LOCK_LOST')
  }
})

testWriters('joins the queue again after an outage has ended the lease of a waiter', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const holder = await contend(t, adapter, tenant)
  const waiter = await contend(t, adapter, tenant, { url: proxy.url, ttlSeconds })
  await waitFor(() => followedKeys(proxy).length > 0, 'the feed')
  proxy.fault = hangUp
  proxy.disconnect()
  await waitFor(async () => await read(tenant, waiter.key) === null, 'the end of the lease', 60)
  await holder.handle.call('release')
  proxy.fault = null
  const { key } = await waiter.acquired
  t.strictSame(await queueOf(tenant), [key])
})

testWriters('takes a free lock despite lost responses and keys that are not contenders', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  await tenant.put(`${Handle.lock}/0123456789abcdef`, 'without a lease')
  await new Handle(t, adapter, tenant).call('lock', { name: `${Handle.lock}/inner` })
  const seen = new Set<string>()
  proxy.fault = (exchange) => {
    const { method, url } = exchange.request
    if (method === 'GET' || seen.has(url!)) proxy.forward(exchange)
    else loseResponse(exchange)
    seen.add(url!)
  }
  const { key } = await new Handle(t, adapter, tenant, [proxy.url]).call('lock', { wait: false, text: '"me"' })
  t.equal((await read(tenant, key)).data, 'me')
  await t.rejects(new Handle(t, adapter, tenant).call('lock', { collection: 'missing' }), { code: 'COLLECTION_NOT_FOUND' })
})

testWriters('reads and follows the leader of an election', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const observer = new Handle(t, adapter, tenant)
  const leaders: unknown[] = []
  const expectLeader = async (leader: unknown): Promise<void> => {
    leaders.push(leader)
    t.strictSame(await observer.call('leader'), leader)
    await waitFor(async () => (await observer.call('observed')).length >= leaders.length, 'the observer')
    t.strictSame(await observer.call('observed'), leaders)
  }
  await observer.call('observe')
  await expectLeader(null)
  const texts = ['{"weight":1.50}', '"b"']
  const candidates: Contender[] = []
  for (const text of texts) candidates.push(await contend(t, adapter, tenant, { call: 'campaign', text }))
  for (const [at, { handle, acquired }] of candidates.entries()) {
    await expectLeader({ text: texts[at], token: (await acquired).token })
    await handle.call('release')
  }
  await expectLeader(null)
})
