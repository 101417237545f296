import { readdirSync } from 'node:fs'
import t from 'tap'
import { ImageDirectory } from '../../../plugins/raft/snapshot-transfer/image-directory.ts'
import { SnapshotCreator } from '../../../plugins/raft/snapshot-transfer/create.ts'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import { appliedConfiguration } from '../../../plugins/raft/runtime/configuration-row.ts'
import { emptyConfiguration } from '../../../plugins/raft/core/index.ts'
import { Database } from '../../../storage/database/database.ts'
import { filled } from '../../support/database/filled-database.ts'
import { toggleDamage } from '../../support/disks/damaged-table.ts'
import { matches } from '../../support/matches.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'

const [a, b] = ['a'.repeat(16), 'b'.repeat(16)] as [string, string]

t.test('reuses a snapshot until the configuration changes, and keeps later log entries', async (t) => {
  const database = await Database.open(await openRocksStore(tempDir(t)))
  t.teardown(() => database.close())
  let index = 0
  const configure = async (voters: string[], learners: string[]): Promise<void> => {
    const configuration = appliedConfiguration({ ...emptyConfiguration, voters, learners })
    await database.apply([{ index: ++index, term: 1, command: null, configuration }])
  }
  await configure([a], [])
  const created: number[] = []
  const snapshots = new SnapshotCreator({
    database,
    images: await ImageDirectory.open(tempDir(t)),
    onCreated: (event) => { created.push(event.index) },
    onFailure: (error) => { throw error },
  })
  t.equal(snapshots.keepFrom, Infinity)
  t.equal(snapshots.latest(0), undefined, 'there is no snapshot yet, so the creation starts')
  t.ok(snapshots.keepFrom <= 1, 'keeps the log while the snapshot is being created')
  await waitFor(() => created.length === 1, 'the snapshot')
  matches(t, snapshots.latest(0), { index: 1, configuration: { voters: [a] } })
  t.equal(snapshots.keepFrom, 1)
  t.not(snapshots.file(1, 1), null)

  await configure([a], [b])
  t.equal(snapshots.latest(0), undefined, 'the snapshot does not contain the new member')
  await waitFor(() => created.length === 2, 'the new snapshot')
  matches(t, snapshots.latest(0), { index: 2, configuration: { voters: [a], learners: [b] } })
  t.not(snapshots.file(1, 1), null, 'a follower can finish its download of the earlier snapshot')
  t.equal(snapshots.keepFrom, 1)
  const now = performance.now()
  t.capture(performance, 'now', () => now + 61_000)
  t.equal(snapshots.keepFrom, 2)
  t.equal(snapshots.file(1, 1), null)
  await snapshots.close()
})

t.test('leaves no file if the database is damaged', async (t) => {
  const [directory, images] = [tempDir(t), tempDir(t)]
  const original = await filled(await openRocksStore(directory), 100)
  await original.flush()
  await original.close()
  toggleDamage(directory, 'entries', 0)
  const database = await Database.open(await openRocksStore(directory))
  t.teardown(() => database.close())
  const failures: Error[] = []
  const snapshots = new SnapshotCreator({
    database,
    images: await ImageDirectory.open(images),
    onCreated: () => {},
    onFailure: (error) => { failures.push(error) },
  })
  snapshots.latest(0)
  await waitFor(() => failures.length === 1, 'the failure')
  t.match(failures[0]!.message, /checksum mismatch/)
  t.strictSame(readdirSync(images), [])
  snapshots.latest(0)
  t.equal(snapshots.keepFrom, Infinity, 'does not start again at once')
  const now = performance.now()
  t.capture(performance, 'now', () => now + 60_000)
  snapshots.latest(0)
  await snapshots.close()
  t.equal(failures.length, 2)
})
