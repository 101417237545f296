import { test } from 'tap'
import { keysPath, startNodeWithCollection, type ApiResponse, type TestNode } from '../support/node.ts'

/** Checks the anomalies that conditions prevent (docs/concepts/writes.md). */

const at = (key: string) => ({ tenant: 'acme', collection: 'settings', key })
const path = (key: string) => `${keysPath}/${key}`

async function read (client: TestNode, key: string): Promise<{ data: number, revision: number }> {
  return (await client.get(path(key))).body as { data: number, revision: number }
}

test('loses a concurrent update without If-Match, and rejects it with If-Match', async (t) => {
  const client = await startNodeWithCollection(t)
  await client.put(path('count'), { data: 1 })
  const [mine, theirs] = [await read(client, 'count'), await read(client, 'count')]
  await client.put(path('count'), { data: mine.data + 1 })
  await client.put(path('count'), { data: theirs.data + 1 })
  t.equal((await read(client, 'count')).data, 2, 'one of the two updates is lost')

  const add = async (): Promise<void> => {
    for (;;) {
      const { data, revision } = await read(client, 'count')
      const { status } = await client.put(path('count'), { data: data + 1 }, { 'if-match': `"${revision}"` })
      if (status === 200) return
      t.equal(status, 412)
    }
  }
  await Promise.all(Array.from({ length: 20 }, add))
  t.equal((await read(client, 'count')).data, 22)
})

test('allows write skew unless the transactions compare the keys that they read', async (t) => {
  const client = await startNodeWithCollection(t)
  /** Takes `me` off duty after checking that `other` is on duty. At least one person must stay on duty. */
  const leave = async (other: string, compare: object[], me: string): Promise<ApiResponse> => {
    t.equal((await read(client, other)).data, 1)
    return client.post('/transactions', { compare, then: [{ ...at(me), data: 0 }] })
  }
  const begin = async (): Promise<{ a: number, b: number }> => ({
    a: (await client.put(path('a'), { data: 1 })).body.revision as number,
    b: (await client.put(path('b'), { data: 1 })).body.revision as number,
  })
  const onDuty = async (): Promise<number> => (await read(client, 'a')).data + (await read(client, 'b')).data

  let { a, b } = await begin()
  const own = [leave('b', [{ ...at('a'), revision: a }], 'a'), leave('a', [{ ...at('b'), revision: b }], 'b')]
  t.strictSame((await Promise.all(own)).map(({ body }) => body.succeeded), [true, true])
  t.equal(await onDuty(), 0, 'write skew: both are off duty')

  ;({ a, b } = await begin())
  const both = [{ ...at('a'), revision: a }, { ...at('b'), revision: b }]
  const all = await Promise.all([leave('b', both, 'a'), leave('a', both, 'b')])
  t.strictSame(all.map(({ body }) => body.succeeded).sort(), [false, true])
  t.equal(await onDuty(), 1)
})

test('two reads can see different revisions, but a snapshot has a single revision', async (t) => {
  const client = await startNodeWithCollection(t)
  const put = (n: number) => client.post('/changes', { changes: [{ ...at('a'), data: n }, { ...at('b'), data: n }] })
  await put(1)
  const a = await read(client, 'a')
  await put(2)
  const b = await read(client, 'b')
  t.strictSame([a.data, b.data], [1, 2], 'the reads return values from different writes')
  const lines = (await client.app.inject('/snapshot')).body.split('\n').filter((line) => line.includes('"entry"'))
  t.strictSame(lines.map((line) => (JSON.parse(line) as { entry: { data: number } }).entry.data), [2, 2])
})

test('rejects the old revision of a recreated key in If-Match, but accepts *', async (t) => {
  const client = await startNodeWithCollection(t)
  await client.put(path('k'), { data: 1 })
  const { revision } = await read(client, 'k')
  await client.delete(path('k'))
  await client.put(path('k'), { data: 1 })
  t.equal((await client.put(path('k'), { data: 2 }, { 'if-match': `"${revision}"` })).status, 412)
  t.equal((await client.put(path('k'), { data: 2 }, { 'if-match': '*' })).status, 200)
})
