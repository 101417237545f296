import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Command, Operation } from '../../model/types.ts'
import { ListCache } from '../../plugins/api/keys/lists/list-cache.ts'
import { etagOfPage, listPageOf, renderPage, type ListPage } from '../../plugins/api/keys/lists/list-page.ts'
import { renderKey, type ShownValue } from '../../plugins/api/keys/render.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { effectiveValues } from '../../storage/read/inheritance.ts'
import { readKeys, type KeysQuery } from '../../storage/read/values.ts'
import { sourcesOf, type Source } from '../../storage/rows/sources.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { bearer, files } from '../auth/files.ts'
import { keysPath, startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const all: KeysQuery = { prefix: '', after: null, limit: 1e4, bytesMax: 1e9, scanMax: 1e4 }
const collection = 'c'

function apply (database: Database, ...commands: Command[]): Promise<unknown> {
  return database.apply(commands.map((command, at) => ({ index: database.applied.index + 1 + at, term: 1, command })))
}

const writeOf = (...then: Operation[]): Command => ({ kind: 'write', timestamp: 1, compare: [], then })
const put = (tenant: string, key: string, data: unknown): Operation => (
  { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(data)) })
const share = (tenant: string, shared: boolean): Operation => (
  { type: 'collection-update', tenant, collection, data: encodeCollectionUpdate({ shared }) })
const create = (tenant: string): Command[] => [
  writeOf({ type: 'tenant-create', tenant }), writeOf({ type: 'collection-create', tenant, collection }, share(tenant, true))]

async function open (t: Test, tenants: string[]): Promise<Database> {
  const database = await Database.open(await openRocksStore(tempDir(t)), { pendingValuesMax: 64 })
  t.teardown(() => database.close())
  await apply(database, { kind: 'cluster-version', timestamp: 1, version: 2 }, ...tenants.flatMap(create))
  return database
}

function sourcesIn ({ catalog }: Database, name: string, inherits = false): Source[] {
  const tenant = catalog.tenant(name)
  if (tenant === null) return []
  return sourcesOf(catalog, tenant, collection).filter((source) => inherits || source.tenant === tenant)
}

/** Asks for a page as the route does. */
function list (cache: ListCache, sources: Source[], query = all, inherits = false): ListPage | null {
  const page = cache.page(sources, query, inherits)
  if (page === null) cache.countStoreReads(sources, 1e4)
  return page
}

/** Reads a page from the store, and renders it like single keys. */
async function expectedText (
  database: Database, sources: Source[], query: KeysQuery, inherits: boolean
): Promise<string> {
  const values: ShownValue[] = []
  for await (const value of effectiveValues(database.store, sources, query)) {
    values.push(inherits ? value : { ...value, from: undefined })
  }
  const next = values.length > query.limit ? values[query.limit - 1]!.key : null
  return `{"keys":[${values.slice(0, query.limit).map((value) => renderKey(value)).join()}],"next":${JSON.stringify(next)}}`
}

const names = ['a', 'a/', 'a/1', 'a/2', 'ab', 'b', 'é', 'é/1', '～', '😀', '",\\', ',"revision":', ',"data":']
const tenants = ['a', 'b'].flatMap((top) => [top, `${top}/ü`, `${top}/ü/x`])

function randomCommands (random: Random): Command[] {
  const tenant = random.pick(tenants)
  const top = tenant[0]!
  const expiry = random.percent(20) ? { ttlSeconds: 60 } : {}
  const data = (): unknown => random.pick([null, random.below(100), 'ü😀'.repeat(random.below(40))])
  const key = (): Operation => random.percent(70)
    ? { ...put(tenant, random.pick(names), data()), ...expiry }
    : { type: 'delete', tenant, collection, key: random.pick(names) }
  switch (random.below(40)) {
    case 0: return [writeOf({ type: 'collection-delete', tenant, collection, recursive: true }), ...create(tenant)]
    case 1: return [writeOf({ type: 'tenant-delete', tenant, recursive: true }), ...tenants.flatMap(create)]
    case 2: return [writeOf(...[['a', 'c'], ['b', 'a'], ['c', 'b']].map(([from, name]): Operation => (
      { type: 'tenant-rename', tenant: from!, name: name! })))]
    case 3: return [writeOf(share(top, random.percent(60)))]
    // The second operation fails, so the first has no effect.
    case 4: return [writeOf(key(), { type: 'tenant-create', tenant: top })]
    default: return [writeOf(key(), key()), writeOf(key())]
  }
}

