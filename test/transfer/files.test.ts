import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { writeFiles } from '../../cli/files/write-files.ts'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { contentOf } from './dumps.ts'
import { readContent, readPath, valuesOf } from './values-in-files.ts'

const texts = [
  '12345678901234567890', '1.10', '-0', '1e400', 'true', 'null', '""', '[]', '{}', '[[],{},[1,[2]],"a, {b}: [c]"]',
  '"yes"', '"12"', '"1_0"', '" x"', '"# x"', '"a\\nb\\n"', '"\\u2028\\u0085\\u0000😀"', '"\\"\\\\"', '"2026-01-01"', '"<<"',
  '{"b":1,"2":2,"1":{"__proto__":[1.0]},"":"","<<":"x"}',
]
const keys = [
  'a', 'a/b', 'a/b/c', '/x', 'x/', 'x//y', '//', '...', '.env', 'a/.b', '%41', 'C:\\x?*', 'a.json', 'ü €', '8080', '__proto__', '<<', 'null',
]

/** Writes values to files, and returns the values that are read from these files. */
async function roundTrip (t: Test, name: string, pairs: string[][], format: 'json' | 'yaml' = 'json'): Promise<string[][]> {
  const path = join(tempDir(t), name)
  await writeFiles(path, valuesOf(pairs), { format, warn () {} })
  return Object.entries((await readPath(path)).values).sort()
}

test('exported files contain exactly the same keys and values', async (t) => {
  const pairs = [...texts.map((text, index) => [`text-${index}`, text]), ...keys.map((key) => [key, '1'])].sort()
  t.strictSame(await roundTrip(t, 'folder', pairs), pairs)
  t.strictSame(await roundTrip(t, 'file.json', pairs), pairs)
  const parsed = (all: string[][]): unknown[] => all.map(([key, text]) => [key, text!.startsWith('"') ? JSON.parse(text!) : text])
  t.strictSame(parsed(await roundTrip(t, 'folder', pairs, 'yaml')), parsed(pairs))
  t.strictSame(parsed(await roundTrip(t, 'file.yaml', pairs)), parsed(pairs))
  const variables = [['A', '"it\'s"'], ['B', '"a b # c"'], ['C', '"line\\nline"'], ['D', '""'], ['E', '"\\"x\\""'], ['F', '"http://x/?a=b"'],
    ['G', '"pa#ss"'], ['H', '"it\'s \\\\d"'], ['I', '"C:\\\\temp"']]
  t.strictSame(await roundTrip(t, '.env.production', variables), variables)
  for (const name of ['folder', 'file.json', 'file.yaml', '.env']) t.strictSame(await roundTrip(t, name, []), [])
})

test('imports a folder, and exports it again', async (t) => {
  const node = await startNode(t)
  const folder = join(tempDir(t), 'config')
  for (const path of ['', '.git', 'eu']) mkdirSync(join(folder, path))
  writeFileSync(join(folder, '.git/x.json'), '{}')
  writeFileSync(join(folder, 'checkout.json'), '{ "retries": 3,\n "id": 12345678901234567890 }')
  writeFileSync(join(folder, 'eu/theme.yaml'), 'default: &d { size: 1.50 }\ndark: { <<: *d, on: true }')
  writeFileSync(join(folder, 'prod.env'), '# Comment\nPORT=8080\nNAME="a b"\n')
  matches(t, await run(t, ['import', folder, 'acme/web', '--url', node.url]),
    { code: 0, stdout: '3 added, 0 changed, 0 deleted, 0 unchanged\n', stderr: /ignored 1 .*config\/\.git\n/ })
  t.strictSame((await contentOf(node)).slice(2), [
    ['checkout', '{"retries":3,"id":12345678901234567890}'],
    ['eu/theme', '{"default":{"size":1.50},"dark":{"size":1.50,"on":true}}'],
    ['prod', '{"NAME":"a b","PORT":"8080"}'],
  ].map(([key, data]) => `{"entry":{"tenant":"acme","collection":"web","key":"${key}","data":${data}}}`))

  const copy = join(folder, '../copy')
  matches(t, await run(t, ['export', 'acme/web', copy, '--url', node.url]), { code: 0, stdout: /^Saved 3 keys/ })
  t.equal(readFileSync(join(copy, 'checkout.json'), 'utf8'), '{\n  "retries": 3,\n  "id": 12345678901234567890\n}\n')
  writeFileSync(join(copy, 'checkout.json'), '1')
  matches(t, await run(t, ['import', copy, 'acme/web', '--dry-run', '--url', node.url]),
    { code: 0, stdout: '~ acme/web/checkout\n0 to add, 1 to change, 0 to delete, 2 unchanged\n', stderr: /^~ acme\/web\/checkout\n.* → 1\n$/ })
  matches(t, await run(t, ['export', 'acme/web', copy, '--url', node.url]), { code: 1, stderr: /copy already exists\. Remove it/ })
  t.strictSame(readdirSync(join(folder, '..')).sort(), ['config', 'copy'])
})

test('imports each variable of a file as a key, and deletes other keys with --delete', async (t) => {
  const { url } = await startNode(t)
  const file = join(tempDir(t), '.env')
  writeFileSync(file, 'A=1\nB=2\n')
  matches(t, await run(t, ['import', file, 'acme/web', '--url', url]), { code: 0, stdout: /^2 added/ })
  writeFileSync(file, 'A=1\n')
  matches(t, await run(t, ['import', file, 'acme/web', '--delete', '--dry-run', '--url', url]), { code: 0, stdout: /^- acme\/web\/B\n/ })
})

