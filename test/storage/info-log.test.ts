import { readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { write } from '../support/store/helpers.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const MiB = 1024 * 1024

const logsIn = (directory: string): string[] => readdirSync(directory).filter((name) => name.startsWith('LOG')).sort()

t.test('keeps the RocksDB log of only the previous start', async (t) => {
  const directory = tempDir(t)
  writeFileSync(join(directory, 'LOG.old.1797947520758000'), 'an earlier start')
  for (let start = 0; start < 3; start++) await (await openRocksStore(directory)).close()
  t.strictSame(logsIn(directory), ['LOG', 'LOG.old'])
  for (const name of logsIn(directory)) t.match(readFileSync(join(directory, name), 'utf8'), /RocksDB version.*Shutdown complete/s)
})

t.test('limits the RocksDB log while the store is open', { skip: process.platform !== 'linux' && 'requires /proc' }, async (t) => {
  const directory = tempDir(t)
  const store = await openRocksStore(directory)
  t.teardown(() => store.close())
  const source = readdirSync('/proc/self/fd').map((name) => `/proc/self/fd/${name}`)
    .find((path) => statSync(path, { throwIfNoEntry: false }) !== undefined && readlinkSync(path).startsWith(join(directory, 'LOG')))!
  // RocksDB reports each flush.
  while (statSync(source).size <= 1.1 * MiB) {
    await write(store, (batch) => batch.put('meta', Buffer.from('k'), Buffer.from('v')))
    await store.flush()
  }
  await waitFor(() => logsIn(directory).length === 2, 'the second file')
  for (const name of logsIn(directory)) t.ok(statSync(join(directory, name)).size <= MiB, name)
  t.ok(statSync(source).blocks * 512 < MiB, 'frees the space of the file that RocksDB writes')
  await store.close()
  const text = readFileSync(join(directory, 'LOG'), 'utf8')
  t.match(text, /Shutdown complete/, 'keeps the newest lines')
})