for (const seed of seeds(2)) {
  t.test(`returns the pages of the store after random writes and snapshots, seed ${seed}`, async (t) => {
    const random = new Random(seed)
    const database = await open(t, tenants)
    const bytesMax = seed % 2 === 0 ? 9000 : 1e6
    const cache = new ListCache(database, bytesMax)
    const tags = new Map<string, string>()
    let image: Buffer[] | null = null
    let restores = 0
    for (let step = 0; step < 400; step++) {
      // Starts loads, which the next step overlaps.
      list(cache, sourcesIn(database, random.pick(tenants), true), all, true)
      if (step % 100 === 40) {
        image = await Readable.from((await createImage(await database.store.view())).chunks).toArray()
      } else if (step % 100 === 60) {
        // An older image uses the same ids and revisions for other data.
        const installing = installImage(database, Readable.from(image!))
        assert.equal(cache.page(sourcesIn(database, 'a'), all, false), null)
        await installing
        restores++
      } else await apply(database, ...randomCommands(random))
      for (let reads = 0; reads < 3; reads++) {
        const inherits = random.percent(50)
        const sources = sourcesIn(database, random.pick(tenants), inherits)
        const query = {
          ...all,
          prefix: random.pick(['', '', 'a', 'a/', 'é', '😀', 'z']),
          after: random.percent(30) ? random.pick(names) : null,
          limit: random.pick([1, 3, 100]),
        }
        const page = sources.length === 0 ? null : list(cache, sources, query, inherits)
        if (page === null) continue
        const text = renderPage(page, true).toString()
        assert.equal(text, await expectedText(database, sources, query, inherits), `step ${step}`)
        const { keys, next } = JSON.parse(text) as { keys: Array<Record<string, unknown>>, next: unknown }
        const withoutData = keys.map(({ data, ...rest }) => rest)
        assert.deepEqual(JSON.parse(renderPage(page, false).toString()), { keys: withoutData, next })
        const tag = `${restores} ${etagOfPage(page, true)}`
        assert.equal(tags.get(tag) ?? text, text, 'different pages have different tags')
        tags.set(tag, text)
      }
      assert.ok(cache.bytes <= bytesMax)
    }
    t.ok(cache.counts.hit > 100, 'compared pages from memory')
  })
}

t.test('ends a page at the same limit as the store', async (t) => {
  const database = await open(t, ['a'])
  await apply(database, writeOf(...['a', 'b', 'c', 'd'].map((key) => put('a', key, 100))))
  const cache = new ListCache(database, 1e6)
  const sources = sourcesIn(database, 'a')
  await waitFor(() => list(cache, sources) !== null, 'the load')
  const { tenant, id } = sources[0]!.collection
  // Each row has 20 bytes.
  for (const limits of [{ bytesMax: 1 }, { bytesMax: 40 }, { bytesMax: 41 }, { bytesMax: 80 }, { scanMax: 3 }]) {
    const query = { ...all, ...limits }
    const expected = listPageOf(await readKeys(database.store, tenant, id, query))
    t.strictSame(list(cache, sources, query), expected, JSON.stringify(limits))
  }
})

t.test('keeps the writes that overlap the load of a collection', async (t) => {
  const database = await open(t, ['a'])
  const random = new Random(1)
  const keys = Array.from({ length: 3000 }, (_, at) => `k${at}`)
  await apply(database, writeOf(...keys.map((key) => put('a', key, 0))))
  const cache = new ListCache(database, 1e7)
  const sources = sourcesIn(database, 'a')
  let steps = 0
  while (list(cache, sources) === null) {
    await apply(database, writeOf(put('a', random.pick(keys), ++steps), put('a', `${random.pick(keys)}+`, 1)),
      writeOf({ type: 'delete', tenant: 'a', collection, key: random.pick(keys) }))
    await nextTurn()
  }
  t.ok(steps > 2)
  t.equal(renderPage(list(cache, sources)!, true).toString(), await expectedText(database, sources, all, false))
})

t.test('frees the memory of collections that are too large, deleted or only written', async (t) => {
  const database = await open(t, ['a'])
  const cache = new ListCache(database, 100_000)
  const load = (): Promise<void> => waitFor(() => list(cache, sourcesIn(database, 'a')) !== null, 'the load')
  await load()
  await apply(database, writeOf(...Array.from({ length: 1001 }, (_, at) => put('a', 'k', at))))
  t.equal(cache.bytes, 0, 'only written')
  await load()
  await apply(database, writeOf({ type: 'collection-delete', tenant: 'a', collection, recursive: true }), ...create('a'))
  t.equal(cache.bytes, 0, 'deleted')
  await load()
  await apply(database, writeOf(put('a', 'k', 'x'.repeat(100_000))))
  t.equal(cache.bytes, 0, 'too large')
  t.equal(list(cache, sourcesIn(database, 'a')), null)
})

