/* `apply --git` with real repositories. git-model.test.ts covers the sequences of jobs and repairs. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { startTeam } from '../proposals/team.ts'
import { Instance } from '../rollouts/fleet.ts'
import { containing, matches } from '../support/matches.ts'
import { startPausingProxy } from '../support/pausing-proxy.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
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

t.test('replaces the control characters in the subject of a commit', async (t) => {
  const { repository, job } = await setUp(t)
  const clone = repository.commit(web({ workers: 8 }))
  repository.git(clone, 'commit', '--amend', '--message', 'Add\x1b[2J\rworkers')
  const { revision } = JSON.parse((await job(clone, '--json --allow-older')).stdout)
  t.equal((await node.get(`/changes/${revision}`, admin)).body.message, 'Add [2J workers')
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
  matches(t, await job(next, `--delete --overwrite ${tenant}/new/`), { code: 1, stderr: containing(`add: --overwrite ${tenant}/old\n`) })
  t.equal((await job(next, `--delete --overwrite ${tenant}/new/ --overwrite ${tenant}/old`)).code, 0)
  t.strictSame([await read('y', 'new'), await read('fix', 'old')], [1, undefined])
})

t.test('keeps a schema that was changed outside Git', async (t) => {
  const settings = { '_tenant.yaml': 'schemas: {web: {workers: {maximum: 8}}}' }
  const { tenant, repository, cw, job, put, read } = await setUp(t, { ...web({ workers: 4 }), ...settings })
  await write({ type: 'collection-update', tenant, collection: 'web', pattern: 'workers', schema: { maximum: 99 } })
  matches(t, await job(repository.commit(web({ workers: 50 }))), { code: 0, stdout: containing('web/ (schema for workers)') })
  await put('a', 'fix')
  const clone = repository.commit({ '_tenant.yaml': 'schemas: {web: {workers: {maximum: 64}}}' })
  const name = `${tenant}/web/ (schema for workers)`
  matches(t, await job(clone), { code: 1, stderr: containing(`--overwrite '${name}'\n`) })
  matches(t, await cw(['apply', clone, tenant, '--git', '--overwrite', name, '--overwrite', `${tenant}/wbe`]),
    { code: 0, stdout: containing('Applied 1 change'), stderr: `changewell: warning: --overwrite ${tenant}/wbe matches no change.\n` })
  t.equal(await read('a'), 'fix')
})

t.test('orders commits by ancestry before their dates', async (t) => {
  const { repository, first, job, put, read } = await setUp(t)
  t.equal((await job(repository.commit(web({ workers: 5 }), { laterSeconds: -600 }))).code, 0, 'a child with an earlier date')
  matches(t, await job(first), { code: 1, stderr: containing('which is newer than') })
  matches(t, await job(first, '--dry-run'), { code: 0, stderr: containing('which is newer than') })
  repository.commit({}, { laterSeconds: 0 })
  const undecided = repository.commit(web({ workers: 6 }), { laterSeconds: 0 })
  matches(t, await job(undecided), { code: 1, stderr: containing('Fetch more history') })
  repository.git(undecided, 'fetch', '-q', '--unshallow')
  t.equal((await job(undecided)).code, 0)
  await put('a', 'fix')
  t.equal((await job(first, '--allow-older')).code, 0)
  t.strictSame([await read('workers'), await read('a')], [4, 'fix'])
  t.equal((await job(repository.commit({}, { isShallow: false }))).code, 0)
  t.equal(await read('workers'), 6)
  repository.git(repository.path, 'reset', '-q', '--hard', 'HEAD~2')
  matches(t, await job(repository.commit({}, { isShallow: false })), { code: 0, stderr: containing('does not contain') })
})

t.test('sees no conflict in a job that writes between the reads of the mark and the data', async (t) => {
  const { repository, job, read } = await setUp(t)
  const [first, second, third, fourth] = [5, 6, 7, 8].map((workers) => repository.commit(web({ workers })))
  const overtaken = async (own: string, other: string) => (
    await job(own, `--url ${await startPausingProxy(t, node.url, '/snapshot', () => job(other))}`))

  matches(t, await overtaken(second!, first!), { code: 0, stdout: /workers\s+5 → 6/ })
  t.equal(await read('workers'), 6)
  matches(t, await overtaken(third!, fourth!), { code: 1, stderr: /already has commit \w+, which is newer than/ })
  t.equal(await read('workers'), 8)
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
  mkdirSync(join(repository.path, 'linked'))
  symlinkSync('../web.json', join(repository.path, 'linked/web.json'))
  matches(t, await job(join(withFiles(repository.commit({}), web({ a: 1 })), 'linked')), { code: 1, stderr: containing('web.json. Commit the files') })
  const sparse = repository.commit({})
  repository.git(sparse, 'sparse-checkout', 'set', 'other')
  matches(t, await job(sparse, '--delete'), { code: 1, stderr: containing('sub/web.json. Commit the files') })
  matches(t, await job(withFiles(repository.commit(web({ a: 2 })), { 'plan.md': '' })), { code: 0, stderr: '' })
  t.equal(await read('a'), 2)
  matches(t, await job(withFiles(tempDir(t), web({}))), { code: 1, stderr: containing('--git needs a folder in a Git repository') })
  matches(t, await job(sparse, '--overwrite web/a'), { code: 2, stderr: containing(`is not in ${tenant}`) })
  matches(t, await cw(['apply', sparse, tenant, '--overwrite', tenant]), { code: 2, stderr: containing('needs --git') })
})

t.test('lets an approval record the commit', async (t) => {
  const { repository, cw, job, read } = await setUp(t)
  const approve = async (id: string) => (await node.post(`/proposals/${id.trim()}/approve`, {}, bob)).body
  const second = repository.commit(web({ workers: 800 }))
  const { stdout: id } = await job(second, '--propose', ann)
  matches(t, await job(second, '--propose', ann), { code: 0, stdout: id })
  const reverted = repository.commit(web({ workers: 4 }))
  for (const flag of ['--propose', '--check']) {
    const { code, stdout, stderr } = await job(reverted, flag, ann)
    matches(t, { code, text: stdout + stderr }, { code: 0, text: containing(`The open proposal ${id.trim()} contradicts`) })
  }
  await approve(id)
  matches(t, await job(reverted), { code: 0, stdout: containing('800 → 4') })
  const { revision } = await approve((await job(repository.commit(web({ workers: 900 })), '--propose', ann)).stdout)
  t.equal((await cw(['undo', String(revision), '--yes'])).code, 0)
  await approve((await job(repository.commit(web({ workers: 900, a: 1 })), '--propose', ann)).stdout)
  t.strictSame([await read('workers'), await read('a')], [4, 1])
})

t.test('does not bring back an undone value with another field, or in another file', async (t) => {
  const db = (host: string, pool: number, hosts = ['a']) => web({ db: { host, pool, hosts } })
  const { repository, cw, job, read } = await setUp(t, { ...db('a', 20), 'small.json': '{"x":1}' })
  const undone = async (files: Record<string, string>) => {
    const { revision } = JSON.parse((await job(repository.commit(files), '--json')).stdout)
    assert.equal((await cw(['undo', String(revision), '--yes'])).code, 0)
  }
  const conflict = { code: 1, stderr: containing('Changed on both sides') }
  await undone(db('a', 0))
  matches(t, await job(repository.commit(db('b', 0))), { ...conflict, stderr: containing('20 → 0') })
  t.equal((await job(repository.commit(db('b', 10)))).code, 0)
  await undone(db('b', 10, ['a', 'bad']))
  matches(t, await job(repository.commit(db('b', 10, ['a', 'bad', 'c']))), conflict)
  t.equal((await job(repository.commit(db('b', 10, ['a', 'c'])))).code, 0)
  await undone({ 'small.json': '{"x":666}' })
  renameSync(join(repository.path, 'small.json'), join(repository.path, 'moved.json'))
  matches(t, await job(repository.commit({}), '--delete'), conflict)
  t.strictSame([await read('db'), await read('x', 'moved')], [{ host: 'b', pool: 10, hosts: ['a', 'c'] }, undefined])
})

t.test('aborts the rollout of a reverted key without --delete, and ends its job with that result', async (t) => {
  const { tenant, repository, job, read } = await setUp(t)
  await node.put(`/tenants/${encodeURIComponent(tenant)}/protection`, { stages: [{ ring: '50%', seconds: 3600 }] }, admin)
  const instance = await Instance.start(node, { tenant, token: admin.authorization!.split(' ')[1]! })
  t.teardown(() => instance.kill())
  const first = job(repository.commit(web({ workers: 4, bad: 1 })), '--wait 60s')
  await waitFor(() => instance.trial !== null, 'the trial', 120)
  const reverted = repository.commit(web({ workers: 4 }))
  matches(t, await job(reverted, '--check'), { code: 1 })
  matches(t, await job(reverted), { code: 0, stderr: containing('so it was aborted') })
  matches(t, await first, { code: 4 })
  t.equal(await read('bad'), undefined)
})

t.test('fails if a temporary value hides a new key', async (t) => {
  const { tenant, repository, job } = await setUp(t)
  await write({ tenant, collection: 'web', key: 'k', data: 5, ttlSeconds: 3600 })
  matches(t, await job(repository.commit(web({ workers: 4, k: 7 }))), { code: 1, stderr: containing('temporary values block 1 change') })
})

t.test('keeps no hash of a replaced password', async (t) => {
  const { tenant, repository, job } = await setUp(t, web({ DB_PASSWORD: 'example-4711', workers: 4 }))
  const markText = async () => (
    gunzipSync(Buffer.from((await node.get(`/tenants/${encodeURIComponent(tenant)}/marks/git`, admin)).body.content, 'base64')).toString())
  const digest = hash('sha256', '"example-4711"', 'base64url').slice(0, 11)
  t.ok((await markText()).includes(digest))
  t.equal((await job(repository.commit(web({ workers: 4 })), '--delete')).code, 0)
  t.notOk((await markText()).includes(digest))
})

t.test('refuses to leave a kept key beside the fields that replace it', async (t) => {
  const { repository, job, put } = await setUp(t, { ...web({}), '_tenant.yaml': 'merged: [web]' })
  await put('db', { a: 1 })
  matches(t, await job(repository.commit(web({ db: { a: 1 } })), '--delete'), { code: 1, stderr: /web\/db\. .* --overwrite/ })
})

t.test('does not export over a repository of Spring Cloud Config', async (t) => {
  const { tenant, cw } = await setUp(t)
  const folder = withFiles(tempDir(t), { 'application.yml': 'a: 1', 'shop.yml': 'b: 1', '_tenant.yaml': `tenant: ${tenant}` })
  t.equal((await cw(['apply', folder, tenant, '--spring'])).code, 0)
  matches(t, await cw(['export', tenant, folder, '--tree']), { code: 1, stderr: containing('Spring Cloud Config') })
})

t.test('fails for a deleted tenant and for an unreadable mark, until the caller insists', async (t) => {
  const { tenant, repository, cw, job, read } = await setUp(t)
  t.equal((await cw(['tenants', 'delete', tenant, '--yes'])).code, 0)
  const clone = repository.commit({})
  matches(t, await job(clone), { code: 1, stderr: containing(`add: --overwrite ${tenant}\n`) })
  await node.put(`/tenants/${encodeURIComponent(tenant)}/marks/git`, { ifVersion: 0, parts: ['AAAA'] }, admin)
  matches(t, await job(clone), { code: 1, stderr: containing('has an unknown format') })
  t.equal((await job(clone, `--overwrite ${tenant}`)).code, 0)
  t.equal(await read('workers'), 4)
})

t.test('does not compare the folder of a new tenant with the mark of an earlier one', async (t) => {
  const { tenant, repository, first, cw, job, read } = await setUp(t)
  await job(repository.commit(web({ workers: 8 })))
  t.equal((await cw(['tenants', 'rename', tenant, `${tenant}-old`])).code, 0)
  await write({ type: 'tenant-create', tenant })
  matches(t, await job(first), { code: 0, stderr: '' })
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
