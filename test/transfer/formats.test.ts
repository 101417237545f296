import { test } from 'tap'
import { convert } from '../../formats/config/parse/convert.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from '../tree/folders.ts'
import { readContent, readPath } from './values-in-files.ts'

const samples = {
  'x.json': '{\n"a": "grün 😀",\n"b": "2"\n}\n',
  'x.jsonc': '{ // comment\n"a": "grün 😀",\n"b": "2",\n}\n',
  'x.yaml': '# comment\na: grün 😀\nb: "2"\n',
  'x.toml': '# comment\na = "grün 😀"\nb = "2"\n',
  'x.properties': '# comment\na = gr\\\n  ün 😀\nb: 2\n',
  'x.env': '# comment\na=grün 😀\nb="2" # comment\n',
}

test('reads byte order marks and all line ends in every format', async (t) => {
  for (const [name, text] of Object.entries(samples)) {
    const utf16 = (): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le')
    for (const content of [text, `\ufeff${text}`, utf16(), utf16().swap16(), text.replaceAll('\n', '\r\n'), text.replaceAll('\n', '\r')]) {
      t.strictSame(await readContent(t, name, content), { values: { a: '"grün 😀"', b: '"2"' }, warnings: [] }, name)
    }
  }
  t.strictSame((await readContent(t, '.env', 'A=1\rB=\'x\ry\'\n')).values, { A: '"1"', B: '"x\\ry"' })
})

test('refuses invalid text with its position in every format', async (t) => {
  for (const [name, text] of Object.entries(samples)) {
    await t.rejects(readContent(t, name, Buffer.from(text.replace(' 😀', ''), 'latin1')), { message: /:[23]: the character in column \d is not valid UTF-8/ })
    await t.rejects(readContent(t, name, Buffer.from(text, 'utf16le')), { message: /UTF-16 without a byte order mark/ })
  }
  await t.rejects(readContent(t, '.env', Buffer.from('A=1\rPW=gr\xfcn\r', 'latin1')), { message: /\.env:2: the character in column 6 / })
  await t.rejects(readContent(t, '.env', Buffer.from('PW=gr\xc3', 'latin1')), { message: /\.env:1: the character in column 6 / })
  await t.rejects(readContent(t, '.env', Buffer.from('\ufeffA=\ud800x', 'utf16le')), { message: /column 3 is not valid UTF-16LE/ })
  await t.rejects(readContent(t, '.env', Buffer.from('fffe000041000000', 'hex')), { message: /UTF-32/ })
})

test('only warns about invalid text in a comment', async (t) => {
  matches(t, await readContent(t, 'x.yaml', Buffer.from('# gr\xfcn\na: 1', 'latin1')), { values: { a: '1' }, warnings: [/^x\.yaml:1: .* column 5/] })
})

test('warns about YAML that is indented with other spaces', async (t) => {
  for (const [content, code] of [['db:\n\u00a0\u00a0port: 1', '00A0'], ['db:\n\u3000port: 1', '3000'], ['db:\n \u2003- 1', '2003']]) {
    matches(t, await readContent(t, 'x.yaml', content!), { warnings: [new RegExp(`^x\\.yaml:2: the space U\\+${code} is read as text`)] })
  }
  t.strictSame((await readContent(t, 'x.yaml', '"\u00a0a": 1\u00a0kg')).warnings, [])
})

test('refuses YAML numbers that would lose digits', async (t) => {
  for (const number of ['012345678901', '0644', '01.10', '-010', '08', '!!int 0644']) {
    await t.rejects(readContent(t, 'x.yaml', `a: 1\nb: [${number}]`), { message: /x\.yaml:2: -?0[\d.]+ would become .* Write it in quotes/ })
  }
  await t.rejects(readContent(t, 'x.yaml', '%YAML 1.1\n---\na: 1_000.12345678901234567'), { message: /x\.yaml:3: .* would become/ })
  t.strictSame(await readContent(t, 'x.yaml', 'a: ["0644", !!str 010, 0, 0.10, 0x1F, 1.5e+3, 1.2.3, +5, "no"]\ny: 1'),
    { values: { a: '["0644","010",0,0.10,31,1.5e+3,"1.2.3",5,"no"]', y: '1' }, warnings: [] })
})

