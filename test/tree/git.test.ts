/* `apply --git` with real repositories. git-model.test.ts covers the sequences of jobs and repairs. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { startTeam } from '../proposals/team.ts'
import { containing, matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'
import { Repository } from './repository.ts'

const { node, admin, ann, bob, create, write } = await startTeam(t)

const web = (values: object): Record<string, string> => ({ 'web.json': JSON.stringify({ a: 0, b: 0, c: 0, ...values }) })
let count = 0

async function setUp (t: Test, files = web({ workers: 4 })) {
  const tenant = `acme/t${++count}`
  const repository = new Repository(t)
  const cw = (args: string[], caller = admin) => (
    run(t, args, { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: caller.authorization!.split(' ')[1]! }))
  const job = (clone: string, flags = '', caller = admin) => cw(['apply', clone, tenant, '--git', '--yes', ...flags.split(' ').filter(Boolean)], caller)
  const first = repository.commit(files)
  assert.equal((await job(first)).code, 0)
  return {
    tenant,
    repository,
    first,
    cw,
    job,
    put: (key: string, data: unknown, collection = 'web') => write({ tenant, collection, key, data }),
    read: async (key: string, collection = 'web') => (
      (await node.get(`/tenants/${encodeURIComponent(tenant)}/collections/${collection}/keys/${key}`, admin)).body.data),
  }
}

t.jobs = 3

t.test('records the commit, its subject and a link without credentials', async (t) => {
  const { repository, job } = await setUp(t)
  const remotes = {
    'https://ci:secret@git.example.com:8443/acme/config.git/': 'https://git.example.com:8443/acme/config',
    'git@git.example.com:acme/config.git': 'https://git.example.com/acme/config',
    'ssh://git@git.example.com:2222/acme/config': 'https://git.example.com/acme/config',
  }
  for (const [at, [remote, page]] of Object.entries(remotes).entries()) {
    const clone = repository.commit(web({ workers: at }))
    repository.git(clone, 'remote', 'set-url', 'origin', remote)
    const { revision } = JSON.parse((await job(clone, '--json')).stdout)
    const commit = repository.git(clone, 'rev-parse', 'HEAD')
    matches(t, (await node.get(`/changes/${revision}`, admin)).body, { commit, commitUrl: `${page}/commit/${commit}`, message: `Commit ${at + 2}` })
  }
})

t.test('names the author of a kept value, and accepts it after an export', async (t) => {
  const { tenant, repository, first, cw, job, put, read } = await setUp(t)
  const revision = await put('workers', 2)
  const line = `Kept, because only the cluster has changed it: ${tenant}/web/workers (revision ${revision} by token:`
  matches(t, await job(first, '--dry-run --format markdown'), { code: 0, stdout: containing(`# ${line}`) })
  matches(t, await job(first, '--check'), { code: 1, stdout: containing(line) })
  matches(t, JSON.parse((await job(first, '--dry-run --json')).stdout).held,
    [{ reason: 'unseen', write: { revision }, change: { key: 'workers', data: 4, before: 2 } }])
  t.equal((await cw(['export', tenant, withFiles(repository.path, { '_tenant.yaml': `tenant: ${tenant}` }), '--tree'])).code, 0)
  matches(t, await job(repository.commit({})), { code: 0, stdout: containing('Nothing to do.'), stderr: '' })
  matches(t, await job(repository.commit(web({ workers: 16 }))), { code: 0, stderr: '' })
  t.equal(await read('workers'), 16)
})

t.test('does not delete a collection with a key that Git has not seen, or create a part of an undone one', async (t) => {
  const { tenant, repository, cw, job, put, read } = await setUp(t, { ...web({}), 'old.json': '{"x":1}' })
  await put('fix', true, 'old')
  rmSync(join(repository.path, 'old.json'))
  const clone = repository.commit({ 'new.json': '{"x":1,"y":1}' })
  matches(t, await job(clone, '--delete'), { code: 1, stderr: containing(`--overwrite ${tenant}/old/fix`) })
  t.strictSame([await read('x', 'old'), await read('x', 'new')], [1, undefined])
  const { revision } = JSON.parse((await job(clone, `--delete --json --overwrite ${tenant}/old/fix`)).stdout)
  t.strictSame([await read('x', 'old'), await read('x', 'new')], [undefined, 1])
  t.equal((await cw(['undo', String(revision), '--yes'])).code, 0)
  const next = repository.commit({ 'new.json': '{"x":2,"y":1}' })
  matches(t, await job(next, '--delete'), { code: 1, stderr: containing(`Changed on both sides: ${tenant}/new/\n`) })
  t.equal((await job(next, `--delete --overwrite ${tenant}/new/`)).code, 0)
  t.strictSame([await read('y', 'new'), await read('fix', 'old')], [1, true])
})

t.test('keeps a schema that was changed outside Git', async (t) => {
  const settings = { '_tenant.yaml': 'schemas: {web: {workers: {maximum: 8}}}' }
  const { tenant, repository, job } = await setUp(t, { ...web({ workers: 4 }), ...settings })
  await write({ type: 'collection-update', tenant, collection: 'web', pattern: 'workers', schema: { maximum: 99 } })
  matches(t, await job(repository.commit(web({ workers: 50 }))), { code: 0, stdout: containing('web/ (schema for workers)') })
})

t.test('orders commits by ancestry before their dates', async (t) => {
  const { tenant, repository, first, job, read } = await setUp(t)
  t.equal((await job(repository.commit(web({ workers: 5 }), { laterSeconds: -600 }))).code, 0, 'a child with an earlier date')
  matches(t, await job(first), { code: 1, stderr: containing('which is newer than') })
  matches(t, await job(first, '--dry-run'), { code: 0, stderr: containing('which is newer than') })
  repository.commit({}, { laterSeconds: 0 })
  const undecided = repository.commit(web({ workers: 6 }), { laterSeconds: 0 })
  matches(t, await job(undecided), { code: 1, stderr: containing('Fetch more history') })
  repository.git(undecided, 'fetch', '-q', '--unshallow')
  t.equal((await job(undecided)).code, 0)
  t.equal((await job(first, `--overwrite ${tenant}`)).code, 0)
  t.equal(await read('workers'), 4)
  t.equal((await job(repository.commit({}, { isShallow: false }))).code, 0)
  t.equal(await read('workers'), 6)
  repository.git(repository.path, 'reset', '-q', '--hard', 'HEAD~2')
  matches(t, await job(repository.commit({}, { isShallow: false })), { code: 0, stderr: containing('does not contain') })
})

t.test('lets two repositories share a tenant', async (t) => {
  const { repository, job, put, read } = await setUp(t, { ...web({}), '_tenant.yaml': 'unmanaged: {collections: [flags]}' })
  const other = new Repository(t)
  const flags = other.commit({ 'flags.json': '{"on":true}', '_tenant.yaml': 'unmanaged: {collections: [web]}' }, { laterSeconds: -600 })
  t.equal((await job(flags, '--delete')).code, 0)
  await put('on', false, 'flags')
  t.equal((await job(repository.commit(web({ a: 1 })), '--delete')).code, 0)
  matches(t, await job(other.commit({ 'flags.json': '{"on":true,"more":1}' }), '--delete'), { code: 0, stdout: containing('Kept') })
  t.strictSame([await read('a'), await read('on', 'flags'), await read('more', 'flags')], [1, false, 1])
})

t.test('writes only the files of a commit', async (t) => {
  const { tenant, repository, cw, job, read } = await setUp(t, { ...web({}), 'sub/web.json': '{}', '.gitignore': 'local.json' })
  for (const files of [web({ a: 1 }), { 'new.json': '{}' }, { 'local.json': '{}' }]) {
    matches(t, await job(withFiles(repository.commit({}), files)), { code: 1, stderr: containing(`${Object.keys(files)[0]}. Commit the files`) })
  }
  const sparse = repository.commit({})
  repository.git(sparse, 'sparse-checkout', 'set', 'other')
  matches(t, await job(sparse, '--delete'), { code: 1, stderr: containing('sub/web.json. Commit the files') })
  matches(t, await job(withFiles(repository.commit(web({ a: 2 })), { 'plan.md': '' })), { code: 0, stderr: '' })
  t.equal(await read('a'), 2)
  matches(t, await job(withFiles(tempDir(t), web({}))), { code: 1, stderr: containing('--git needs a folder in a Git repository') })
  matches(t, await job(sparse, '--overwrite web/a'), { code: 2, stderr: containing(`is not in ${tenant}`) })
  matches(t, await cw(['apply', sparse, tenant, '--overwrite', tenant]), { code: 2, stderr: containing('needs --git') })
})

t.test('proposes each commit once, also after a rejection', async (t) => {
  const { repository, job, read } = await setUp(t)
  const second = repository.commit(web({ workers: 800 }))
  const id = (await job(second, '--propose', ann)).stdout.trim()
  matches(t, await job(second, '--propose', ann), { code: 0, stdout: `${id}\n` })
  const third = await job(repository.commit(web({ workers: 800, a: 1 })), '--propose', ann)
  t.match(third.stderr, 'waits for its approval')
  await node.post(`/proposals/${id}/reject`, { reason: 'too many' }, bob)
  await node.post(`/proposals/${third.stdout.trim()}/approve`, {}, bob)
  matches(t, await job(repository.commit({}), '--propose', ann), { code: 0, stdout: '', stderr: containing('because it was taken back') })
  t.strictSame([await read('workers'), await read('a')], [4, 1])
})

t.test('fails for a deleted tenant and for an unreadable mark, until the caller insists', async (t) => {
  const { tenant, repository, cw, job, read } = await setUp(t)
  t.equal((await cw(['tenants', 'delete', tenant, '--yes'])).code, 0)
  const clone = repository.commit({})
  matches(t, await job(clone), { code: 1, stderr: containing(`add: --overwrite ${tenant}\n`) })
  await node.put(`/tenants/${encodeURIComponent(tenant)}/marks/git`, { ifVersion: 1, parts: ['AAAA'] }, admin)
  matches(t, await job(clone), { code: 1, stderr: containing('has an unknown format') })
  t.equal((await job(clone, `--overwrite ${tenant}`)).code, 0)
  t.equal(await read('workers'), 4)
})

t.test('without --git, warns about a replaced repair, and needs only the roles for its changes', async (t) => {
  const { tenant, first, cw, put, read } = await setUp(t, { ...web({}), 'sub/web.json': '{"a":0}' })
  matches(t, await cw(['apply', first, tenant]), { code: 0, stderr: '' })
  await put('a', 1)
  matches(t, await cw(['apply', first, tenant]), { code: 0, stderr: containing(`changed since the last apply: ${tenant}/web/a.`) })
  t.equal(await read('a'), 0)
  const partial = await create('partial', { read: [tenant], write: [`${tenant}/sub`] })
  withFiles(first, { 'sub/web.json': '{"a":1}' })
  for (const text of ['Applied 1 change', 'Nothing to do']) {
    matches(t, await cw(['apply', first, tenant], partial), { code: 0, stdout: containing(text), stderr: '' })
  }
})
