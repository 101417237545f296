import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test } from 'tap'
import { assertNestable } from '../../cli/tree/folder/assert-nestable.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { readFolder } from '../../cli/tree/folder/read-folder.ts'
import { keyOfNames, namesOfKey, nest } from '../../formats/config/parse/dotted-keys.ts'
import { jsonOf } from '../../formats/config/parse/tree.ts'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)

test('gives back each name from its key', async (t) => {
  const characters = ['', 'a', '.', '\\']
  const names = characters.flatMap((a) => characters.flatMap((b) => characters.map((c) => a + b + c)))
  const paths = names.flatMap((first) => names.map((second) => [first, second]))
  t.strictSame(paths.map((path) => namesOfKey(keyOfNames(path))), paths)
  t.equal(keyOfNames(['labels', 'example.com/tls', 'C:\\a\\']), 'labels.example\\.com/tls.C:\\a\\')
})

test('lets the nearest tenant decide for each field', async (t) => {
  function nested (inherited: object, own: object, omitsNull = false): string {
    const valuesOf = (values: object, from?: string) => (
      Object.entries(values).map(([key, value]) => ({ key, json: JSON.stringify(value), from })))
    return jsonOf(nest([...valuesOf(inherited, 'acme'), ...valuesOf(own)], omitsNull))
  }
  t.equal(nested({ a: {}, 'b.x': 1 }, { 'a.x': 2, b: {} }), '{"a":{"x":2},"b":{"x":1}}')
  t.equal(nested({ a: 1, 'b.x': 1, 'c.x': 1 }, { 'a.x': 2, b: [2], c: null }), '{"a":{"x":2},"b":[2],"c":null}')
  t.equal(nested({ a: { x: { y: 1, z: 1 } } }, { 'a.x.y': 2 }), '{"a":{"x":{"y":2,"z":1}}}')
  t.equal(nested({ a: { $sealed: 'x' }, 'b.x': 1 }, { 'a.x': 2, b: { $sealed: 'x' } }), '{"a":{"x":2},"b":{"$sealed":"x"}}')
  t.equal(nested({ 'a.x': 1, d: { x: null } }, { a: null, 'b.x': null, c: [null] }, true), '{"d":{},"b":{},"c":[null]}')
  t.equal(nested({}, { a: {}, 'a.x': 1 }), '{"a":{"x":1}}')
  t.throws(() => nested({}, { a: { y: 1 }, 'a.x': 1 }), /"a\.x" cannot be nested, because "a" is also a key/)
})

test('applies, delivers and exports nested fields one by one', async (t) => {
  const production = '# Production\ndb:\n  host: db.example.com # primary\nlabels: {}\nports:\n  example.com/web: 80\ndebug: null\n'
  const folder = withFiles(tempDir(t), {
    '_tenant.yaml': 'tenant: acme\nshared: [web]\nmerged: [web]\n',
    'web.yaml': 'db: {host: localhost, poolSize: 20}\nports: 0\ndebug: {level: 1}\n',
    'production/web.yaml': production,
  })
  matches(t, await changewell('apply', folder, 'acme'), { code: 0, stderr: '', stdout: containing('+ acme/production/web/ports.example\\.com/web: 80') })
  const file = join(tempDir(t), 'web.json')
  matches(t, await changewell('sync', 'acme/production/web', file, '--omit-null', '--once', '--no-cache'), { code: 0 })
  t.strictSame(JSON.parse(readFileSync(file, 'utf8')), {
    db: { host: 'db.example.com', poolSize: 20 }, labels: {}, ports: { 'example.com/web': 80 },
  })

  const keys = '/tenants/acme%2Fproduction/collections/web/keys'
  await node.put(`${keys}/labels.team`, { data: 'checkout' })
  await node.put(`${keys}/db.port`, { data: 5432 })
  const subfolder = join(folder, 'production')
  matches(t, await changewell('export', 'acme/production', subfolder, '--tree'), { code: 0, stderr: containing('replaces these keys: labels\n') })
  t.equal(readFileSync(join(subfolder, 'web.yaml'), 'utf8'), production.replace('labels: {}', '  port: 5432\nlabels:\n  team: checkout'))
  const { tree } = await readFolder(subfolder, 'acme/production')
  t.strictSame([...tree.get('acme/production')!.get('web')!.values.keys()], ['db.host', 'db.port', 'labels.team', 'ports.example\\.com/web', 'debug'])
})

test('rejects a plan that keeps a key in the place of a field', async (t) => {
  const read = (web: string, merged = '[web]') => readFolder(withFiles(tempDir(t), { '_tenant.yaml': `merged: ${merged}`, 'web.yaml': web }), 'a')
  async function check (before: string, after: string, deletes = false): Promise<void> {
    const folder = await read(after)
    assertNestable(planChanges(folder.tree, (await read(before)).tree, { deletes, parents: [] }), folder)
  }
  await t.rejects(check('db: 1', 'db: {port: 1}'), /keys: a\/web\/db\. To delete the keys, add --delete/)
  await t.rejects(check('db: {port: 1}', 'db: null'), /keys: a\/web\/db\.port\./)
  await t.resolves(check('db: 1', 'db: {port: 1}', true))
  await t.resolves(check('a: {}\nb: {x: 1}\nc: 1', 'a: {x: 1}\nb: {}\nc.x: 1'))
  await t.rejects(read('{}', 'web'), /_tenant\.yaml:1: "merged" must be a list/)
  await t.rejects(read('a: 1\nb:\n  c: 1\n  "\\t": 1'), /web\.yaml:4: the key "b\.\\t"/)
  await t.rejects(readFolder(withFiles(tempDir(t), { '_tenant.yaml': 'merged: [web]', 'web.properties': 'a.b=1' }), 'a'), /has no nested fields/)
})
