import { test } from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

/** The values that each filter selects from one round of writes. */
const selections = Object.entries({
  'tenant=a/x': ['c k', 'c j', 'd k', 'own'],
  'tenant=a/x&collection=c': ['c k', 'c j', 'own'],
  'tenant=a/x&collection=c&key=k': ['c k'],
  'tenant=a/x&tag=red': ['own'],
  'tenant=a/y': ['c j', 'd k'],
})

test('gives each of many inheriting streams the changes of its own selection', async (t) => {
  const node = await startNode(t)
  for (const name of ['a', 'a/x', 'a/y']) await node.post('/tenants', { name })
  for (const tenant of ['a', 'a%2Fx', 'a%2Fy']) await node.post(`/tenants/${tenant}/collections`, { name: 'c' })
  await node.post('/tenants/a/collections', { name: 'd' })
  for (const name of ['c', 'd']) await node.put(`/tenants/a/collections/${name}/sharing`, undefined)
  await node.post('/changes', { tenant: 'a/y', collection: 'c', key: 'k', data: 'override' })
  const since = node.app.database.revision
  const readers: StreamReader[] = []
  // The node serves these streams in two turns.
  for (let at = 0; at < 300; at++) {
    const url = `${node.url}/changes?inherit=true&${selections[at % selections.length]![0]}`
    readers.push(await StreamReader.open(t, url, { framing: at % 2 === 0 ? 'sse' : 'ndjson', since }))
  }
  const changes = [
    ...['c k', 'c j', 'd k'].map((data) => ({ tenant: 'a', collection: data[0], key: data[2], data })),
    { tenant: 'a/x', collection: 'c', key: 'own', data: 'own', tags: ['red'] },
  ]
  const rounds = 5
  for (let round = 0; round < rounds; round++) await node.post('/changes', { changes })
  const expected = readers.map((_, at) => Array(rounds).fill(selections[at % selections.length]![1]).flat())
  await waitFor(() => readers.every((reader, at) => reader.changes.length >= expected[at]!.length), 'all changes')
  t.strictSame(readers.map((reader) => reader.changes.map(({ data }) => data)), expected)
})
