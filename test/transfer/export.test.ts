import { chmodSync, chownSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { writeFiles } from '../../cli/files/write-files.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { readPath, valuesOf } from './values-in-files.ts'

/** Exports keys and JSON texts, and returns the warnings. */
async function write (path: string, pairs: string[][], style: { nest?: true, text?: true } = {}): Promise<string[]> {
  const warnings: string[] = []
  await writeFiles(path, valuesOf(pairs), { format: 'json', ...style, warn: (warning) => warnings.push(warning) })
  return warnings
}

test('keeps the mode, the owner and the group of an existing file or folder', async (t) => {
  const [file, folder, fresh] = ['x.env', 'folder', 'new.env'].map((name) => join(tempDir(t), name)) as [string, string, string]
  writeFileSync(file, '')
  mkdirSync(folder)
  for (const path of [file, folder]) {
    chmodSync(path, 0o750)
    if (process.getuid?.() === 0) chownSync(path, 1234, 5678)
    const { mode, uid, gid } = statSync(path)
    await write(path, [['A', '"1"']])
    matches(t, statSync(path), { mode, uid, gid })
  }
  await write(fresh, [])
  t.equal(statSync(fresh).mode & 0o777, 0o600)
})

test('refuses a file name with an unknown format, but not a folder name with a dot', async (t) => {
  const directory = tempDir(t)
  await t.rejects(write(join(directory, 'web.ini'), []), { message: /web\.ini has an unknown format\. .* For a folder, write .*web\.ini\/$/ })
  for (const name of ['conf.d', 'v1.2', '.config', 'web.xml/']) t.strictSame(await write(join(directory, name), []), [])
  matches(t, await write(join(directory, 'web.jsno'), []), [/web\.jsno becomes a folder/])
  t.strictSame(readdirSync(directory).sort(), ['.config', 'conf.d', 'v1.2', 'web.jsno', 'web.xml'])
})

test('refuses values that a format cannot represent, and keeps the existing file', async (t) => {
  const faults: Array<[string, string, string, RegExp]> = [
    ['x.env', 'A', '"it\'s $(touch X)"', /"A" cannot be written to an \.env file, because its value contains '/],
    ['x.env', '$(id)', '"1"', /a name can contain only/],
    ['x.toml', 'a', '{"b":[null]}', /"a\.b" contains null/],
    ['x.toml', 'a', '9223372036854775808', /more than 64 bits/],
    ['x.toml', 'a', '{"b":1,"b":2}', /"a": an object has the field "b" twice/],
    ['x.properties', 'a', '[1]', /"a" is an object, a list or null/],
  ]
  for (const [name, key, json, message] of faults) {
    const path = join(tempDir(t), name)
    writeFileSync(path, 'old')
    await t.rejects(write(path, [[key, json]]), { message })
    t.equal(readFileSync(path, 'utf8'), 'old')
  }
  matches(t, await write(join(tempDir(t), 'x.env'), [['db.host', '"a"']]), [/sh cannot read the name db\.host/])
  matches(t, await write(join(tempDir(t), 'x.properties'), [['port', '80']]), [/"port" is written as a string/])
})

test('refuses to nest a key below another key', async (t) => {
  for (const keys of [['a', 'a.b'], ['a.b', 'a']]) {
    await t.rejects(write(join(tempDir(t), 'x.json'), keys.map((key) => [key, '{"c":1}']), { nest: true }), { message: /"a\.b" cannot be nested/ })
  }
})

test('writes a string as JSON if an import would not read its text file', async (t) => {
  const folder = join(tempDir(t), 'folder')
  const pairs = [['a', '"x"'], ['a/b', '"y"'], ['app.toml', '"z"'], ['.env', '""'], ['zero', '"\\u0000"'], ['n.txt', '1']]
  await write(folder, pairs, { text: true })
  t.strictSame(readdirSync(folder, { recursive: true }).sort(), ['%2Eenv', 'a', 'a.json', 'a/b', 'app.toml.json', 'n.txt.json', 'zero.json'])
  t.strictSame((await readPath(folder, { allFiles: true })).values, Object.fromEntries(pairs))
  writeFileSync(join(folder, 'logo.gif'), 'GIF89a\0')
  await t.rejects(readPath(folder, { allFiles: true }), { message: /logo\.gif is a binary file/ })
})
