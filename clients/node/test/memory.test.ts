import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { startNodeProcess } from '../../../test/support/node-process.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { readFeed } from '../src/feed.ts'
import { Client, openReplica } from '../src/index.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

function bufferBytes (): number {
  collectGarbage()
  return process.memoryUsage().arrayBuffers
}

t.test('frees the buffers of the first copy whose keys were read or deleted', async (t) => {
  const { url } = await startNodeProcess(t, {})
  const post = (path: string, name: string) => fetch(url + path, {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ name }),
  })
  await post('/tenants', 'acme')
  await post('/tenants/acme/collections', 'settings')
  const client = new Client({ url, tenant: 'acme' })
  const keys = Array.from({ length: 2000 }, (_, at) => `key-${at}`)
  await Promise.all([...keys, 'unread'].map((key) => client.put('settings', key, 'x'.repeat(10_000))))
  const limit = bufferBytes() + 5_000_000

  const replica = await openReplica({ url, tenant: 'acme' })
  t.teardown(() => replica.close())
  t.ok(bufferBytes() > limit, 'the values are in buffers at first')
  for (const key of keys.slice(0, 1000)) replica.collection('settings').get(key)
  await Promise.all(keys.slice(1000).map((key) => replica.delete('settings', key)))
  await waitFor(() => bufferBytes() < limit, 'the buffers to be freed')
  t.equal(replica.collection<string>('settings').get('unread')?.length, 10_000)
})

t.test('keeps no chunk of the feed for the name of a collection', async (t) => {
  async function * chunks (): AsyncGenerator<Buffer> {
    for (let revision = 1; revision <= 100; revision++) {
      const names = { tenant: 'acme', collection: `a-long-collection-${revision}`, key: 'k' }
      const change = { revision, timestamp: new Date().toISOString(), type: 'put', ...names, data: 'x'.repeat(100_000) }
      yield Buffer.from(`${JSON.stringify(change)}\n{"progress":{"lastRevision":${revision},"atEnd":true}}\n`)
    }
  }
  collectGarbage()
  const limit = process.memoryUsage().heapUsed + 3_000_000
  const names: string[] = []
  for await (const { update } of readFeed(chunks(), null)) if (names.push(...update.collections.keys()) === 100) break
  collectGarbage()
  t.ok(process.memoryUsage().heapUsed < limit, `keeps only ${names.length} names`)
})
