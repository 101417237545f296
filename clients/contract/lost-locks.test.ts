import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { createDataDirectory } from '../../plugins/raft/new-cluster.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { bearer, files } from '../../test/auth/files.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { startSharedNode, testWriters } from './case.ts'
import { FaultProxy, hangUp } from './fault-proxy.ts'
import { Handle } from './handle.ts'
import { Tenant } from './tenant.ts'

const policy = { identities: { admin: { read: ['*'], write: ['*'], admin: true } } }
const [node, guarded] = await Promise.all([startSharedNode(), startNode(t, files(t, { tokens: ['admin'], policy }).config)])
await waitFor(() => [node, guarded].every(({ app }) => app.database.clusterVersion >= 3), 'cluster version 3')

/** The backup is older than all locks. */
const backup = (await node.app.inject('/backup')).rawPayload
const dataDir = join(tempDir(t), 'data')
await createDataDirectory(dataDir, (store) => restoreBackup(store, readBackup(Readable.from([backup]))))
const restored = await startNode(t, { dataDir })

/** With this time, no lease ends during a test. */
const ttlSeconds = 900
let roots = 0

async function send (method: 'POST' | 'PUT' | 'DELETE', path: string, body?: object): Promise<any> {
  const response = await node.request(method, path, body)
  if (response.status >= 300) throw new Error(response.text)
  return response.body
}

const pathOf = (name: string): string => `/tenants/${encodeURIComponent(name)}`
const addCollection = (name: string): Promise<unknown> => send('POST', `${pathOf(name)}/collections`, { name: 'settings' })
const rename = (from: string, name: string): Promise<unknown> => send('PUT', pathOf(from), { name })

async function create (...names: string[]): Promise<void> {
  for (const name of names) {
    await send('POST', '/tenants', { name })
    await addCollection(name)
  }
}

async function swap (one: string, other: string): Promise<void> {
  await rename(one, `${one}-old`)
  await rename(other, one)
}

interface Scene {
  root: string
  /** `{root}/live` */
  tenant: Tenant
  key: string
}

interface Disturbance {
  apply: (scene: Scene) => Promise<unknown>
  message: RegExp
  /** The message for a holder that learns of the loss later, if it differs. */
  lateMessage?: RegExp
}

/** After each of these, the tenant has the collection again, without a key of the holder. */
const disturbances: Record<string, Disturbance> = {
  'a swap of its tenant': {
    async apply ({ root, tenant }) {
      await create(`${root}/next`)
      await swap(tenant.name, `${root}/next`)
    },
    message: /^The tenant (\S+) was renamed to \1-old\.$/,
  },
  'a swap of an ancestor': {
    async apply ({ root }) {
      await create(`${root}-next`, `${root}-next/live`)
      await swap(root, `${root}-next`)
    },
    message: /^The tenant (\S+)\/live was renamed to \1-old\/live\.$/,
  },
  'the deletion of its key': { apply: ({ tenant, key }) => tenant.delete(key), message: /^The key .* was deleted\.$/ },
  'a put of its key': { apply: ({ tenant, key }) => tenant.put(key, 1), message: /^The key .* was overwritten\.$/ },
  'the deletion of its collection': {
    async apply ({ tenant }) {
      await send('DELETE', `${pathOf(tenant.name)}/collections/settings?recursive=true`)
      await addCollection(tenant.name)
    },
    message: /^The collection settings was deleted/,
    lateMessage: /^The collection settings was deleted and created again\.$/,
  },
  'the deletion of its tenant': {
    async apply ({ tenant }) {
      await send('DELETE', `${pathOf(tenant.name)}?recursive=true`)
      await create(tenant.name)
    },
    message: /^The tenant \S+ was (deleted|replaced by a new one)\.$/,
    lateMessage: /^The tenant \S+ was replaced by a new one\.$/,
  },
}

interface Holder extends Scene {
  handle: Handle
  proxy: FaultProxy
  condition: object
}

/** Resolves when a holder in a new tenant follows its key. */
async function hold (t: Test, adapter: Adapter, options = { ttlSeconds }): Promise<Holder> {
  const root = `root-${++roots}`
  const tenant = new Tenant(node, `${root}/live`)
  await create(root, tenant.name)
  const proxy = await FaultProxy.open(t, node.url)
  const handle = new Handle(t, adapter, tenant, [proxy.url])
  const { key, condition } = await handle.call('lock', options)
  await waitFor(() => proxy.positions.length > 0, 'the feed')
  return { root, tenant, key, condition, handle, proxy }
}

function cutOff ({ proxy }: Holder): void {
  proxy.fault = hangUp
  proxy.disconnect()
}

async function lossOf (handle: Handle): Promise<string> {
  return `${await handle.call('lost')}: ${await handle.call('lossMessage')}`
}

async function isFenced ({ condition }: Holder): Promise<boolean> {
  return !(await send('POST', '/transactions', { compare: [condition] })).succeeded
}

