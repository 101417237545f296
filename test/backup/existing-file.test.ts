import { execFileSync } from 'node:child_process'
import { lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { run, start } from '../app/command.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

t.test('adds no changes to a damaged backup', async (t) => {
  const file = join(tempDir(t), 'file.backup')
  const node = await startNodeWithCollection(t)
  for (let n = 0; n < 20; n++) await node.put(`${keysPath}/${n}`, { data: n })
  matches(t, await run(t, ['backup', '--url', node.url, file]), { code: 0 })
  const content = readFileSync(file)
  const middle = content.length >> 1
  for (let at = middle; at < middle + 8; at++) content[at]! ^= 0xff
  writeFileSync(file, content)
  await node.put(`${keysPath}/k`, { data: 1 })
  matches(t, await run(t, ['backup', '--url', node.url, '--since', file]), { code: 1, stdout: '', stderr: /file\.backup: the backup is damaged after byte/ })
  t.strictSame(readFileSync(file), content)
})

t.test('refuses to add the changes of all tenants to a backup of one tenant', async (t) => {
  const file = join(tempDir(t), 'file.backup')
  const { url } = await startNodeWithCollection(t)
  matches(t, await run(t, ['backup', '--url', url, file, '--tenant', 'acme']), { code: 0 })
  matches(t, await run(t, ['backup', '--url', url, '--since', file]), { code: 1, stderr: /contains only tenant acme/ })
  matches(t, await run(t, ['backup', 'verify', file]), { code: 0, stdout: /in 1 part\./ })
})

t.test('does not replace a backup of another cluster', async (t) => {
  const directory = tempDir(t)
  const file = join(directory, 'file.backup')
  const [node, other] = [await startNodeWithCollection(t), await startNode(t)]
  for (let round = 0; round < 2; round++) matches(t, await run(t, ['backup', '--url', node.url, file]), { code: 0 })
  const content = readFileSync(file)
  matches(t, await run(t, ['backup', '--url', other.url, file]), {
    code: 1, stdout: '', stderr: /contains a backup of cluster \w+, but this is cluster \w+\. Choose another file name/,
  })
  t.strictSame(readFileSync(file), content)
  t.strictSame(readdirSync(directory), ['file.backup'])
})

t.test('writes to the target of a symbolic link', async (t) => {
  const [directory, disk] = [tempDir(t), tempDir(t)]
  const { url } = await startNodeWithCollection(t)
  const [link, first] = [join(directory, 'latest'), join(directory, 'first')]
  symlinkSync(first, link)
  symlinkSync(join(disk, 'file'), first)
  const commands = [['backup', '--url', url, link], ['backup', '--url', url, link], ['backup', '--url', url, '--since', link], ['dump', '--url', url, link]]
  for (const args of commands) {
    matches(t, await run(t, args), { code: 0, stderr: '' })
    t.ok(lstatSync(link).isSymbolicLink() && lstatSync(first).isSymbolicLink())
    t.strictSame([readdirSync(directory), readdirSync(disk)], [['first', 'latest'], ['file']])
  }
  t.match(readFileSync(join(disk, 'file'), 'utf8'), /^{"dump":/)
})

t.test('writes to a pipe and does not replace it', async (t) => {
  const directory = tempDir(t)
  const pipe = join(directory, 'pipe')
  execFileSync('mkfifo', [pipe])
  const { url } = await startNodeWithCollection(t)
  for (const [command, start] of [['backup', '\x1f'], ['dump', '{"dump":']] as const) {
    const [content, result] = await Promise.all([readFile(pipe, 'latin1'), run(t, [command, '--url', url, pipe])])
    matches(t, result, { code: 0, stderr: '' })
    t.ok(content.startsWith(start))
    t.ok(lstatSync(pipe).isFIFO())
  }
  t.strictSame(readdirSync(directory), ['pipe'])
})

t.test('leaves no file if the path is a directory', async (t) => {
  const directory = tempDir(t)
  const path = join(directory, 'backups')
  mkdirSync(path)
  const { url } = await startNodeWithCollection(t)
  for (const command of ['backup', 'dump']) {
    matches(t, await run(t, [command, '--url', url, path]), { code: 1, stdout: '', stderr: /backups is a directory\. Choose a file/ })
  }
  t.strictSame([readdirSync(directory), readdirSync(path)], [['backups'], []])
})

t.test('restores a backup of one tenant from a pipe, and names the tenant', async (t) => {
  const directory = tempDir(t)
  const [file, pipe] = [join(directory, 'file.backup'), join(directory, 'pipe')]
  execFileSync('mkfifo', [pipe])
  const { url } = await startNodeWithCollection(t)
  matches(t, await run(t, ['backup', '--url', url, '--tenant', 'acme', file]), { code: 0 })
  matches(t, await run(t, ['backup', 'verify', file]), { code: 0, stdout: /It contains only tenant acme and its child tenants/ })
  const restoring = run(t, ['restore', pipe, '--data-dir', join(directory, 'data')])
  await writeFile(pipe, readFileSync(file))
  matches(t, await restoring, {
    code: 0, stderr: '', stdout: /^Restored only tenant acme, because the backup contains no other tenants, up to/,
  })
  const restored = await startNode(t, { dataDir: join(directory, 'data') })
  matches(t, await restored.get('/changes?since=1'), {
    status: 410, body: { code: 'REVISION_LOST', detail: /because the data was restored from a partial copy\. / },
  })
})

t.test('explains that standard output is on a full disk', { skip: process.platform !== 'linux' }, async (t) => {
  const { url } = await startNodeWithCollection(t)
  const toFullDisk = ['sh', '-c', 'exec "$0" "$@" > /dev/full', process.execPath, program()] as [string, ...string[]]
  for (const command of ['backup', 'dump']) {
    const { ended } = start(t, [command, '--url', url, '-'], {}, { program: toFullDisk, cwd: tempDir(t) })
    matches(t, await ended, {
      code: 1, stderr: /^changewell: cannot write to standard output \(ENOSPC.*\. Free some disk space, .*\n$/,
    })
  }
})
