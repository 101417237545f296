import { test } from 'tap'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { StreamReader } from './stream-reader.ts'

test('sends the last write to all streams if the node shuts down during the delivery', async (t) => {
  const node = await startNodeWithCollection(t)
  const readers: StreamReader[] = []
  // The node serves these streams in four turns.
  for (let at = 0; at < 800; at++) readers.push(await StreamReader.open(t, `${node.url}/changes`, { framing: 'ndjson', since: 2 }))
  await node.put(`${keysPath}/k`, { data: 1 })
  await node.app.close()
  await Promise.all(readers.map(({ ended }) => ended))
  t.equal(readers.filter(({ revisions }) => revisions.includes(3)).length, readers.length)
})