test('warns if YAML 1.1 has another value, unless the file names its version', async (t) => {
  const doubts = { NO: '"NO"', on: '"on"', '22:22': '"22:22"', '1_000': '"1_000"', '0b11': '"0b11"', '1e3': '1e3', '0o17': '15', '07': '7', '2026-01-01': '"2026-01-01"', '+491701234567': '491701234567' }
  for (const [source, a] of Object.entries(doubts)) {
    matches(t, await readContent(t, 'x.yaml', `\na: ${source}`), { values: { a }, warnings: [/^x\.yaml:2: .* is read as .* Write it in quotes/] })
  }
  matches(t, await readContent(t, 'x.yaml', 'on: push'), { values: { on: '"push"' }, warnings: [/^x\.yaml:1: the key on .* Write it in quotes/] })
  t.strictSame(await readContent(t, 'x.yaml', '%YAML 1.1\n---\na: [yes, 0644]'), { values: { a: '[true,420]' }, warnings: [] })
  t.strictSame((await readContent(t, 'x.yaml', `a: [${'no,'.repeat(25)}]`)).warnings.slice(10), ['x.yaml: 15 more warnings'])
})

test('warns about duplicates and variables that are not expanded', async (t) => {
  matches(t, await readContent(t, '.env', 'A=1\nA=2\nB=$' + '{A}/x\nC="$A"\nD=\'$A\'\nE=5$'), {
    values: { A: '"2"', C: '"$A"', D: '"$A"' },
    warnings: [
      /^\.env:2: "A" is set more than once/, /^\.env:3: the \$ in "B" is not expanded/, /^\.env:4: the \$ in "C"/,
    ],
  })
  matches(t, await readContent(t, '.env', 'A="pa\\$word"\nB=`x`\nC="a\\\\$"'),
    { warnings: [/^\.env:1: "A" keeps its backslash/, /^\.env:2: the backticks around "B" are removed/] })
  matches(t, await readContent(t, 'x.properties', 'a=1\na=2'), { values: { a: '"2"' }, warnings: [/^x\.properties:2: "a" is set more/] })
})

test('chooses or merges the documents of a file', async (t) => {
  const text = '---\ndb: {host: a, port: 1}\nl: [1, 2]\n---\n# empty\n---\ndb: {host: b}\nl: [3]\n---\ndb: {port: 2}\n---\n'
  await t.rejects(readContent(t, 'x.yaml', text), { message: /x\.yaml:7: the file has 3 documents, at lines 2, 7, 10\. Choose one with/ })
  await t.rejects(readContent(t, 'x.yaml', text, { documents: [4] }), { message: /Remove 4 from --documents/ })
  await t.rejects(readContent(t, 'x.yaml', 'a: 1\n---\n[1]', { documents: 'all' }), { message: /x\.yaml:3: only objects can be merged/ })
  t.strictSame((await readContent(t, 'x.yaml', text, { documents: [3] })).values, { db: '{"port":2}' })
  t.strictSame((await readContent(t, 'x.yaml', text, { documents: [1, 3] })).values, { db: '{"host":"a","port":2}', l: '[1,2]' })
  t.strictSame((await readContent(t, 'x.yaml', text, { documents: 'all' })).values, { db: '{"host":"b","port":2}', l: '[3]' })
  t.strictSame(await readContent(t, 'x.yaml', 'a: 1\n---\n'), { values: { a: '1' }, warnings: [] })
  matches(t, await readContent(t, 'x.yaml', 'a: 1', { documents: [2] }), { values: { a: '1' }, warnings: [/only one document/] })
  await t.rejects(readContent(t, 'x.properties', 'a=1\n#---\na=2'), { message: /x\.properties:3: the file has 2 documents/ })
  t.strictSame((await readContent(t, 'x.properties', 'a=1\n#---\na=2', { documents: [1] })).values, { a: '"1"' })
})

