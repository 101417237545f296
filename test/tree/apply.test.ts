import { readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { marked } from 'marked'
import t, { test } from 'tap'
import { openStreamCall } from '../../cli/api/call.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { readFolder } from '../../cli/tree/folder/read-folder.ts'
import { sendPlan } from '../../cli/tree/send-plan.ts'
import { readTree } from '../../cli/tree/tree.ts'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { filesIn, withFiles } from './folders.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)

const example = {
  '_tenant.yaml': 'shared: [web]\nschemas:\n  web:\n    "timeout*": {type: integer}\n',
  'web.yaml': '# Defaults\nlevel: info\ntimeoutMs: 250\n',
  'README.md': 'Notes',
  'staging/web.toml': 'level = "debug"\n',
  'production/web.jsonc': '{"workers": 8, /* all digits */ "id": 12345678901234567890}',
  'production/db.env': 'HOST=db\n',
  'production/eu/app.properties': 'a.b=c\n',
}

function keyPath (tenant: string, collection: string, key: string): string {
  return `/tenants/${encodeURIComponent(tenant)}/collections/${collection}/keys/${key}`
}

async function dataOf (tenant: string): Promise<string[]> {
  const { text } = await node.get(`/snapshot?tenant=${tenant}`)
  return text.replace(/"(id|revision|timestamp)":"?[\w:.-]+"?,?/g, '').split('\n').slice(1, -2).sort()
}

test('applies every format in one write, and one undo takes deletions back', async (t) => {
  const folder = withFiles(tempDir(t), example)
  matches(t, await changewell('apply', folder, 'one', '-m', 'First'), { code: 0, stderr: '', stdout: /Applied 18 changes/ })
  t.match((await node.get(keyPath('one/production', 'web', 'id'))).text, '"data":12345678901234567890')
  matches(t, await node.newest(1), [{ message: 'First' }])
  const [revision, before] = [await node.revision(), await dataOf('one')]
  matches(t, await changewell('apply', folder, 'one', '--delete'), { code: 0, stdout: /Nothing to do/ })
  rmSync(join(folder, 'production/eu'), { recursive: true })
  withFiles(folder, { '_tenant.yaml': '{}' })
  matches(t, await changewell('apply', folder, 'one', '--check'), { code: 1, stdout: /^Only in the cluster, .*: one\/production\/eu\/app\/a\.b, / })
  matches(t, await changewell('apply', folder, 'one', '--delete'), { code: 2, stderr: /- one\/web\/ \(sharing\)\n.*add --yes/s })
  t.equal(await node.revision(), revision)
  const result = JSON.parse((await changewell('apply', folder, 'one', '--delete', '--yes', '--json')).stdout)
  t.strictSame(result.changes.map(({ type }: { type: string }) => type),
    ['collection-update', 'delete', 'collection-delete', 'tenant-delete', 'collection-update'])
  t.equal((await node.post(`/changes/${result.revision}/undo`, {})).status, 200)
  t.strictSame(await dataOf('one'), before)
})

test('shows where a default arrives, and makes only the changes of a plan', async (t) => {
  const folder = withFiles(tempDir(t), example)
  await changewell('apply', folder, 'two')
  withFiles(folder, { 'web.yaml': 'level: warn\ntimeoutMs: 250\n', 'test/_tenant.json': '{}' })
  const planned = async (): Promise<any> => JSON.parse((await changewell('apply', folder, 'two', '-n', '--json')).stdout)
  const { plan, reach } = await planned()
  matches(t, reach, [{ key: 'level', reaches: ['two/production', 'two/production/eu', 'two/test'], overriddenBy: ['two/staging'] }])
  await node.put(keyPath('two', 'web', 'level'), { data: 'error' })
  matches(t, await changewell('apply', folder, 'two', '--plan', plan), { code: 1, stderr: /other changes than in the preview/ })
  matches(t, await changewell('apply', folder, 'two', '--plan', (await planned()).plan), { code: 0, stdout: /"error" → "warn"/ })
})

test('needs --force for a folder of another tenant, and says who loses a default', async (t) => {
  const repository = withFiles(tempDir(t), {
    'config/_tenant.yaml': 'tenant: slip\nshared: [web]', 'config/web.yaml': 'a: 1\nb: 2', 'config/dev/db.yaml': 'c: 3',
  })
  const folder = join(repository, 'config')
  matches(t, await changewell('apply', repository, 'slip'), { code: 1, stderr: /config is meant for the tenant slip, not for slip\/config/ })
  matches(t, await changewell('apply', folder, 'other'), { code: 1, stderr: /meant for the tenant slip, not for other/ })
  matches(t, await changewell('apply', folder, 'other', '--force'), { code: 0 })
  matches(t, await changewell('apply', folder, 'slip'), { code: 0 })
  await node.post('/tenants/slip%2Fdev/collections', { name: 'web' })
  matches(t, await changewell('apply', folder, 'slip', '--check'), { code: 0 }, 'an empty collection is no drift')
  renameSync(join(folder, '_tenant.yaml'), join(folder, '_tenant.yaml.bak'))
  const preview = ['apply', folder, 'slip', '--delete', '--dry-run']
  matches(t, await changewell(...preview), { code: 1, stderr: /_tenant\.yaml\.bak has an unknown format/ })
  matches(t, await changewell(...preview, '--force'), { stdout: containing('slip/web/a is no longer shared, and leaves 1 tenant: slip/dev') })
})

test('leaves keys that expire alone, and deletes nothing for a wrong folder', async (t) => {
  const folder = withFiles(tempDir(t), { ...example, '_tenant.yaml': 'tenant: three' })
  await changewell('apply', folder, 'three')
  await node.post('/tenants', { name: 'three/jobs' })
  await node.post('/tenants/three%2Fjobs/collections', { name: 'locks' })
  for (const path of [keyPath('three/jobs', 'locks', 'a'), keyPath('three', 'web', 'level')]) await node.put(path, { data: 1, ttlSeconds: 600 })
  matches(t, await changewell('apply', folder, 'three', '--check'), { code: 0, stdout: /^Left alone, .*: three\/web\/level\n/ })
  const revision = await node.revision()
  const refusal = async (path: string, tenant: string, stderr: RegExp): Promise<void> => {
    matches(t, await changewell('apply', path, tenant, '--delete', '--yes'), { code: 1, stderr })
  }
  await refusal(tempDir(t), 'three', /contains no collection/)
  await refusal(withFiles(tempDir(t), { 'package.json': '{"name":"x"}' }), 'three', /lacks more than half of three/)
  await refusal(join(folder, 'staging'), 'three/production', /meant for the tenant three\/staging, not for three\/production/)
  renameSync(join(folder, 'production/db.env'), join(folder, 'production/db.env.bak'))
  await refusal(folder, 'three', /db\.env\.bak has an unknown format, so the collection three\/production\/db would be deleted/)
  t.equal(await node.revision(), revision)
  matches(t, await changewell('apply', tempDir(t), 'three', '--delete', '--yes', '--force'), { code: 0 })
  t.equal((await dataOf('three')).filter((line) => line.startsWith('{"entry"')).length, 2)
})

test('names the file and the line of every error', async (t) => {
  const errorsOf = async (files: Record<string, string>): Promise<string[]> => {
    const folder = withFiles(tempDir(t), files)
    const { code, stderr } = await changewell('apply', folder, 'four')
    t.equal(code, 1)
    return stderr.replaceAll(`${folder}/`, '').split('\n').slice(1, -1).sort()
  }
  matches(t, await errorsOf({ '_tenant.yaml': 'shared:\n- wbe\nschema: {}', 'a.json': '{\n"a" 1}', 'b.yaml': 'a: 1\n"..": 2', 'b.yml': '{}' }), [
    /^_tenant\.yaml:2: the collection "wbe" has no file/, /^_tenant\.yaml:3: unknown field "schema"/,
    /^a\.json:2: invalid JSON/,
    /^b\.yaml:2: the key "\.\."/, /^b\.yml: b\.yaml is the same collection/,
  ])
  matches(t, await errorsOf({ '_tenant.yaml': 'schemas:\n  a:\n    x: {type: 5}', 'a.yaml': '{}' }), [/^_tenant\.yaml:3: four\/a\/ \(schema for x\): /])
  const schema = { '_tenant.yaml': 'schemas:\n  web:\n    "t*": {type: object, properties: {ms: {type: integer}}}', 'web.yaml': '{}' }
  matches(t, await errorsOf({
    ...schema,
    'a/web.yaml': 't:\n  x: 1\n  ms: a',
    'b/web.jsonc': '// Note\n{\n\t"t": {\n\t\t"ms": "a"}}',
    'c/web.toml': 'x = 1\n[t]\nms = "a"',
    'd/web.env': 'x=1\nt=a',
    'e/web.properties': '# Note\nt: a',
  }), [
    /^a\/web\.yaml:3: .* \(type\)/, /^b\/web\.jsonc:4: /,
    /^c\/web\.toml:3: /, /^d\/web\.env:2: /, /^e\/web\.properties:2: /,
  ])
  const many = await errorsOf({ ...schema, 'web.yaml': Array.from({ length: 250 }, (_, at) => `t${at}: 1\n`).join('') })
  t.equal(many.length, 250)
  t.equal((await node.get('/tenants/four')).status, 404)
})

test('keeps values as text in Markdown, and fits a comment', async (t) => {
  const values = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`\`\`\` <b>${at}`, '\n```\n<img src=x> @ann [a](b)']))
  const folder = withFiles(tempDir(t), { 'web.json': JSON.stringify(values) })
  const { stdout } = await changewell('apply', folder, 'five', '--dry-run', '--format', 'markdown')
  t.ok(stdout.length < 65_536)
  t.match(stdout, /# Left out: \d+ lines/)
  t.strictSame([...new Set((await marked(stdout)).match(/<\w+/g))], ['<p', '<strong', '<pre', '<code'])
})

