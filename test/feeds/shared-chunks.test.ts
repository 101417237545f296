import { test } from 'tap'
import { ChunkCache, type Reader } from '../../plugins/feed/chunks.ts'
import { Tail } from '../../plugins/feed/tail.ts'

test('keeps no chunks after its round, even if a read ends later', async (t) => {
  const tail = new Tail(2, 1000)
  const reader = { source: { selection: 'all' }, view: null, framing: 'sse', tail } as Reader
  const chunk = { changes: [], bytes: Buffer.from('data'), lastRevision: 2, isEndReported: true, problem: null }
  const shared = new ChunkCache(tail)
  shared.add(0, reader, chunk)
  t.equal(shared.get(0, reader), chunk)
  shared.close()
  shared.add(1, reader, chunk)
  t.strictSame([shared.get(0, reader), shared.get(1, reader)], [null, null])
})
