import t from 'tap'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Operation } from '../../model/types.ts'
import { bearer, files } from '../auth/files.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import { matches } from '../support/matches.ts'
import { startNode, type ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

/** The reader has rights only on the child of each family. */
const identities = {
  ann: { read: ['*'], write: ['*'] },
  reader: { read: Array.from({ length: 20 }, (_, at) => `top${at}/web`) },
}
const node = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
const { database, feed, raft } = node.app
await waitFor(() => database.clusterVersion >= 2, 'cluster version 2')

const notes = { tags: ['tag'], message: 'message' }
const put = (tenant: string, key: string, data: unknown, collection = 'config'): Operation => (
  { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(data)), ...notes })
const remove = (tenant: string, key: string): Operation => ({ type: 'delete', tenant, collection: 'config', key, ...notes })
const share = (tenant: string, shared: boolean): Operation => (
  { type: 'collection-update', tenant, collection: 'config', data: encodeCollectionUpdate({ shared }) })

/** Returns the last revision of the write. */
async function write (...then: Operation[]): Promise<number> {
  const outcome = await raft.propose({ kind: 'write', compare: [], then, author: 'ann' })
  if (!outcome.ok) throw new Error(outcome.code)
  return outcome.revision
}

let families = 0

/** Creates a tenant with a private and a shared collection, and its child. `url` is the feed of the child. */
async function family (): Promise<{ top: string, web: string, url: string }> {
  const top = `top${families++}`
  const web = `${top}/web`
  const since = await write(
    { type: 'tenant-create', tenant: top }, { type: 'tenant-create', tenant: web },
    ...['config', 'private'].map((collection): Operation => ({ type: 'collection-create', tenant: top, collection })),
    put(top, 'old', 0), remove(top, 'old'), put(top, 'a', 1), share(top, true))
  return { top, web, url: `/changes?tenant=${web}&inherit=true&since=${since}` }
}

const read = (url: string): Promise<ApiResponse> => node.get(url, bearer('reader'))
const changesOf = async (url: string): Promise<unknown[]> => (
  (await read(url)).body.changes.map(({ type, key, data }: Record<string, unknown>) => [type, key, data]))

t.test('hides the tags, author and message of an ancestor, also from filters', async (t) => {
  const { top, web, url } = await family()
  const revision = await write(put(top, 'a', 2))
  await write(put(web, 'b', 3))
  const { body: { changes }, headers } = await read(url)
  t.equal(headers['changewell-inherit'], 'true')
  const place = { type: 'put', tenant: web, collection: 'config' }
  t.strictSame(changes.map(({ timestamp, ...change }: Record<string, unknown>) => JSON.stringify(change)), [
    JSON.stringify({ revision, ...place, key: 'a', from: top, data: 2 }),
    JSON.stringify({ revision: revision + 2, ...place, key: 'b', from: web, tags: ['tag'], author: 'ann', message: 'message', data: 3 }),
  ])
  for (const filter of ['tag=tag', 'author=ann']) t.strictSame(await changesOf(`${url}&${filter}`), [['put', 'b', 3]], filter)
  t.equal((await read(`/changes/${revision}`)).status, 403)
  t.equal((await read(`${url}&collection=private`)).body.code, 'COLLECTION_NOT_FOUND')
})

t.test('distinct=key treats the inherited and the own key as one', async (t) => {
  const { top, web, url } = await family()
  await write(put(top, 'a', 2), put(web, 'a', 3))
  t.strictSame(await changesOf(`${url}&distinct=key`), [['put', 'a', 3]])
})

t.test('rejects inherit=true unless the feed belongs to one existing tenant', async (t) => {
  const { url } = await family()
  for (const path of ['/changes?inherit=true', `${url}&descendants=true`, `${url}&deleted=true`]) {
    matches(t, (await read(path)).body, { code: 'INVALID_FIELD', field: 'inherit' }, path)
  }
})

t.test('a long poll waits for the first write that changes an effective value', async (t) => {
  const { top, web } = await family()
  const since = await write(put(web, 'a', 2))
  for (const path of [`/changes?tenant=${web}&`, `/tenants/${encodeURIComponent(web)}/changes?`]) {
    const poll = changesOf(`${path}inherit=true&since=${Math.max(since, database.revision)}&block=30`)
    for (const operation of [put(top, 'a', 3), put(top, 'b', 4, 'private'), put(top, 'b', 5)]) {
      await waitFor(() => feed.waiters.size === 1, 'the long poll')
      await write(operation)
    }
    t.strictSame(await poll, [['put', 'b', 5]], path)
  }
})

t.test('a long poll and a stream end when the sharing ends', async (t) => {
  const { top, url } = await family()
  const stream = await StreamReader.open(t, node.url + url, { framing: 'sse', ...bearer('reader') })
  const poll = read(`${url}&block=30`)
  await waitFor(() => feed.waiters.size === 1, 'the long poll')
  await write(share(top, true))
  const revision = await write(put(top, 'a', 'secret'), put(top, 'b', 'secret'), share(top, false), put(top, 'a', 'secret'))
  matches(t, (await poll).body, { status: 410, code: 'INHERITANCE_CHANGED', revision })
  await stream.ended
  matches(t, stream.problem, { code: 'INHERITANCE_CHANGED', revision })
  t.strictSame(stream.changes, [])
})

