import { copyFileSync, readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { restartWith, waitForVersion } from '../upgrade/steps.ts'

t.test('adds changes to the backup of the current day, and deletes old backups', async (t) => {
  const directory = tempDir(t)
  const recent = ['2020-01-03T00-00-00.000Z.backup', '2020-03-01T00-00-00.000Z.backup']
  const old = ['2020-01-01T00-00-00.000Z.backup', '2020-01-02T00-00-00.000Z.backup', '2020-01-02T01-00-00.000Z.backup']
  const ofOtherCluster = ['2020-01-01T02-00-00.000Z.backup', '2020-04-01T00-00-00.000Z.backup', '2020-04-02T00-00-00.000Z.backup']
  const [running, ended] = [`${process.pid}.01234567.new`, '99999999.01234567.new']
  const others = ['2020-01-01T03-00-00.000Z.backup', 'monday.backup', `monday.backup.${ended}`, `${recent[1]}.${running}`]
  const interrupted = `${recent[1]}.${ended}`
  const [node, other] = [await startNodeWithCollection(t), await startNode(t)]
  for (const [{ url }, names] of [[node, [...recent, ...old]], [other, ofOtherCluster]] as const) {
    const file = join(tempDir(t), 'file.backup')
    matches(t, await run(t, ['backup', '--url', url, file]), { code: 0 })
    for (const name of names) copyFileSync(file, join(directory, name))
  }
  for (const name of [...others, interrupted]) writeFileSync(join(directory, name), '')
  const kept = [...recent, ...ofOtherCluster, ...others]
  const args = ['backup', '--url', node.url, '--dir', directory, '--keep-days', '3']

  const first = await run(t, args)
  matches(t, first, { code: 0, stderr: '', stdout: /^Saved 2 changes / })
  for (const name of old) t.match(first.stdout, `Deleted ${join(directory, name)}.\n`)
  const names = readdirSync(directory)
  const created = names.filter((name) => !kept.includes(name))
  matches(t, created, [new RegExp(`^${new Date().toISOString().slice(0, 10)}T.*Z\\.backup$`)])
  t.equal(names.length, kept.length + 1)

  await node.put(`${keysPath}/k`, { data: 1 })
  matches(t, await run(t, args), { code: 0, stderr: '', stdout: /^Added 1 changes .*\n$/ })
  t.strictSame(readdirSync(directory), names)
  matches(t, await run(t, ['backup', 'verify', join(directory, created[0]!)]), { code: 0, stdout: / in 2 parts\.\n$/ })
})

t.test('creates a new backup if changes cannot be added to the backup of the day', async (t) => {
  const directory = tempDir(t)
  const backUp = (url: string) => run(t, ['backup', '--url', url, '--dir', directory, '--keep-days', '1'])
  const [node, other] = [await startNode(t), await startNode(t)]
  matches(t, await backUp(node.url), { code: 0, stderr: '' })
  const [first = ''] = readdirSync(directory)

  matches(t, await backUp('http://127.0.0.1:1'), { code: 1, stdout: '', stderr: /^changewell: cannot connect / })
  t.strictSame(readdirSync(directory), [first])

  matches(t, await backUp(other.url), { code: 0, stdout: /^Saved/, stderr: `changewell: cannot add changes to ${join(directory, first)} (BACKUP_OTHER_CLUSTER). Creating a new file.\n` })
  const [, second = ''] = readdirSync(directory)
  truncateSync(join(directory, second), 100)
  matches(t, await backUp(other.url), { code: 0, stdout: /^Saved/, stderr: `changewell: cannot add changes to ${join(directory, second)} (BACKUP_TRUNCATED). Creating a new file.\n` })
  matches(t, await backUp(other.url), { code: 0, stdout: /^Added/, stderr: '' })
  matches(t, readdirSync(directory), [first, second, /backup$/])

  const third = join(directory, readdirSync(directory)[2]!)
  const content = readFileSync(third)
  content[100]! ^= 1
  writeFileSync(third, content)
  matches(t, await backUp(other.url), { code: 0, stdout: /^Saved/, stderr: `changewell: cannot add changes to ${third} (BACKUP_DAMAGED). Creating a new file.\n` })
  matches(t, await run(t, ['backup', 'verify', join(directory, readdirSync(directory)[3]!)]), { code: 0 })
})

t.test('keeps the backup from before an upgrade readable for the previous release', async (t) => {
  const [directory, file] = [tempDir(t), join(tempDir(t), 'file.backup')]
  const backUp = (url: string) => Promise.all([['--dir', directory, '--keep-days', '1'], ['--since', file]].map(
    (args) => run(t, ['backup', '--url', url, ...args])))
  const cluster = new Cluster(t, {})
  const node = await cluster.add({ CHANGEWELL_CLUSTER_VERSION_MAX: '3' })
  await createCollection(node)
  await backUp(node.url)
  const first = join(directory, readdirSync(directory)[0]!)
  const before = [first, file].map((path) => readFileSync(path))

  await restartWith(node, node.program, { CHANGEWELL_CLUSTER_VERSION_MAX: '4' })
  await waitForVersion(cluster, 4)
  await node.set('k', 1)
  matches(t, await backUp(node.url), [
    { code: 0, stdout: /^Saved 3 changes /, stderr: /BACKUP_BEFORE_UPGRADE/ },
    { code: 0, stdout: /^Added 1 changes /, stderr: /before the upgrade in .*file\.backup\.version-3\.\n$/ },
  ])
  matches(t, await backUp(node.url), Array(2).fill({ code: 0, stdout: /^Added 0 changes /, stderr: '' }))
  t.strictSame([first, `${file}.version-3`].map((path) => readFileSync(path)), before)
})

t.test('creates the directory, and accepts several backups at the same time', async (t) => {
  const directory = join(tempDir(t), 'new', 'backups')
  const { url } = await startNodeWithCollection(t)
  const backUp = () => run(t, ['backup', '--url', url, '--dir', directory, '--keep-days', '1'])
  for (let round = 0; round < 3; round++) {
    for (const { code, stderr } of await Promise.all([backUp(), backUp(), backUp()])) {
      t.equal(code, 0, stderr)
    }
  }
  t.ok(readdirSync(directory).length > 0)
  for (const name of readdirSync(directory)) {
    matches(t, await run(t, ['backup', 'verify', join(directory, name)]), { code: 0 }, name)
  }
})

t.test('rejects options that contradict --dir', async (t) => {
  for (const [args, stderr] of [
    [['x', '--dir', 'y'], /--dir chooses the file name/], [['--dir', 'y', '--since', 'x'], /--dir.* cannot be used with option.*--since/],
    [['--dir', 'y', '--tenant', 'x'], /cannot be used with/], [['x', '--keep-days', '1'], /--keep-days requires --dir/],
    [['--dir', 'y', '--keep-days', '0'], /--keep-days requires a number from 1/],
  ] as const) {
    matches(t, await run(t, ['backup', ...args]), { code: 2, stdout: '', stderr })
  }
})
