import { rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Random } from '../support/random.ts'
import { seed } from '../support/seed.ts'
import { fill } from './fill.ts'
import { assertRecovers, copyOf, databaseLog, feedOf, replace, segments, small, start, writeUntilCut } from './data-directories.ts'

// A power failure loses everything that RocksDB has written since its last flush, because RocksDB does not sync its
// log. The Raft log is synced before a write is acknowledged. These tests copy the data directory of an idle node. The
// copy is like the data directory of a killed node. The tests then truncate or replace the database in the copy.

const cuts = 15

for (const flushed of [false, true]) {
  t.test(`recovers from a truncated RocksDB log ${flushed ? 'after' : 'without'} a flush`, async (t) => {
    const { app, copy } = await start(t)
    await fill(app, 0)
    if (flushed) await app.database.flush()
    for (let round = 1; round < 3; round++) await fill(app, round)
    const written = await feedOf(app)
    const left = await copy()
    const { path, bytes } = databaseLog(left)

    const random = new Random(seed)
    for (const end of [0, 1, bytes - 1, bytes, ...Array.from({ length: cuts }, () => random.below(bytes))]) {
      const cut = copyOf(t, left)
      truncateSync(join(cut, path), end)
      await assertRecovers(t, cut, written, `truncated at ${end} of ${bytes}`)
    }
  })
}

t.test('rebuilds a missing database from a complete log', async (t) => {
  const { app, copy } = await start(t)
  await fill(app, 1)
  const written = await feedOf(app)
  const left = await copy()
  rmSync(join(left, 'db'), { recursive: true })
  const again = await assertRecovers(t, left, written, 'from the log alone')
  t.equal(again.raft.status.nodeId, app.raft.status.nodeId)
  t.equal(again.database.clusterId, app.database.clusterId, 'the cluster id is unchanged')
})

t.test('updates an old database if the log still contains all missing entries', async (t) => {
  const { app, dataDir, copy } = await start(t, small)
  let [old, left, written]: [string, string, string[]] = ['', '', []]
  do {
    await writeUntilCut(app, dataDir)
    old = await copy()
    for (let round = 0; round < 2; round++) await fill(app, round)
    await app.database.flush()
    await fill(app, 2)
    written = await feedOf(app)
    left = await copy()
    // A flush in the meantime may have removed log entries that the old database needs. In that case, try again.
  } while (segments(left)[0] !== segments(old)[0])
  replace(left, 'db', old)
  await assertRecovers(t, left, written, 'from the earlier copy')
})

t.test('recovers all unsynced RocksDB writes after old Raft log segments were removed', async (t) => {
  const { app, dataDir, copy } = await start(t, small)
  for (let cut = 0; cut < 3; cut++) {
    await writeUntilCut(app, dataDir)
    await fill(app, cut)
    const written = await feedOf(app)
    const left = await copy()
    const { path, bytes } = databaseLog(left)
    truncateSync(join(left, path), 0)
    await assertRecovers(t, left, written, `without the last ${bytes} bytes`)
  }
})
