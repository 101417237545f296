import {
  chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, symlinkSync,
  utimesSync, writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import type { Destination, Files } from '../../cli/commands/agent/destination.ts'
import { SyncedFile } from '../../cli/commands/agent/synced-file.ts'
import { SyncedFolder } from '../../cli/commands/agent/synced-folder.ts'
import { writeFiles } from '../../cli/files/write-files.ts'
import { tempDir } from '../support/temp-dir.ts'

const filesOf = (texts: Record<string, string>): Files => (
  new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)])))
const modeOf = (...path: string[]): string => (statSync(join(...path)).mode & 0o7777).toString(8)
const asRoot = { skip: process.getuid!() !== 0 && 'requires root' }

async function apply (destination: Destination, texts: Record<string, string>): Promise<void> {
  await destination.write(filesOf(texts))
  await destination.keep()
  if (await destination.findDifference(filesOf(texts)) !== null) throw new Error('the files differ')
}

async function setUp (t: Test, umask = 0o022) {
  const before = process.umask(umask)
  t.teardown(() => { process.umask(before) })
  const [folder, outside] = [tempDir(t), tempDir(t)]
  chmodSync(folder, 0o755)
  return { folder, outside, synced: await SyncedFolder.open(folder, 'c') }
}

test('changes nothing outside its folder through a link', async (t) => {
  const { folder, outside, synced } = await setUp(t)
  mkdirSync(join(outside, '..replaced'))
  writeFileSync(join(outside, 'a'), 'original')
  for (const name of ['modules', '..changewell']) symlinkSync(outside, join(folder, name))
  symlinkSync(join(outside, 'a'), join(folder, '..changewell-collection.new'))
  for (const path of ['modules/a', 'modules/new/a']) {
    await t.rejects(synced.write(filesOf({ [path]: 'new' })), /modules is a file or link of another program/)
    await synced.undo()
  }
  await apply(synced, { 'sub/deep/b': 'one' })
  renameSync(join(folder, 'sub'), join(outside, 'moved'))
  symlinkSync(join(outside, 'moved'), join(folder, 'sub'))
  await synced.write(filesOf({}))
  await synced.undo()
  await apply(synced, {})
  t.strictSame([readdirSync(outside).sort(), readdirSync(join(outside, 'moved/deep'))], [['..replaced', 'a', 'moved'], ['b']])
  t.equal(readFileSync(join(outside, 'a'), 'utf8'), 'original')
})

test('resolves a dangling link in a linked folder as the system does', async (t) => {
  const { folder, outside } = await setUp(t)
  mkdirSync(join(outside, 'real'))
  symlinkSync(join(outside, 'real'), join(folder, 'linked'))
  symlinkSync('../target.json', join(outside, 'real/a.json'))
  await apply(await SyncedFile.open(join(folder, 'linked/a.json')), { '': '{}' })
  t.strictSame([existsSync(join(outside, 'target.json')), existsSync(join(folder, 'target.json'))], [true, false])
})

test('lets a key turn into a folder and back', async (t) => {
  const { folder, synced } = await setUp(t)
  for (const path of ['a', 'a/b/c', 'a']) await apply(synced, { [path]: path })
  t.equal(readFileSync(join(folder, 'a'), 'utf8'), 'a')
})

test('keeps the readers of files and subfolders under each path', async (t) => {
  const { folder, synced } = await setUp(t, 0o027)
  for (const [name, mode] of [['open', 0o755], ['closed', 0o700]] as const) {
    mkdirSync(join(folder, name))
    chmodSync(join(folder, name), mode)
    writeFileSync(join(folder, name, 'a'), 'old')
    chmodSync(join(folder, name, 'a'), 0o644)
  }
  const texts = { 'open/a': 'new', 'closed/a': 'new' }
  const modes = (): string[] => ['.', 'open', 'closed', 'closed/a', '..changewell', '..changewell/open', '..changewell/closed']
    .map((path) => modeOf(folder, path))
  const expected = ['755', '755', '700', '644', '755', '755', '700']
  await synced.write(filesOf(texts))
  t.equal(modeOf(folder, '..changewell/..replaced'), '700')
  await synced.keep()
  await synced.write(filesOf({}))
  await synced.undo()
  t.strictSame(modes(), expected, 'after a failed check')
  await apply(synced, texts)
  rmSync(folder, { recursive: true })
  await apply(synced, texts)
  t.strictSame(modes(), expected, 'after a repair')
  chmodSync(join(folder, 'open'), 0o710)
  await synced.findDifference(filesOf(texts))
  t.equal(modeOf(folder, '..changewell/open'), '710', 'follows a later change')
  await apply(synced, {})
  t.equal(modeOf(folder, 'closed'), '700', 'keeps an empty folder with a special mode')
})

test('keeps owners and groups, also in an export', asRoot, async (t) => {
  const { folder, outside, synced } = await setUp(t)
  mkdirSync(join(folder, 'sub'))
  for (const path of [join(folder, 'sub'), outside]) {
    chownSync(path, 1234, 5678)
    chmodSync(path, 0o2750)
  }
  await apply(synced, { 'sub/a': 'new' })
  const { uid, gid } = statSync(join(folder, '..changewell/sub'))
  t.strictSame([uid, gid, statSync(join(folder, 'sub/a')).gid], [1234, 5678, 5678])
  async function * values () { yield { key: 'a', data: Buffer.from('1') } }
  await writeFiles(outside, values(), { format: 'json', warn: t.fail })
  t.strictSame([modeOf(outside), statSync(join(outside, 'a.json')).gid], ['2750', 5678])
})

test('refuses to replace a file whose group it cannot keep, unless all can read it', asRoot, async (t) => {
  const { folder } = await setUp(t)
  const path = join(folder, 'a.json')
  writeFileSync(path, 'old', { mode: 0o640 })
  for (const owned of [folder, path]) chownSync(owned, 1234, 5678)
  const synced = await SyncedFile.open(path)
  process.seteuid!(1234)
  try {
    await t.rejects(synced.write(filesOf({ '': 'new' })), /a\.json would lose its group 5678/)
    await synced.undo()
    chmodSync(path, 0o644)
    await apply(synced, { '': 'new' })
  } finally {
    process.seteuid!(0)
  }
  t.equal(modeOf(path), '644')
})

test('raises the modification time with each write and each undo', async (t) => {
  const { folder, outside, synced } = await setUp(t)
  const file = join(outside, 'a.json')
  for (const [destination, name, path] of [[synced, 'a', join(folder, 'a')], [await SyncedFile.open(file), '', file]] as const) {
    await apply(destination, { [name]: 'good' })
    utimesSync(path, new Date(), new Date(Date.now() + 60_000))
    for (const step of [() => destination.write(filesOf({ [name]: 'bad' })), () => destination.undo()]) {
      const before = statSync(path).mtimeMs
      await step()
      t.ok(statSync(path).mtimeMs > before)
    }
    t.equal(readFileSync(path, 'utf8'), 'good')
  }
})
