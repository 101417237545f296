import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { tempDir } from './temp-dir.ts'

/** Creates one file as soon as the deletion of the directory begins. */
const lateWriter = `
  const watcher = fs.watch('.', () => {
    watcher.close()
    fs.writeFile('late', '', () => {})
  })
  console.log('ready')`

test('deletes a temporary directory in which another process creates a file', async (t) => {
  let path = ''
  await t.test('uses the directory', async (t) => {
    path = tempDir(t)
    // Many files keep the deletion busy until the other process has written its file.
    for (let name = 0; name < 5000; name++) writeFileSync(join(path, String(name)), '')
    await once(spawn(process.execPath, ['--eval', lateWriter], { cwd: path }).stdout, 'data')
    t.ok(existsSync(path))
  })
  t.notOk(existsSync(path))
})
