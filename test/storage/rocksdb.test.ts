import { existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import { firstRow } from '../../storage/rows/store.ts'
import { tempDir } from '../support/temp-dir.ts'
import { write } from '../support/store/helpers.ts'
import { storeContract } from '../support/store/store-contract.ts'

t.test('implements the store contract', async (t) => {
  storeContract(t, openRocksStore)
})

t.test('creates missing parent directories', async (t) => {
  const directory = join(tempDir(t), 'a', 'b', 'db')
  const store = await openRocksStore(directory)
  await store.close()
  t.ok(existsSync(join(directory, 'CURRENT')))
})

t.test('rejects reads with NOT_READY after the store was closed', async (t) => {
  const store = await openRocksStore(tempDir(t))
  await store.close()
  await t.rejects(store.get('entries', Buffer.of(1)), { code: 'NOT_READY' })
  await t.rejects(firstRow(store, 'changes', allKeys), { code: 'NOT_READY' })
  await t.rejects(store.view(), { code: 'NOT_READY' })
})

t.test('rejects a directory that is already open', async (t) => {
  const directory = tempDir(t)
  const first = await openRocksStore(directory)
  t.teardown(() => first.close())
  await t.rejects(openRocksStore(directory), {
    code: 'DATA_DIR_LOCKED', message: /another process is using the database in \/.*\. Stop it, or .*CHANGEWELL_DATA_DIR/,
  })
  await write(first, (batch) => batch.put('meta', Buffer.from('k'), Buffer.from('v')))
  t.strictSame(await first.get('meta', Buffer.from('k')), Buffer.from('v'))
  await first.close()
  const second = await openRocksStore(directory)
  t.strictSame(await second.get('meta', Buffer.from('k')), Buffer.from('v'))
  await second.close()
})

t.test('rejects a path that cannot be a directory', async (t) => {
  const file = join(tempDir(t), 'file')
  writeFileSync(file, 'here')
  await t.rejects(openRocksStore(file), { code: 'EEXIST', path: file })
  await t.rejects(openRocksStore(join(file, 'db')), { code: 'ENOTDIR', path: join(file, 'db') })
  t.equal(readFileSync(file, 'utf8'), 'here')
})

t.test('rejects a damaged directory', async (t) => {
  const damages: Array<[what: string, damage: (directory: string) => void]> = [
    ['invalid CURRENT', (directory) => writeFileSync(join(directory, 'CURRENT'), 'nonsense')],
    ['empty CURRENT', (directory) => truncateSync(join(directory, 'CURRENT'), 0)],
    ['CURRENT with a missing manifest name', (directory) => writeFileSync(join(directory, 'CURRENT'), 'MANIFEST-999999\n')],
    ['missing CURRENT', (directory) => rmSync(join(directory, 'CURRENT'))],
    ['missing manifest', (directory) => rmSync(fileOf(directory, /^MANIFEST-/))],
    ['empty manifest', (directory) => truncateSync(fileOf(directory, /^MANIFEST-/), 0)],
    ['missing table', (directory) => rmSync(fileOf(directory, /\.sst$/))],
    ['truncated table', (directory) => {
      const table = fileOf(directory, /\.sst$/)
      truncateSync(table, statSync(table).size - 1)
    }],
  ]
  for (const [what, damage] of damages) {
    const directory = tempDir(t)
    const store = await openRocksStore(directory)
    await write(store, (batch) => batch.put('entries', Buffer.from('k'), Buffer.from('v')))
    await store.flush()
    await store.close()
    damage(directory)
    await t.rejects(openRocksStore(directory), {
      code: 'DATA_DIR_UNUSABLE', message: /cannot open .*restore a backup/,
    }, what)
  }
})

t.test('releases the directory after a failed open', async (t) => {
  const directory = tempDir(t)
  const store = await openRocksStore(directory)
  await store.close()
  const current = readFileSync(join(directory, 'CURRENT'))
  writeFileSync(join(directory, 'CURRENT'), 'nonsense')
  await t.rejects(openRocksStore(directory), { code: 'DATA_DIR_UNUSABLE' })
  writeFileSync(join(directory, 'CURRENT'), current)
  await (await openRocksStore(directory)).close()
})

function fileOf (directory: string, pattern: RegExp): string {
  const name = readdirSync(directory).find((name) => pattern.test(name))
  if (name === undefined) throw new Error(`no file matches ${pattern} in ${readdirSync(directory).join(' ')}`)
  return join(directory, name)
}
