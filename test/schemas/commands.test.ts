import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test } from 'tap'
import { inferSchema } from '../../cli/commands/schema/infer.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { commandsOf } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { addTenants, configOf, integer, setSchema, startSchemaNode } from './support.ts'

// With this limit, `load` writes a few hundred keys in parts.
const node = await startSchemaNode(t, { bodyBytesMax: 2048 })
const changewell = commandsOf(t, node)
const folder = tempDir(t)

function file (name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

test('infers types, and requires the members that all values have', async (t) => {
  const { $schema, ...schema } = inferSchema(['{"a":1.0,"b":[1,"2.5"],"__proto__":null}', '{"a":2,"b":[],"c":12345678901234567890}']) as Record<string, unknown>
  t.equal(JSON.stringify(schema), '{"type":"object","properties":{"a":{"type":"number"},"b":{"type":"array","items":{"type":["integer","string"]}},' +
    '"__proto__":{},"c":{"type":"integer"}},"required":["a","b"]}')
})

test('sets a schema from YAML, lists violations, and removes the schema', async (t) => {
  await addTenants(node, ['acme', 'acme/dev'])
  await node.put(`${configOf('acme/dev')}/keys/db.port`, '{"data":9223372036854775808}')
  const set = ['schema', 'set', 'acme/config', 'db.*', '-f', file('db.yaml', '\ufeff# Ports\r\nmaximum: 9223372036854775807\r\n')]
  const list = '\n  acme/dev/config db.port: the value must be at most 9223372036854775807 (maximum), found 9223372036854775808\n'
  const refused = { code: 1, stdout: '', stderr: `changewell: existing values violate the schema. Nothing was written.${list}Correct the values, or add --force.\n` }
  t.strictSame(await changewell(...set, '--dry-run'), refused)
  t.strictSame(await changewell(...set, '--force', '-m', 'Limit'), {
    code: 0, stdout: 'revision 6\n', stderr: `changewell: warning: existing values violate the schema.${list}`,
  })
  t.equal((await changewell('schema', 'get', 'acme/dev/config', 'db.*')).stdout, '{\n  "maximum": 9223372036854775807\n}\n')
  matches(t, await changewell('schema', 'rm', 'acme/dev/config', 'db.*'), { code: 1, stderr: /run: changewell schema ls acme\/dev\/config\n$/ })
  await changewell('schema', 'rm', 'acme/config', 'db.*', '-m', 'Größe ✓')
  t.equal((await changewell('history', 'acme/config', '--limit', '2')).stdout.replace(/ {2}\d{4}-\S+/g, ''),
    'revision 7\n"Größe ✓"\n~ acme/config/: schema for db.* removed\n\nrevision 6\n"Limit"\n~ acme/config/: schema for db.* set\n')
})

test('prints the violations of each command that writes', async (t) => {
  await addTenants(node, ['live', 'stage'])
  await node.put(`${configOf('live')}/keys/http`, { data: {} })
  await setSchema(node, 'live', 'http', { additionalProperties: integer })
  const value = '{"a\\u001b":"25O","b":1.5}'
  await node.put(`${configOf('stage')}/keys/http`, `{"data":${value}}`)
  const lines = '  live/config http: /a\\u001b must be integer (type), found "25O"\n  live/config http: /b must be integer (type), found 1.5\n'
  const dump = file('large.ndjson', [['http', value], ...Array.from({ length: 200 }, (_, at) => [`k${at}`, '1'])].reverse().map(([key, data]) => (
    `{"entry":{"tenant":"live","collection":"config","key":"${key}","data":${data}}}\n`)).join(''))
  for (const args of [
    ['put', 'live/config', 'http', value],
    ['patch', 'live/config', 'http', value],
    ['import', file('values.json', `{"http":${value}}`), 'live/config'],
    ['promote', 'stage', 'live', '--yes'],
    ['load', dump],
  ]) {
    const { code, stderr } = await changewell(...args)
    t.strictSame([code, stderr.slice(-lines.length)], [1, lines], args[0]!)
    t.match(stderr, /violates the schema "http" of live\/config/)
  }
})

test('copies schemas and sharing with dump and load', async (t) => {
  await addTenants(node, ['copied'])
  await node.put(`${configOf('copied')}/keys/old`, { data: 'older than the schema' })
  await node.put(`${configOf('copied')}/schemas/old?force=true`, { schema: integer })
  await node.put(`${configOf('copied')}/schemas/__proto__`, '{"schema":{"const":9007199254740993,"title":"\u2028"}}')
  await node.request('PUT', `${configOf('copied')}/sharing`)
  const dump = file('copied.ndjson', (await changewell('dump', '--tenant', 'copied')).stdout)
  const target = await startSchemaNode(t)
  const load = (...args: string[]): ReturnType<typeof changewell> => commandsOf(t, target)('load', dump, ...args)
  const updates = '~ copied/config/: schema for old set\n~ copied/config/: schema for __proto__ set\n~ copied/config/: shared\n'
  const edited = file('edited.ndjson', readFileSync(dump, 'utf8').split('\n').slice(1, -2).join('\n'))
  for (const args of [['--dry-run'], []]) {
    const stderr = /nothing was written.*\n.*\n {2}copied\/config old: .*\n.*add --force/
    matches(t, await commandsOf(t, target)('load', edited, ...args), { code: 1, stderr })
  }
  t.equal(target.app.database.revision, 0)
  matches(t, await load('--dry-run'), { code: 0, stdout: new RegExp(updates), stderr: /even if values violate them/ })
  const loaded = { code: 0, stdout: `${updates}1 added, 0 changed, 0 deleted, 0 unchanged\n`, stderr: /existing values violate it.\n {2}copied\/config old/ }
  matches(t, await load(), loaded)
  matches(t, await commandsOf(t, await startSchemaNode(t))('load', edited, '--force'), loaded)
  t.match((await target.get(`${configOf('copied')}/schemas/__proto__`)).text, /"const":9007199254740993/)
  t.equal((await target.get(configOf('copied'))).body.shared, true)
  t.strictSame(await load(), { code: 0, stdout: '0 added, 0 changed, 0 deleted, 1 unchanged\n', stderr: '' })
  const old = await startNode(t, { clusterVersionMax: 1 })
  matches(t, await commandsOf(t, old)('load', dump), { code: 1, stderr: /all values are written, but .*schema for old set.*\n.*cluster version 2/ })
})

test('loads older values from a backup, also in parts, and replaces schemas first', async (t) => {
  const source = await startSchemaNode(t)
  await addTenants(source, ['large'])
  for (let at = 0; at < 300; at++) await source.put(`${configOf('large')}/keys/k${at}`, { data: at })
  await source.put(`${configOf('large')}/keys/old`, { data: 'older than the schema' })
  for (const pattern of ['old', 'k*']) await source.put(`${configOf('large')}/schemas/${pattern}?force=true`, { schema: integer })
  const backup = file('large.backup', '')
  await commandsOf(t, source)('backup', backup)
  for (const settings of [{}, { bodyBytesMax: 4096 }]) {
    const target = await startSchemaNode(t, settings)
    await addTenants(target, ['large'])
    await setSchema(target, 'large', 'k*', { type: 'string' })
    matches(t, await commandsOf(t, target)('load', backup), { code: 0, stdout: /^301 added/m, stderr: /large\/config old: / })
    t.equal((await target.put(`${configOf('large')}/keys/old`, { data: 'text' })).status, 422)
  }
})

test('load checks the schemas of its file, also in parts and during an upgrade', async (t) => {
  const dumpOf = (tenant: string, values: unknown[]): string => file(`${tenant}.ndjson`, [
    { tenant: { name: tenant } },
    { collection: { tenant, name: 'config', schemas: { '*': integer } } },
    ...values.map((data, at) => ({ entry: { tenant, collection: 'config', key: `k${at}`, data } })),
  ].map((line) => `${JSON.stringify(line)}\n`).join(''))
  t.equal((await changewell('load', dumpOf('valid', [1]))).code, 0)
  t.equal((await node.put(`${configOf('valid')}/keys/k0`, { data: 'text' })).status, 422)
  matches(t, await changewell('load', dumpOf('parts', ['text', ...Array(300).fill(1)])), { code: 1, stderr: /parts\/config k0: / })
  t.equal((await node.get(`${configOf('parts')}/keys/k0`)).status, 404)
  const old = commandsOf(t, await startSchemaNode(t, { clusterVersionMax: 2 }))
  t.equal((await old('load', dumpOf('valid', [1]))).code, 0)
  matches(t, await old('load', dumpOf('invalid', ['text'])), { code: 1, stderr: /all values are written.*\n {2}invalid\/config k0: / })
})

test('a repeated share, unshare or schema set writes nothing', async (t) => {
  await addTenants(node, ['again'])
  for (const args of [['collections', 'share', 'again/config'], ['collections', 'unshare', 'again/config'], ['schema', 'set', 'again/config', '*', 'true']]) {
    const revision = node.app.database.revision + 1
    matches(t, await changewell(...args), { code: 0, stdout: `revision ${revision}\n` })
    matches(t, await changewell(...args), { code: 0, stdout: `revision ${revision}\n`, stderr: /nothing was written/ })
    t.equal(node.app.database.revision, revision)
  }
  const share = async (): Promise<unknown> => (await node.request('PUT', `${configOf('again')}/sharing`, undefined, { 'idempotency-key': 'once' })).body
  const first = await share()
  await node.put(`${configOf('again')}/keys/k`, { data: 'text' })
  t.strictSame(await share(), first, 'a retry gets the first response')
  await node.put(`${configOf('again')}/schemas/k?force=true`, { schema: integer })
  t.equal((await node.put(`${configOf('again')}/schemas/k`, { schema: integer })).status, 422, 'existing values are still checked')
})

test('dry runs of import and promote work for a reader, and name the checks that they lack', async (t) => {
  const identities = { root: { read: ['*'], write: ['*'] }, reader: { read: ['a'] } }
  const guarded = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  const changes = [
    ...['a', 'a/b', 'a/c'].flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' }]),
    { type: 'collection-update', tenant: 'a', collection: 'config', pattern: 'host', schema: { 'x-promote': false } },
    ...['host', 'k'].map((key) => ({ tenant: 'a/b', collection: 'config', key, data: 1 })),
  ]
  await guarded.post('/imports', { changes }, bearer('root'))
  const run = (...args: string[]): ReturnType<typeof changewell> => commandsOf(t, guarded)(...args, '--token', tokenOf('reader'))
  const stderr = /left out: validation hooks, quotas\./
  matches(t, await run('import', file('values.json', '{"k":2}'), 'a/c/config', '--dry-run'), { code: 0, stderr })
  matches(t, await run('promote', 'a/b', 'a/c', '--dry-run'), { code: 0, stderr, stdout: /"x-promote": false: config\/host\n/ })
})