test('accepts many aliases, but limits the size of the result and of the file', async (t) => {
  const services = Array.from({ length: 200 }, (_, n) => `s${n}: {<<: [*a, *b, *c], n: ${n}}`).join('\n')
  const { values } = await readContent(t, 'x.yaml', `a: &a {x: 1}\nb: &b {<<: *a, y: 2}\nc: &c {x: 3, z: *b}\n${services}`)
  t.equal(values.s199, '{"x":1,"y":2,"z":{"x":1,"y":2},"n":199}')
  const levels = Array.from({ length: 12 }, (_, n) => `a${n + 1}: &a${n + 1} [${`*a${n},`.repeat(9)}]`).join('\n')
  await t.rejects(readContent(t, 'x.yaml', `a0: &a0 []\n${levels}`), { message: /x\.yaml:9: the aliases expand to more than 64 MiB/ })
  await t.rejects(readContent(t, 'x.yaml', Buffer.alloc(64 * 2 ** 20 + 1, '#')), { message: /x\.yaml is larger than 64 MiB/ })
  await t.rejects(readContent(t, 'x.yaml', '- 1\n'.repeat(2_500_000)), { message: /x\.yaml: the file has too many values/ })
  await t.rejects(readContent(t, 'x.yaml', 'a: *.js'), { message: /x\.yaml:1: the alias \*\.js has no anchor/ })
})

test('rejects what Git can check out in place of the content', async (t) => {
  const pointer = `version https://git-lfs.github.com/spec/v1\noid sha256:${'4d'.repeat(32)}\nsize 12345\n`
  for (const name of Object.keys(samples)) {
    await t.rejects(readContent(t, name, pointer), { message: / is a Git LFS pointer/ }, name)
  }
  const folder = withFiles(tempDir(t), { 'page.html': pointer.replaceAll('\n', '\r\n') })
  await t.rejects(readPath(folder, { allFiles: true }), { message: /page\.html is a Git LFS pointer/ })
  const others: Array<[string, RegExp]> = [
    ['/annex/objects/SHA256E-s9--4d.properties\n', /is a git-annex pointer/],
    ['\0GITCRYPT\0abc', /is encrypted with git-crypt/],
    ['../common/web.properties', /:1: the file contains only a path/],
    ['a=1\n<<<<<<< HEAD\nb=1\n=======\nb=2\n>>>>>>> main\n', /:2: the file has a marker of a merge conflict/],
  ]
  for (const [content, message] of others) await t.rejects(readContent(t, 'x.properties', content), { message })
  t.strictSame((await readContent(t, 'x.properties', 'version 2\noid=a.properties')).values, { oid: '"a.properties"', version: '"2"' })
})

test('keeps all digits and the dates of TOML files', async (t) => {
  const text = 'n = [9_223_372_036_854_775_807, +1.10, 0.12345678901234567890, 1E+06, 0xff, 0o644, -0]\n' +
    'at = [1979-05-27T07:32:00.123456789-08:00, 07:32:00]\n"a.b".c = {__proto__.x = true}\n[[s]]\nx = 1\n[s.t]\n[[s]]\n[[s.u]]\ny = \'\\\''
  t.strictSame((await readContent(t, 'x.toml', text)).values, {
    n: '[9223372036854775807,1.10,0.12345678901234567890,1E+06,255,420,-0]',
    at: '["1979-05-27T07:32:00.123456789-08:00","07:32:00"]',
    'a.b': '{"c":{"__proto__":{"x":true}}}',
    s: '[{"x":1,"t":{}},{"u":[{"y":"\\\\"}]}]',
  })
  await t.rejects(readContent(t, 'x.toml', 'a = 1\nb = -inf'), { message: /x\.toml:2: -inf is not possible in JSON/i })
  await t.rejects(readContent(t, 'x.toml', 'a = 1\na = 2'), { message: /x\.toml:2: invalid TOML/ })
})