test('reports the file and the line of an error', async (t) => {
  const faults: [string, string, RegExp][] = [
    ['x.json', '{\n  "a": 1,\n  b: 2}', /x\.json:3: invalid JSON: expected a member name/],
    ['x.json', '[]', /x\.json must contain an object/],
    ['x.yaml', 'a: 1\nb: 2\na: 3', /x\.yaml:3: duplicate key "a"/],
    ['x.yaml', 'a: b: c', /x\.yaml: Nested mappings .* at line 1/],
    ['x.yaml', 'a: 1\nb: .inf', /x\.yaml:2: \.inf is not possible in JSON/],
    ['x.yaml', '\na: !!binary aGk=', /x\.yaml:2: !!binary is not possible in JSON/],
    ['x.yaml', 'a: !!set {a, b}', /x\.yaml:1: !!set is not possible in JSON/],
    ['x.yaml', 'a: !!omap [a: 1]', /x\.yaml:1: !!omap is not possible in JSON/],
    ['x.yaml', 'a: !!timestamp 2026-01-01', /x\.yaml:1: !!timestamp is not possible in JSON/],
    ['x.yaml', 'a: !Ref x', /x\.yaml: Unresolved tag: !Ref at line 1/],
    ['x.yaml', 'a: 1\n0x10: 1', /x\.yaml:2: the key "0x10" would become "16" in JSON/],
    ['x.yaml', 'a: 1\n? [b]\n: 1', /x\.yaml:2: a list or a map is used as a key/],
    ['x.yaml', 'a: &a [*a]', /x\.yaml:1: the alias \*a contains itself/],
    ['x.json', '{\n  "a": 1,\n  "a": 2\n}', /x\.json:3: invalid JSON: duplicate member "a"/],
    ['x.env', 'A=1\nD\nE=5', /x\.env:2: expected a variable/],
    ['x.env', 'A=1\nD="5', /x\.env:2: expected a variable/],
    ['x.ini', 'a = 1', /x\.ini has an unknown format/],
  ]
  const directory = tempDir(t)
  for (const [name, text, message] of faults) await t.rejects(readContent(t, name, text), { message })
  await t.rejects(writeFiles(join(directory, 'x.env'), valuesOf([['A', '1']]), { format: 'json', warn () {} }), { message: /the value of A is not a string/ })
  matches(t, await run(t, ['import', directory, 'acme']), { code: 2, stderr: /Write the tenant and the collection, such as acme\/web/ })
})

test('reads comments and quotes in .env files like Docker Compose', async (t) => {
  const text = 'A=pa#ss\r\nB=x # comment\nC= # comment\n# D=1\nexport E = "a \\"b\\" # c\\n" # comment\nF=\'a\n\\n\'\nG=it\'s\n'
  t.strictSame((await readContent(t, '.env', text)).values,
    { A: '"pa#ss"', B: '"x"', C: '""', E: '"a \\"b\\" # c\\n"', F: '"a\\n\\\\n"', G: '"it\'s"' })
})

test('keeps all digits, keys and merged maps of YAML files', async (t) => {
  const text = 'big: 12345678901234567890\nplus: +1.10\npoint: .12345678901234567890\ndate: 2026-01-01\n' +
    'base: &b { 1: x, 2.0: y }\nmerged: { <<: *b, 1: z }\nalso: { 1: z, <<: *b, <<: *b }\n8080: *b'
  t.strictSame((await readContent(t, 'x.yaml', text)).values, {
    8080: '{"1":"x","2.0":"y"}',
    big: '12345678901234567890',
    plus: '1.10',
    point: '0.12345678901234567890',
    date: '"2026-01-01"',
    base: '{"1":"x","2.0":"y"}',
    merged: '{"1":"z","2.0":"y"}',
    also: '{"1":"z","2.0":"y"}',
  })
})

test('with --delete, keeps the keys of renamed, linked and unreadable files', async (t) => {
  const node = await startNode(t)
  const folder = join(tempDir(t), 'config')
  mkdirSync(join(folder, 'eu'), { recursive: true })
  writeFileSync(join(folder, 'checkout.json'), '1')
  writeFileSync(join(folder, 'eu/theme.json'), '2')
  const importAll = (...options: string[]) => run(t, ['import', folder, 'acme/web', '--delete', '--yes', '--url', node.url, ...options])
  matches(t, await importAll(), { code: 0, stdout: /^2 added/ })
  renameSync(join(folder, 'checkout.json'), join(folder, 'checkout.JSON'))
  renameSync(join(folder, 'eu'), join(folder, '../eu'))
  symlinkSync('../eu', join(folder, 'eu'))
  matches(t, await importAll(), { code: 0, stdout: '0 added, 0 changed, 0 deleted, 2 unchanged\n', stderr: '' })

  renameSync(join(folder, 'checkout.JSON'), join(folder, 'checkout.toml'))
  matches(t, await importAll(), { code: 1, stdout: '', stderr: /--delete requires .*\n.*config\/checkout\.toml\n$/ })
  rmSync(join(folder, 'checkout.toml'))
  symlinkSync('missing', join(folder, 'up'))
  matches(t, await importAll(), { code: 1, stdout: '', stderr: /config\/up is a link to a file that does not exist/ })
  rmSync(join(folder, 'up'))
  symlinkSync('..', join(folder, 'up'))
  matches(t, await importAll(), { code: 1, stdout: '', stderr: /config\/up.* is a link to a folder that contains the link/ })
  for (const name of ['up', 'eu']) rmSync(join(folder, name))
  matches(t, await importAll(), { code: 1, stdout: '', stderr: /config contains no values, so --delete would delete all keys/ })
  t.equal((await contentOf(node)).length, 4)
})