test('says how to divide changes that exceed one write', async (t) => {
  const content = JSON.stringify(Object.fromEntries(Array.from({ length: 5000 }, (_, at) => [`k${at}`, at])))
  const folder = withFiles(tempDir(t), { 'a/web.json': content, 'b/web.json': content })
  matches(t, await changewell('apply', folder, 'six'), { code: 1, stderr: containing(`  changewell apply ${folder}/a six/a   # 5,002 changes\n`) })
  matches(t, await changewell('apply', `${folder}/a`, 'six/a'), { code: 0 })
  matches(t, await changewell('apply', folder, 'six', '--dry-run'), { code: 0, stdout: /5002 to add/ })
})

test('updates an export without touching unchanged and foreign files', async (t) => {
  const folder = withFiles(tempDir(t), { ...example, '.ci/job.yaml': 'a: 1', 'production/eu/NOTES': '' })
  await changewell('apply', folder, 'seven')
  matches(t, await changewell('export', 'seven', folder, '--tree'), { code: 1, stderr: /has files that the export would replace or remove/ })
  withFiles(folder, { '_tenant.yaml': 'tenant: seven' })
  await changewell('tenants', 'delete', 'seven/production/eu', '--yes')
  await node.put(keyPath('seven/staging', 'web', 'level'), { data: 'warn' })
  await node.put(keyPath('seven/production', 'db', 'PORT'), { data: 5432 })
  await node.put(keyPath('seven', 'web', 'level'), { data: 'trace', ttlSeconds: 600 })
  matches(t, await changewell('export', 'seven', folder, '--tree'), { code: 0, stdout: /Removed .*app\.properties/ })
  t.strictSame(filesIn(folder), [
    '.ci/job.yaml', 'README.md', '_tenant.yaml', 'production/db.yaml', 'production/eu/NOTES', 'production/web.jsonc', 'staging/web.toml', 'web.yaml',
  ])
  t.equal(readFileSync(join(folder, 'web.yaml'), 'utf8'), example['web.yaml'])
  matches(t, await changewell('apply', folder, 'seven', '--check'), { code: 0, stderr: '' })
  symlinkSync(withFiles(tempDir(t), { 'other.yaml': '{}' }), join(folder, 'linked'))
  matches(t, await changewell('export', 'seven', folder, '--tree'), { code: 1, stderr: /other\.yaml is reached through a link/ })
})

