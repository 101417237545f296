import fs from 'node:fs/promises'
import { statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join, relative } from 'node:path'
import t from 'tap'
import { makeDirectory } from '../../lib/disk/directory.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

t.test('syncs the parent of each created directory', async (t) => {
  const synced: string[] = []
  const { open } = fs
  const replaceOpen = (by: typeof open): void => {
    fs.open = by
    syncBuiltinESMExports()
  }
  t.teardown(() => { replaceOpen(open) })
  replaceOpen(async (path, ...rest) => {
    const handle = await open(path, ...rest)
    const sync = handle.sync.bind(handle)
    handle.sync = async () => {
      await sync()
      synced.push(relative(root, String(path)))
    }
    return handle
  })
  const root = tempDir(t)
  await makeDirectory(join(root, 'data', 'db'))
  t.strictSame(synced, ['', 'data'], 'syncs parent directories from the top down')
  await makeDirectory(join(root, 'data', 'log'))
  t.strictSame(synced, ['', 'data', 'data'])
  await makeDirectory(join(root, 'data', 'log'))
  t.equal(synced.length, 3, 'an existing directory needs no sync')
})

t.test('creates the same directory several times at once', async (t) => {
  for (let round = 0; round < 50; round++) {
    const path = join(tempDir(t), 'a/b/c')
    await Promise.all([makeDirectory(path), makeDirectory(path), makeDirectory(path)])
    t.ok(statSync(path).isDirectory())
  }
})

t.test('creates a data directory that only the user of the node can read', async (t) => {
  const dataDir = join(tempDir(t), 'made', 'data')
  await startNode(t, { dataDir })
  for (const made of ['..', '.', 'db', 'log']) {
    t.equal(statSync(join(dataDir, made)).mode & 0o777, 0o700, made)
  }
})