for (const [name, { apply, message, lateMessage = message }] of Object.entries(disturbances)) {
  testWriters(`names ${name} as the cause of a loss`, async (t, adapter) => {
    const holder = await hold(t, adapter)
    await apply(holder)
    t.equal(await holder.handle.call('lost'), 'LOCK_LOST')
    matches(t, await holder.handle.call('lossMessage'), message)
  })

  testWriters(`waits for a holder that is cut off during ${name}`, async (t, adapter) => {
    const holder = await hold(t, adapter)
    const next = new Handle(t, adapter, holder.tenant)
    cutOff(holder)
    await apply(holder)
    t.equal(await next.call('lock', { wait: false }), null)
    t.equal(await isFenced(holder), true)
    holder.proxy.fault = null
    t.equal(await holder.handle.call('lost'), 'LOCK_LOST')
    matches(t, await holder.handle.call('lossMessage'), lateMessage)
    t.equal(await next.call('lock', { wait: false }), null, 'the holder may still be stopping')
    await Promise.all([next.call('lock'), holder.handle.call('release')])
    t.equal(await next.call('isHeld'), true)
  })
}

testWriters('has one holder after a rename and back that the holder has missed', async (t, adapter) => {
  const holder = await hold(t, adapter)
  const { root, tenant } = holder
  cutOff(holder)
  await disturbances['a swap of an ancestor']!.apply(holder)
  const next = new Handle(t, adapter, tenant)
  t.equal(await next.call('lock', { wait: false }), null)
  await rename(root, `${root}-next`)
  await rename(`${root}-old`, root)
  t.equal(await next.call('lock', { wait: false }), null)
  t.equal(await isFenced(holder), false)
})

testWriters('keeps the lock if the tenant gets the name that it has', async (t, adapter) => {
  const { tenant, handle, proxy } = await hold(t, adapter)
  await rename(tenant.name, tenant.name)
  await waitFor(() => proxy.positions.length > 1, 'the next feed')
  t.equal(await handle.call('isHeld'), true)
})

testWriters('names a revoked lease and a lost connection as the cause of a loss', async (t, adapter) => {
  const [revoked, lonely] = [await hold(t, adapter), await hold(t, adapter, { ttlSeconds: 10 })]
  cutOff(lonely)
  await send('DELETE', `/leases/${revoked.key.slice(-16)}`)
  t.match(await lossOf(revoked.handle), /^LOCK_LOST: The lease \w+ was revoked\.$/)
  t.match(await lossOf(lonely.handle), /^LEASE_UNCONFIRMED: .* not renewed in time\. No node has responded\./)
})

testWriters('names a revoked token as the cause of a loss', async (t, adapter, { name }) => {
  const admin = bearer('admin')
  await guarded.post('/tenants', { name }, admin)
  await guarded.post(`/tenants/${name}/collections`, { name: 'settings' }, admin)
  const tokenName = name.toLowerCase()
  const { body } = await guarded.post('/tokens', { name: tokenName, read: [name], write: [name] }, admin)
  const handle = new Handle(t, adapter, new Tenant(guarded, name))
  await handle.call('lock', { ttlSeconds: 10, token: body.secret })
  await guarded.request('DELETE', `/tokens/${tokenName}`, undefined, admin)
  t.match(await lossOf(handle), /^LEASE_UNCONFIRMED: .* The credentials were revoked or have expired\./)
})

testWriters('names a restore as the cause of a loss', async (t, adapter) => {
  const { handle, proxy } = await hold(t, adapter)
  proxy.target = restored.url
  proxy.disconnect()
  t.match(await lossOf(handle), /^LEASE_NOT_FOUND: The cluster was restored or replaced/)
})

testWriters('elects a leader in an inherited collection, apart from the leader of the parent', async (t, adapter) => {
  const parent = await Tenant.create(node)
  await send('PUT', `/tenants/${parent.name}/collections/settings/sharing`)
  const child = new Tenant(node, `${parent.name}/web`)
  await send('POST', '/tenants', { name: child.name })
  await new Handle(t, adapter, parent).call('campaign', { text: '"parent"' })
  const observer = new Handle(t, adapter, child)
  const observed = async (count: number): Promise<unknown[]> => {
    await waitFor(async () => (await observer.call('observed')).length >= count, 'the observer')
    return observer.call('observed')
  }
  t.equal(await observer.call('leader'), null)
  await observer.call('observe')
  t.strictSame(await observed(1), [null])
  const { token } = await new Handle(t, adapter, child).call('campaign', { text: '"child"' })
  const leader = { text: '"child"', token }
  t.strictSame(await observed(2), [null, leader])
  await send('DELETE', `${pathOf(child.name)}/collections/settings?recursive=true`)
  t.strictSame(await observed(3), [null, leader, null])
  await t.rejects(observer.call('leader', { collection: 'missing' }), { code: 'COLLECTION_NOT_FOUND' })
})