test('starts sharing last, and the history shows no value that was shared only inside a write', async (t) => {
  const folder = withFiles(tempDir(t), { 'web.yaml': 'a: secret', 'mid/_tenant.yaml': 'shared: [web]', 'mid/web.yaml': '{}', 'mid/leaf/web.yaml': '{}' })
  const { changes: planned } = JSON.parse((await changewell('apply', folder, 'eight', '--json')).stdout)
  matches(t, planned.at(-1), { tenant: 'eight/mid', shared: true })
  const changes = [
    { type: 'collection-update', tenant: 'eight', collection: 'web', shared: true },
    { tenant: 'eight/mid', collection: 'web', key: 'a', data: 'public' },
    { type: 'delete', tenant: 'eight', collection: 'web', key: 'a' },
  ]
  t.equal((await node.post('/imports', { changes })).status, 200)
  const { text } = await node.get('/tenants/eight%2Fmid%2Fleaf/history?inherit=true')
  t.match(text, '"shared":true')
  t.notMatch(text, 'secret')
})

test('fails if the value that returns after a temporary one differs from the folder', async (t) => {
  const folder = withFiles(tempDir(t), { 'web.yaml': 'a: 1\nb: 1\nc: 1' })
  await changewell('apply', folder, 'nine')
  for (const key of ['a', 'b']) await node.put(keyPath('nine', 'web', key), { data: 9, ttlSeconds: 600, keepPrevious: true })
  matches(t, await changewell('apply', folder, 'nine', '--check'), { code: 0 })
  withFiles(folder, { 'web.yaml': 'a: 2\nc: 2' })
  matches(t, await changewell('apply', folder, 'nine', '--delete'), { code: 1, stderr: /block 2 changes: nine\/web\/a.*nine\/web\/b/ })
  matches(t, (await node.get('/tenants/nine/collections/web/keys')).body.keys, [{ data: 9 }, { data: 9 }, { data: 2 }])
  matches(t, await changewell('apply', folder, 'nine', '--check'), { code: 1, stdout: /^Only in .*: nine\/web\/b\nDifferent .*: nine\/web\/a\n/ })
})

