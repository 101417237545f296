import { execFileSync } from 'node:child_process'
import { chmodSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t, { test, type Test } from 'tap'
import { openStreamCall } from '../../cli/api/call.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { readFolder } from '../../cli/tree/folder/read-folder.ts'
import { sendPlan } from '../../cli/tree/send-plan.ts'
import { intendedTenant } from '../../cli/tree/folder/tenant-file.ts'
import { readTree, Tree } from '../../cli/tree/tree.ts'
import { writeFolder, type WrittenFolder } from '../../cli/tree/export/write-folder.ts'
import { commandsOf } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { filesIn, withFiles } from './folders.ts'

type Files = Record<string, string>

const node = await startNode(t)
const send = await openStreamCall(node.url)
const existing = new Set<string>()

/** Makes a tenant equal to the files. */
async function store (t: Test, tenant: string, files: Files): Promise<void> {
  const folder = await readFolder(withFiles(tempDir(t), files), tenant)
  const current = existing.has(tenant) ? await readTree(send, tenant) : new Tree()
  const { changes } = planChanges(folder.tree, current, { deletes: true, parents: [] })
  await sendPlan(send, changes, { folder, dryRun: false, message: undefined })
  existing.add(tenant)
}

async function exportTo (folder: string, tenant: string): Promise<WrittenFolder> {
  return writeFolder(send, folder, await readTree(send, tenant), 'yaml')
}

function inGit (folder: string): string {
  for (const args of [['init', '-q'], ['add', '.']]) execFileSync('git', args, { cwd: folder, env: { PATH: process.env.PATH } })
  return folder
}

function contentOf (folder: string): Files {
  return Object.fromEntries(filesIn(folder).filter((path) => !path.startsWith('.git')).map((path) => [path, readFileSync(join(folder, path), 'utf8')]))
}

test('edits changed files, and removes only what Git can bring back', async (t) => {
  await store(t, 'one', { 'web.yaml': 'level: warn\nworkers: 4', 'db.yaml': 'a: 1' })
  const tracked = { '_tenant.yaml': 'tenant: one\n', 'db.toml': 'a=1', 'web.yaml': '# At most\nworkers: 4\nlevel: info # one\nold: 1 # two\n' }
  const folder = inGit(withFiles(tempDir(t), { ...tracked, '.gitignore': 'secrets.env', 'gone/web.yaml': '# c\na: 1', 'changed.yaml': 'a: 1' }))
  const local = { 'changed.yaml': 'a: 2', 'search.yaml': 'shards: 3', 'secrets.env': 'PASSWORD=swordfish' }
  withFiles(folder, local)
  chmodSync(join(folder, 'web.yaml'), 0o664)
  const unchanged = statSync(join(folder, 'db.toml'), { bigint: true })
  const { code, stdout, stderr } = await commandsOf(t, node)('export', 'one', folder, '--tree')
  t.strictSame([code, stdout], [0, `Removed ${folder}/gone/web.yaml.\nSaved 3 keys of 1 tenant in ${folder}.\n`])
  t.strictSame(stderr.match(/[\w.]+(?= is not in the cluster)/g), Object.keys(local))
  t.match(stderr, 'web.yaml has lost 1 comment')
  t.strictSame(contentOf(folder), { ...tracked, ...local, 'web.yaml': '# At most\nworkers: 4\nlevel: warn # one\n' })
  t.equal(statSync(join(folder, 'web.yaml')).mode & 0o777, 0o664)
  matches(t, statSync(join(folder, 'db.toml'), { bigint: true }), { ino: unchanged.ino, mtimeNs: unchanged.mtimeNs })
})

test('removes a file without Git only if the history has all of its content', async (t) => {
  const child = { 'eu/_tenant.yaml': 'shared: [db]\nschemas: {db: {a: {type: integer}}}', 'eu/db.yaml': 'a: 1' }
  await store(t, 'two', { ...child, 'plain.yaml': 'a: 1', 'noted.yaml': 'a: 1', 'edited.yaml': 'a: 1' })
  await store(t, 'two', { 'web.yaml': '{}' })
  const kept = {
    '_tenant.yaml': 'tenant: two\nshared: [edited]\n',
    'noted.yaml': 'a: 1 # why',
    'edited.yaml': 'a: 2',
    'broken.yaml': 'a: [',
    'us/_tenant.yaml': 'shared: [db]',
    'us/db.yaml': 'a: 1',
    'canary/_tenant.yaml': 'ring: true',
  }
  const folder = withFiles(tempDir(t), { ...child, ...kept, 'plain.yaml': 'a: 1' })
  t.equal((await exportTo(folder, 'two')).warnings.length, 5)
  t.strictSame(contentOf(folder), { ...kept, 'web.yaml': '{}\n' })
})

test('writes nothing if an edit would replace a value that exists nowhere else', async (t) => {
  await store(t, 'three', { 'a.yaml': 'k: 2', 'b.yaml': 'k: 2' })
  const folder = inGit(withFiles(tempDir(t), { '_tenant.yaml': 'tenant: three', 'a.yaml': 'k: 1\n', 'b.yaml': 'k: 1\n' }))
  const before = contentOf(withFiles(folder, { 'b.yaml': 'k: 1\npassword: swordfish\n' }))
  await t.rejects(exportTo(folder, 'three'), { message: /^nothing was written.*\n.*b\.yaml: the value of "password"\nCommit/ })
  t.strictSame(contentOf(folder), before)
  await exportTo(withFiles(folder, { 'b.yaml': '# New\nk: 1\n' }), 'three')
  await store(t, 'three', { 'a.yaml': 'k: 3', 'b.yaml': 'k: 3' })
  await exportTo(folder, 'three')
  matches(t, contentOf(folder), { 'a.yaml': 'k: 3\n', 'b.yaml': '# New\nk: 3\n' })
})

test('rewrites a file that it cannot edit only if it has nothing but values that Git has', async (t) => {
  await store(t, 'four', { 'db.yaml': 'PORT: 1\nHOST: db' })
  const files = { '_tenant.yaml': 'tenant: four', 'db.env': 'PORT=2\nHOST=db\n' }
  const folder = inGit(withFiles(tempDir(t), files))
  await t.rejects(exportTo(withFiles(folder, { 'db.env': 'PORT=3\n' }), 'four'), { message: /Git does not have:\n.*db\.env cannot be edited/ })
  matches(t, await exportTo(withFiles(folder, files), 'four'), { removed: [join(folder, 'db.env')], warnings: [/with a new \S+db\.yaml/] })
  t.strictSame(contentOf(folder), { '_tenant.yaml': 'tenant: four', 'db.yaml': 'HOST: db\nPORT: 1\n' })
})

test('writes nothing if a new file would lose comments or types, also if Git has the old one', async (t) => {
  await store(t, 'typed', {
    'db.yaml': 'PORT: 1', 'jobs.yaml': 'since: "2026-01-01"\nlimit: null', 'new.yaml': 'a: 1', 'web.yaml': 'debug: "on"',
  })
  const files = {
    '_tenant.yaml': 'tenant: typed',
    'db.env': '# The port\nPORT=1\n',
    'jobs.toml': 'since = 2026-01-01\nlimit = 1\n',
    'web.yaml': 'debug: on\nmode: 0755\n',
  }
  const folder = inGit(withFiles(tempDir(t), files))
  await t.rejects(exportTo(folder, 'typed'), {
    message: new RegExp([
      /^nothing was written.*/,
      /.*db\.env .* of "PORT"\./,
      /.*jobs\.toml .* of "limit"\./,
      /.*web\.yaml .*not a valid file/,
    ].map(({ source }) => source).join('\n')),
  })
  t.strictSame(contentOf(folder), files)
})

test('replaces an earlier export outside of Git, also if the history lacks its values', async (t) => {
  await store(t, 'mirror', { 'web.json': '{"k":{"a":1,"a":2}}' })
  const folder = withFiles(tempDir(t), { '_tenant.yaml': 'tenant: mirror', 'web.yaml': 'k: 1\n' })
  matches(t, await exportTo(folder, 'mirror'), { removed: [join(folder, 'web.yaml')], warnings: [/cannot be edited/] })
  t.match(contentOf(folder)['web.json'], /"a": 1,\s+"a": 2/)
})

test('does not take a folder that it cannot read for a new one', async (t) => {
  await store(t, 'loop', { 'web.yaml': 'a: 1' })
  const folder = join(tempDir(t), 'config')
  symlinkSync('config', folder)
  await t.rejects(exportTo(folder, 'loop'), { code: 'ELOOP' })
  await t.rejects(intendedTenant(folder), { code: 'ELOOP' })
})

test('does not trust an edit that reads back differently', async (t) => {
  await store(t, 'five', { 'web.yaml': 'a: x\nb: z' })
  // A new line would start a second document.
  const folder = withFiles(tempDir(t), { '_tenant.yaml': 'tenant: five', 'web.properties': 'a=x\n#---\n' })
  await t.rejects(exportTo(folder, 'five'), { message: /its layout or its size does not allow the change/ })
})

test('keeps the order and the names in the settings, and omits what is unmanaged', async (t) => {
  await store(t, 'six', {
    '_tenant.yaml': 'shared: [a, b, Main DB]\nschemas: {a: {x: true, z: {}}, b: {x: true}}',
    ...Object.fromEntries(['a', 'b', 'db', 'Main DB', 'flags', 'locks/jobs'].map((name) => [`${name}.yaml`, '{}'])),
  })
  const settings = 'tenant: six\nring: false\nunmanaged: {tenants: [locks], collections: [flags]} # others\n' +
    'shared: [b, a]\nschemas:\n  b: {x: true}\n  a:\n    z: {} # any\n    x: true\nnames:\n  db: Main DB\n'
  const folder = withFiles(tempDir(t), { '_tenant.yaml': settings, 'db.yaml': '{} # main' })
  const { saved, warnings } = await exportTo(folder, 'six')
  t.strictSame([[...saved.keys()], warnings], [['six'], []])
  t.strictSame(contentOf(folder), {
    '_tenant.yaml': `${settings.replace('[b, a]', '[b, a, "Main DB"]')}  db~7bdc25d1694e: db\n`,
    'a.yaml': '{}\n',
    'b.yaml': '{}\n',
    'db.yaml': '{} # main',
    'db~7bdc25d1694e.yaml': '{}\n',
  })
})
