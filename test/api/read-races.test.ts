import t, { type Test } from 'tap'
import type { Operation } from '../../model/types.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

/* Each test makes writes after a read has found its collections, and before it gets their rows. */

// Without a cache, each read needs the store.
const node = await startNode(t, { cacheBytesMax: 0, consulTenant: 'consul/child' })
const { database, raft } = node.app
await waitFor(() => database.clusterVersion >= 2, 'cluster version 2')

async function write (...then: Operation[]): Promise<void> {
  const outcome = await raft.propose({ kind: 'write', compare: [], then })
  if (!outcome.ok) throw new Error(outcome.code)
}

const collection = 'db'
const create = (tenant: string): Operation => ({ type: 'collection-create', tenant, collection })
const drop = (tenant: string): Operation => ({ type: 'collection-delete', tenant, collection, recursive: true })
const share = (tenant: string, shared: boolean): Operation => (
  { type: 'collection-update', tenant, collection, data: Buffer.from(JSON.stringify({ shared })) })
const put = (tenant: string, key: string, data: string): Operation => (
  { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(data)) })
const pair = (tenant: string, data: string): Operation[] => [put(tenant, 'host', data), put(tenant, 'password', data)]
const keysOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections/db/keys`
const dataOf = async (path: string): Promise<unknown> => {
  const { body } = await node.get(path)
  return body.code ?? body.data ?? body.keys.map(({ data }: { data: string }) => data)
}

let families = 0

/** Creates a parent that shares two keys, and a child without a collection. */
async function family (parent = `family-${++families}`): Promise<{ parent: string, child: string }> {
  const child = `${parent}/child`
  await write({ type: 'tenant-create', tenant: parent }, { type: 'tenant-create', tenant: child })
  await write(create(parent), share(parent, true), ...pair(parent, 'old'))
  return { parent, child }
}

interface Around {
  before: () => Promise<unknown>
  after?: () => Promise<unknown>
}

/** Runs writes around the next call of a method. */
function around (t: Test, target: any, method: string, { before, after }: Around): void {
  const original = target[method]
  const restore = (): boolean => delete target[method]
  t.teardown(restore)
  target[method] = async (...args: unknown[]) => {
    restore()
    await before()
    const result = await original.apply(target, args)
    await after?.()
    return result
  }
}

/** Runs writes before the next scan of values. */
function beforeScan (t: Test, writes: () => Promise<unknown>): void {
  const store: any = database.store
  const { scanChunks } = store
  t.teardown(() => delete store.scanChunks)
  store.scanChunks = async function * (name: string, ...args: unknown[]) {
    if (name === 'entries') {
      delete store.scanChunks
      await writes()
    }
    yield * scanChunks.call(store, name, ...args)
  }
}

t.test('lists no keys of a collection that is deleted or renamed during the read', async (t) => {
  const cases: Array<[(tenant: string) => Operation[], unknown]> = [
    [(tenant) => [drop(tenant)], 'COLLECTION_NOT_FOUND'],
    [(tenant) => [{ type: 'tenant-delete', tenant, recursive: true }], 'TENANT_NOT_FOUND'],
    [(tenant) => [drop(tenant), create(tenant), ...pair(tenant, 'new')], ['new', 'new']],
    [(tenant) => [{ type: 'tenant-rename', tenant, name: 'hidden' }, ...pair('hidden', 'secret')], 'TENANT_NOT_FOUND'],
  ]
  for (const [operations, expected] of cases) {
    const { parent } = await family()
    beforeScan(t, () => write(...operations(parent)))
    t.strictSame(await dataOf(keysOf(parent)), expected)
  }
})

t.test('finds a key whose collection is replaced during the read', async (t) => {
  for (const query of ['', '?inherit=true']) {
    const { parent } = await family()
    await database.storeValues()
    database.cache.clear(database.revision)
    around(t, database.cache, 'load', { before: () => write(drop(parent), create(parent), ...pair(parent, 'new')) })
    t.equal(await dataOf(`${keysOf(parent)}/host${query}`), 'new')
  }
})

t.test('finds an inherited key whose value is replaced and trimmed during the read', async (t) => {
  const { parent, child } = await family()
  await write(put(child, 'host', 'own'))
  await database.storeValues()
  database.cache.clear(database.revision)
  around(t, database.cache, 'load', {
    async before () {
      await write({ type: 'delete', tenant: child, collection, key: 'host' }, put(parent, 'host', 'new'))
      await raft.propose({ kind: 'trim', firstRevision: database.revision + 1 })
    },
  })
  t.equal(await dataOf(`${keysOf(child)}/host?inherit=true`), 'new')
})

t.test('lists no value that an override hides only while the rows are read', async (t) => {
  const lists = {
    inherited: (child: string) => dataOf(`${keysOf(child)}?inherit=true`),
    async consul () {
      const { body } = await node.get('/v1/kv/db/?recurse')
      return body.map(({ Value }: { Value: string }) => atob(Value))
    },
  }
  for (const [name, list] of Object.entries(lists)) {
    const { parent, child } = await family(name)
    around(t, database.store, 'view', {
      before: () => write(create(child), put(child, 'host', 'old'), put(parent, 'host', 'hidden')),
      after: () => write(drop(child), ...pair(parent, 'new')),
    })
    t.strictSame(await list(child), ['new', 'new'], name)
  }
})

t.test('lists no value that is written while its collection is not shared', async (t) => {
  const { parent, child } = await family()
  around(t, database.store, 'view', {
    before: () => write(share(parent, false), ...pair(parent, 'secret')),
    after: () => write(...pair(parent, 'new'), share(parent, true)),
  })
  t.strictSame(await dataOf(`${keysOf(child)}?inherit=true`), ['new', 'new'])
})

t.test('does not repeat a read after changes to other collections', async (t) => {
  const { parent, child } = await family()
  await write(create(child))
  around(t, database.store, 'view', {
    before: () => write({ ...create(parent), collection: 'other' }, share(child, true)),
    after: () => write(...pair(parent, 'new')),
  })
  t.strictSame(await dataOf(`${keysOf(child)}?inherit=true`), ['old', 'old'])
})

t.test('reports the reach of all keys at one revision', async (t) => {
  const { parent, child } = await family()
  await write(put(child, 'host', 'own'))
  const remove: Operation = { type: 'delete', tenant: child, collection, key: 'host' }
  around(t, database.cache, 'load', { before: async () => {}, after: () => write(remove, put(child, 'password', 'own')) })
  const { body } = await node.post(`/tenants/${parent}/collections/db/reach`, { keys: ['host', 'password'] })
  t.strictSame(body.keys.map(({ overriddenBy }: { overriddenBy: string[] }) => overriddenBy), [[child], []])
})

t.test('counts no collection as empty while a batch deletes it', async (t) => {
  const { parent } = await family()
  const { parent: other } = await family()
  let usage: ReturnType<typeof node.get> | undefined
  const { betweenBatches } = database
  const waiting = t.capture(database, 'betweenBatches', betweenBatches)
  // The batch pauses after its first write, until the store has supplied the keys for the second one.
  const inner = (database.store as any).inner
  const { getMany } = inner
  t.teardown(() => delete inner.getMany)
  inner.getMany = async (...args: unknown[]) => {
    if (usage === undefined && database.usage.total(database.catalog.tenant(parent)!.id).keys === 0) {
      let isAnswered = false
      usage = node.get(`/usage?tenant=${parent}&consistency=local`).finally(() => { isAnswered = true })
      await waitFor(() => isAnswered || waiting.calls.length > 0, 'the request')
    }
    return getMany.apply(inner, args)
  }
  await Promise.all([write(drop(parent)), write(drop(other))])
  t.strictSame((await usage!).body.tenants[0].collections, [])
})