test('does not replace a schema that another client sets between the plan and the write', async (t) => {
  const path = withFiles(tempDir(t), { 'web.yaml': '{}', '_tenant.yaml': 'schemas: {web: {data: {title: "é 1"}}}' })
  await changewell('apply', path, 'ten')
  const folder = await readFolder(withFiles(path, { '_tenant.yaml': 'schemas: {web: {data: {title: ours}}}' }), 'ten')
  const send = await openStreamCall(node.url)
  const { changes } = planChanges(folder.tree, await readTree(send, 'ten'), { deletes: false, parents: [] })
  await sendPlan(send, changes, { folder, dryRun: true, message: undefined })
  await node.put('/tenants/ten/collections/web/schemas/data', { schema: { title: 'theirs' } })
  await t.rejects(sendPlan(send, changes, { folder, dryRun: false, message: undefined }), { code: 'PLAN_OUTDATED' })
})

test('lets two folders share a tenant, and keeps the place of locks', async (t) => {
  const ours = withFiles(tempDir(t), {
    '_tenant.yaml': 'shared: [web]\nunmanaged: {tenants: [locks], collections: [flags]}',
    'web.yaml': 'a: 1\nb: 1',
    'canary/_tenant.yaml': 'ring: true',
    'dev/web.yaml': '{}',
  })
  const theirs = withFiles(tempDir(t), {
    '_tenant.yaml': 'shared: [flags]\nunmanaged: {tenants: [canary, dev], collections: [web]}',
    'flags.yaml': 'dark: true',
    'locks/eu/jobs.yaml': '{}',
  })
  for (const folder of [ours, theirs]) matches(t, await changewell('apply', folder, 'both', '--delete'), { code: 0 })
  const stage = { tenant: 'both/canary', collection: 'flags' }
  await node.post('/imports', { changes: [{ type: 'collection-create', ...stage }, { ...stage, key: 'dark', data: false }] })
  matches(t, await changewell('apply', ours, 'both', '--check'), { code: 0 })
  await node.post('/tenants/both%2Fdev/collections', { name: 'flags' })
  withFiles(ours, { 'web.yaml': 'a: 2\nb: 1' })
  matches(t, JSON.parse((await changewell('apply', ours, 'both', '--delete', '--yes', '--json')).stdout), {
    changes: [{ key: 'a' }, { type: 'collection-delete', tenant: 'both/dev', collection: 'flags' }],
    reach: [{ reaches: ['both/canary', 'both/dev', 'both/locks', 'both/locks/eu'] }],
  })
})