/** Repeats a request until the cache supplies the page. */
async function warm (node: TestNode, path: string, headers = {}): Promise<void> {
  const hits = async (): Promise<string> => (
    /list_cache_requests_total\{result="hit"\} (\d+)/.exec(await node.app.metrics.registry.metrics())![1]!)
  const before = await hits()
  await waitFor(async () => (await node.get(path, headers)).status === 200 && await hits() !== before, 'a list from memory')
}

t.test('sends the same pages and tags from memory and from the store', async (t) => {
  const node = await startNodeWithCollection(t, { pageBytesMax: 1000 })
  for (const key of ['a', 'b', 'c', 'ü']) await node.put(`${keysPath}/${key}`, { data: 'ä'.repeat(245) })
  const revision = await node.revision()
  const first = await node.get(keysPath)
  t.equal(first.body.next, 'b', 'the size limits the page')
  await warm(node, keysPath)
  t.equal((await node.get(keysPath)).text, first.text)
  for (const query of ['inherit=true', 'values=false&limit=2', 'limit=1', 'after=b', 'prefix=%C3%BC', 'prefix=z', 'after=&inherit=true']) {
    const [cached, stored] = [await node.get(`${keysPath}?${query}`), await node.get(`${keysPath}?${query}&revision=${revision}`)]
    t.strictSame([cached.status, cached.text, cached.headers.etag], [200, stored.text, stored.headers.etag], query)
  }
})

t.test('responds with 304 until the page changes', async (t) => {
  for (const cacheBytesMax of [0, 1e6]) {
    const node = await startNodeWithCollection(t, { cacheBytesMax })
    const path = `${keysPath}?prefix=a&limit=2`
    for (const key of ['a1', 'a2']) await node.put(`${keysPath}/${key}`, { data: 1 })
    if (cacheBytesMax > 0) await warm(node, path)
    let tag = (await node.get(path)).headers.etag as string
    const statusAfter = async (write: Promise<unknown>): Promise<number> => {
      await write
      const { status, headers } = await node.get(path, { 'if-none-match': `W/${tag}` })
      t.strictSame([headers['cache-control'], headers['changewell-revision']], ['no-cache', String(await node.revision())])
      tag = headers.etag as string
      return status
    }
    t.equal(await statusAfter(node.put(`${keysPath}/b`, { data: 1 })), 304, 'another key')
    t.equal(await statusAfter(node.put(`${keysPath}/a1`, { data: 2 })), 200, 'a new value')
    t.equal(await statusAfter(node.put(`${keysPath}/a3`, { data: 1 })), 200, 'a next page')
    t.equal(await statusAfter(node.put(`${keysPath}/a3`, { data: 2 })), 304, 'a key of the next page')
    t.equal(await statusAfter(node.delete(`${keysPath}/a1`)), 200, 'a deletion')
    t.equal((await node.get(`${path}&values=false`, { 'if-none-match': tag })).status, 200)
  }
})

t.test('checks permissions and waits for the leader before it uses a page from memory', async (t) => {
  const policy = { identities: { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme'] } } }
  const node = await startNode(t, files(t, { tokens: ['ann', 'bob'], policy }).config)
  await node.post('/tenants', { name: 'acme' }, bearer('ann'))
  await node.post('/tenants/acme/collections', { name: 'settings' }, bearer('ann'))
  const path = '/tenants/1/collections/settings/keys'
  await warm(node, path, bearer('bob'))
  const known = { 'if-none-match': (await node.get(path, bearer('bob'))).headers.etag as string }
  t.equal((await node.get(path, known)).status, 401)
  // The tenant gets a hidden name during the wait.
  const { raft } = node.app
  const { readBarrier } = raft
  raft.readBarrier = async () => {
    raft.readBarrier = readBarrier
    await node.put('/tenants/acme', { name: 'hidden' }, bearer('ann'))
  }
  t.equal((await node.get(path, { ...known, ...bearer('bob') })).status, 403)
  t.equal((await node.get(path, { ...known, ...bearer('ann') })).status, 304)
})
