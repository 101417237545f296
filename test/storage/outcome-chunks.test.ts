import { test } from 'tap'
import { BinaryWriter } from '../../lib/binary.ts'
import { housekeeping } from '../../plugins/retention/housekeeping.ts'
import { Database } from '../../storage/database/database.ts'
import { readReceipt } from '../../storage/read/receipts.ts'
import { chunkKey, metaKeys } from '../../storage/rows/keys.ts'
import { encodePosition, initialPosition } from '../../storage/rows/meta.ts'
import { beginning } from '../support/database/arbitrary-commands.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

test('finds the outcomes of format 2 after the upgrade', async (t) => {
  const store = new MemoryStore()
  const batch = store.batch()
  const chunks = [0, 1, 2, 32, 40]
  batch.put('meta', metaKeys.format, Buffer.from('2'))
  batch.put('meta', metaKeys.applied, encodePosition({ ...initialPosition, index: 1300, timestamp: 500 }))
  for (const chunk of chunks) {
    batch.put('requests', chunkKey(chunk), new BinaryWriter().u64(1).u64(1000).raw(Buffer.alloc(10, chunk)).u8(1).u64(chunk).finish())
  }
  await batch.write()
  const database = await Database.open(store)
  for (const chunk of chunks) {
    const receipt = { id: Buffer.alloc(10, chunk), after: chunk * 32 + 5, deadline: 100, keptUntil: 1000, isDeduplicated: false, clusterId: '' }
    t.strictSame(await readReceipt(database, receipt), { state: 'committed', revision: chunk })
  }
})

test('proposes no cleanup if only the newest chunk has expired', async (t) => {
  const database = await Database.open(new MemoryStore())
  const receipt = { id: Buffer.alloc(10), deadline: 10, keptUntil: 20, isDeduplicated: false }
  await database.apply([{ index: 1, term: 1, command: { ...beginning, receipt } }])
  await database.apply([{ index: 2, term: 1, command: null }])
  let [checks, proposals] = [0, 0]
  const task = housekeeping({
    database,
    clock: { timestamp: 1000 },
    isLeader: () => ++checks > 0,
    propose: () => Promise.reject(new Error(`unexpected proposal ${++proposals}`)),
  })
  await task(new AbortController().signal)
  t.equal(checks, 1)
  t.equal(proposals, 0)
})