test('rejects an invalid list of unmanaged names, and files for them', async (t) => {
  const folder = withFiles(tempDir(t), {
    '_tenant.yaml': 'unmanaged:\n  tenants: [a, b/c]\n  collections: [web]\n  keys: [x]',
    'web.yaml': '{}',
    'a/web.yaml': '{}',
    'b/_tenant.yaml': 'unmanaged: [c]',
  })
  const { message } = await readFolder(folder, 'acme').then(() => new Error(), (error: Error) => error)
  matches(t, message.replaceAll(`${folder}/`, '').split('\n').slice(1), [
    /^_tenant\.yaml:2: the name "b\/c" must not contain a slash/, /^_tenant\.yaml:4: "unmanaged" must have lists/,
    /^web\.yaml: the collection "web" is listed as unmanaged/, /^a: the tenant acme\/a is listed as unmanaged/,
    /^b\/_tenant\.yaml:1: "unmanaged" must have lists/,
  ])
})

test('deletes nothing for an empty subfolder or file, and names hidden .env files', async (t) => {
  const hidden = { '.env': 'A=1', 'dev/.env.production': 'A=1', '.env.example': 'A=', '.gitlab-ci.yml': '{}' }
  const folder = withFiles(tempDir(t), { ...example, ...hidden, 'teams/pay/web.yaml': 'a: 1' })
  const { stderr } = await changewell('apply', folder, 'module')
  t.match(stderr, `hidden files are ignored: ${folder}/.env, ${folder}/dev/.env.production. To apply one`)
  rmSync(join(folder, 'teams/pay/web.yaml'))
  const merge = ['apply', folder, 'module', '--delete', '--yes']
  const refusal = /teams\/pay is empty, .* so the tenant module\/teams\/pay would be deleted/
  matches(t, await changewell(...merge), { code: 1, stderr: refusal })
  renameSync(join(folder, 'teams/pay'), join(folder, 'teams/unused'))
  withFiles(folder, { 'production/db.env': '' })
  matches(t, await changewell(...merge), { code: 1, stderr: /db\.env is empty/ })
  withFiles(folder, { 'production/db.env': '# Unused' })
  matches(t, await changewell(...merge), { code: 0, stdout: /^- module\/teams\/pay\/$/m })
})