test('reads JSON with comments and trailing commas', async (t) => {
  t.strictSame((await readContent(t, 'x.json', '/* a\n*/ {"a": [1.10, /* b */], // c\n"b": "http://x/*,]",}')).values, { a: '[1.10]', b: '"http://x/*,]"' })
  await t.rejects(readContent(t, 'x.json', '/* a\n*/ {\n"a": [,]}'), { message: /x\.json:3: invalid JSON/ })
  await t.rejects(readContent(t, 'x.json', '{"a": 1/**/2}'), { message: /x\.json:1: invalid JSON/ })
  await t.rejects(readContent(t, 'x.json', '// a\n{a: 1}'), { message: /x\.json:2: invalid JSON: Unexpected/ })
})

test('refuses an invalid escape in a .properties file, as Java does', async (t) => {
  await t.rejects(readContent(t, 'x.properties', 'a=C:\\\\users\nb=C:\\users'), { message: /x\.properties:2: \\u must be followed by four/ })
})

test('warns about a name with dots, unless the key keeps them', async (t) => {
  const content = 'labels: {example.com/tls: 1}'
  matches(t, await readContent(t, 'x.yaml', content, { flatten: true }), { warnings: [/: labels\.example\.com\/tls\. .* --keep-dots/] })
  matches(t, await readContent(t, 'x.properties', 'a.b=1', { flatten: true }), { warnings: [] })
  const { values, warnings } = await readContent(t, 'x.yaml', content, { flatten: true, keepDots: true })
  t.strictSame([values, warnings], [{ 'labels.example\\.com/tls': '1' }, []])
})

test('makes dotted keys from nested objects with --flatten', async (t) => {
  t.strictSame((await readContent(t, 'x.yaml', 'db: {pool: {max: 1.50}, a.b: [{c: 1}], none: {}}\nx: null', { flatten: true })).values,
    { 'db.pool.max': '1.50', 'db.a.b': '[{"c":1}]', 'db.none': '{}', x: 'null' })
  await t.rejects(readContent(t, 'x.yaml', 'a: {b: 1}\na.b: 2', { flatten: true }), { message: /two fields become the key "a\.b"/ })
  await t.rejects(readContent(t, 'x.json', '{"a":{"b":1,"b":2}}', { flatten: true }), { message: /has the field "b" twice/ })
})

test('warns about characters from web pages that change the meaning of a file', async (t) => {
  const cases: Array<[name: string, content: string, warning: RegExp]> = [
    ['x.yaml', 'db:\n  port:\u00a05432', /:2: the space U\+00A0/],
    ['x.yaml', 'db:\n  -\u00a0a', /:2: the space U\+00A0/],
    ['x.yaml', 'a: 1\nport\u202f: 1', /:2: the space U\+202F/],
    ['x.yaml', 'a: 1\nport: 1\u00a0# comment', /:2: the space U\+00A0/],
    ['x.yaml', 'a: 1\nb: “x”', /:2: the typographic quotes/],
    ['x.properties', 'a=1\n\ufeffb=2', /:2: the space U\+FEFF/],
    ['x.properties', 'a=1\nb\u00a0=2', /:2: the space U\+00A0/],
    ['x.properties', 'a=1\nb=x,\\\n\u00a0 y', /:2: the space U\+00A0/],
    ['x.env', 'A=1\n\u200bB=2', /:2: the name .* U\+200B/],
    ['x.env', 'A=1\nB=“x y”', /:2: the typographic quotes around "B"/],
  ]
  for (const [name, content, warning] of cases) {
    matches(t, await readContent(t, name, content), { warnings: [warning] }, content)
  }
  t.strictSame((await readContent(t, 'x.properties', 'a\\u00a0=1\u00a0kg')).warnings, [])
  matches(t, await convert(Buffer.alloc(0), 'yaml', 'x.yaml'), { json: 'null', warnings: [/has no value/] })
})

test('names an invisible character in a line with a syntax error', async (t) => {
  const files = { 'x.json': '{\n\u00a0"a": 1}', 'x.yaml': 'a:\u00a01\nb: 2', 'x.toml': 'a =\u00a01', 'x.env': 'A\u00a0=1' }
  for (const [name, content] of Object.entries(files)) {
    await t.rejects(readContent(t, name, content), { message: /invisible character U\+00A0/ }, name)
  }
})