t.test('a made-up start reveals nothing from before or after the sharing', async (t) => {
  const { top, web } = await family()
  const path = `/tenants/${encodeURIComponent(web)}/changes?inherit=true`
  const shared = database.revision
  t.strictSame((await changesOf(path)).slice(1), [['put', 'a', 1]])
  const revision = await write(share(top, false), remove(top, 'a'), put(top, 'b', 'secret'))
  for (let startedAt = shared - 8; startedAt < revision; startedAt++) {
    const { body } = await read(`${path}&since=1&startedAt=${startedAt}`)
    t.equal(body.code, 'INHERITANCE_CHANGED', `startedAt=${startedAt}`)
  }
  t.strictSame(await changesOf(`${path}&since=1&startedAt=${revision}`), [])
})

t.test('a page of keys does not name a key that the ancestor has deleted', async (t) => {
  const { web } = await family()
  const { body } = await read(`/tenants/${encodeURIComponent(web)}/collections/config/keys?inherit=true&limit=1`)
  matches(t, body, { keys: [{ key: 'a' }], next: null })
})

t.test('a rename that hides the tenant ends the stream before later changes', async (t) => {
  const { top, url } = await family()
  const stream = await StreamReader.open(t, node.url + url, { framing: 'ndjson', ...bearer('reader') })
  await write(
    { type: 'tenant-rename', tenant: top, name: 'hidden' }, put('hidden', 'a', 2), { type: 'tenant-delete', tenant: 'hidden', recursive: true })
  await stream.ended
  t.strictSame([stream.problem?.code, stream.changes], ['RIGHTS_CHANGED', []])
})

t.test('a stream reports complete writes although each read ends behind the newest one', async (t) => {
  const { top, web, url } = await family()
  const stream = await StreamReader.open(t, node.url + url, { framing: 'ndjson', ...bearer('reader') })
  await write(put(web, 'own', 0))
  await waitFor(() => stream.changes.length === 1, 'the own change')
  const { cache } = database
  const [peek, load] = [cache.peek.bind(cache), cache.load.bind(cache)]
  const ends = [database.revision + 1]
  const restore = (): void => { Object.assign(cache, { peek, load }) }
  t.teardown(restore)
  // Each lookup of an override takes as long as the next write.
  const own = database.catalog.tenant(web)!.id
  cache.peek = (row) => row.tenant === own ? undefined : peek(row)
  cache.load = async () => {
    if (ends.length < 3) ends.push(await write(put(top, 'a', 2)))
    return null
  }
  await write(put(top, 'a', 2))
  await waitFor(() => stream.changes.length === 4 && stream.progress.at(-1)!.lastRevision === ends[2], 'all changes')
  t.strictSame(stream.progress.slice(-3), ends.map((lastRevision) => ({ lastRevision, atEnd: true })))
})

t.test('the first page is not the end if a key was written again during the read', async (t) => {
  const { top, web } = await family()
  const { store } = database
  const scanChunks = store.scanChunks.bind(store)
  let written: Promise<number> | undefined
  store.scanChunks = async function * (...parameters) {
    await (written ??= write(put(top, 'a', 2)))
    yield * scanChunks(...parameters)
  }
  const { body } = await read(`/tenants/${encodeURIComponent(web)}/changes?inherit=true`)
  store.scanChunks = scanChunks
  matches(t, body, { changes: [{ type: 'collection-create' }], atEnd: false })
})

t.test('sends no part of a write that changes the sharing, even if the rest was trimmed', async (t) => {
  const { top, web } = await family()
  const since = await write(put(web, 'a', 2), share(top, false))
  const revision = await write(put(web, 'a', 3), put(top, 'a', 4), share(top, true))
  await raft.propose({ kind: 'trim-tenants', revisions: [revision - 1, revision] })
  matches(t, (await read(`/changes?tenant=${web}&inherit=true&since=${since}`)).body, { code: 'INHERITANCE_CHANGED' })
})

t.test('reports trimmed changes of an ancestor only if it shares a collection', async (t) => {
  const { top, web, url } = await family()
  const trimmed = await write(put(top, 'a', 2))
  const since = await write(share(top, false))
  await raft.propose({ kind: 'trim-tenants', revisions: [trimmed] })
  matches(t, (await read(url)).body, { code: 'HISTORY_GONE', firstRevision: trimmed + 1 })
  const key = `/tenants/${encodeURIComponent(web)}/collections/config/keys/a?inherit=true&revision=`
  t.equal((await read(`${key}${trimmed - 1}`)).body.code, 'REVISION_TRIMMED')
  t.equal((await read(`${key}${trimmed}`)).body.data, 2)
  await raft.propose({ kind: 'trim-tenants', revisions: [await write(put(top, 'a', 3))] })
  t.strictSame(await changesOf(`/changes?tenant=${web}&inherit=true&since=${since}`), [])
})
