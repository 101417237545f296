/* eslint-disable no-template-curly-in-string -- the files contain references to variables */
import { test } from 'tap'
import { editFile } from '../../formats/config/edit/edit.ts'
import type { Format } from '../../formats/config/parse/format.ts'
import { treeOf, type Members } from '../../formats/config/parse/tree.ts'
import { edited } from './edits.ts'

type Case = [name: string, before: string, wanted: object | string, after: string | null]

const cases: Record<Format, Case[]> = {
  yaml: [
    ['keeps quotes and comments', 'a:   \'x\'  # one\nb: "y"\nc: z\n', { a: "it's", b: 'v', c: 'no' }, 'a:   \'it\'\'s\'  # one\nb: "v"\nc: "no"\n'],
    ['keeps the text of equal values', 'a: 0x10\nb: ~\nc: >\n  x\n  y\nd: 1\n', { a: 16, b: null, c: 'x y\n', d: 2 }, 'a: 0x10\nb: ~\nc: >\n  x\n  y\nd: 2\n'],
    ['keeps all digits', 'a: 1\n', '{"a":12345678901234567890.10}', 'a: 12345678901234567890.10\n'],
    ['indents new values like the file', 'a:\n    b:\n    - 1\n', { a: { b: [1] }, c: { d: { e: 1 } } }, 'a:\n    b:\n    - 1\nc:\n    d:\n        e: 1\n'],
    ['adds a field after the comments of the previous one', 'a:\n  b:\n    c: 1\n    # d: 2\n  # about f\n  f: 1\n', { a: { b: { c: 1 }, e: 1, f: 1 } },
      'a:\n  b:\n    c: 1\n    # d: 2\n  e: 1\n  # about f\n  f: 1\n'],
    ['keeps the comment above a removed key', '# header\na: 1 # one\nb: 2\n', { b: 2 }, '# header\nb: 2\n'],
    ['moves comments with their items', 'a:\n  # one\n  - x\n  - z # two\n', { a: ['z', 'x'] }, 'a:\n  - z # two\n  # one\n  - x\n'],
    ['recognizes an item by its first field', 'a:\n- id: 1 # one\n  v: 1\n', { a: [{ id: 0 }, { id: 1, v: 2 }] }, 'a:\n- id: 0\n- id: 1 # one\n  v: 2\n'],
    ['removes the field after a hyphen', 'a:\n  - b: 1\n    c: 2\n    d: 3\n', { a: [{ d: 3 }] }, 'a:\n  - d: 3\n'],
    ['keeps the comment of a value that changes its type', 'a: 1 # one\nb: # two\n  c: 1\n', { a: { x: 1 }, b: 2 }, 'a: # one\n  x: 1\nb: 2 # two\n'],
    ['drops a tag with its value', 'a: !!str 1\n', { a: 2 }, 'a: 2\n'],
    ['keeps the flow style', 'a: [1, 2] # c\nb: {}\n', { a: [2, 'x,y'], b: { c: 1 } }, 'a: [2, "x,y"] # c\nb:\n  c: 1\n'],
    ['keeps a comment out of a block scalar', 'a: 1\n  # c\n', { a: 'x\ny\n' }, 'a: "x\\ny\\n"\n  # c\n'],
    ['fills an empty map', '# c\n{}\n', { a: 1 }, '# c\na: 1\n'],
    ['fills a file of comments', '# c\n', { a: 1 }, '# c\na: 1\n'],
    ['empties a file', '# c\na: 1\n', {}, '# c\n{}\n'],
    ['keeps an alias that changes with its anchor', 'a: &x 1\nb: *x\n', { a: 2, b: 2 }, 'a: &x 2\nb: *x\n'],
    ['replaces an alias whose anchor changes alone', 'a: &x 1\nb: *x # c\n', { a: 2, b: 1 }, 'a: &x 2\nb: 1 # c\n'],
    ['replaces an alias whose anchor is removed', 'a: &x [1]\nb: *x\n', { b: [1] }, 'b:\n  - 1\n'],
    ['overrides a merged field', 'a: &x\n  p: 1\n  q: 1\nb:\n  <<: *x\n', { a: { p: 2, q: 1 }, b: { p: 1, q: 1, r: 1 } },
      'a: &x\n  p: 2\n  q: 1\nb:\n  <<: *x\n  p: 1\n  r: 1\n'],
    ['replaces a merge key that brings too much', 'a: &x\n  p: 1\n  q: 1\nb:\n  <<: *x\n  r: 1 # c\n', { a: { p: 1, q: 1 }, b: { p: 1, r: 1 } },
      'a: &x\n  p: 1\n  q: 1\nb:\n  p: 1\n  r: 1 # c\n'],
    ['keeps a byte order mark and mixed line ends', '\ufeffa: 1\r\nb: 2\nc: 3\r\n', { a: 1, b: 4, c: 3, d: [5] }, '\ufeffa: 1\r\nb: 4\nc: 3\r\nd:\r\n  - 5\r\n'],
    ['adds no line end to an unchanged last line', 'a: 1\nb: 2', { a: 3, b: 2 }, 'a: 3\nb: 2'],
    ['empties a list in the column of its key', '# c\na:\n- 1\nb:\n  c: 1\n', { a: [], b: {}, d: { e: [] } }, '# c\na: []\nb: {}\nd:\n  e: []\n'],
    ['keeps the text of a value in place of an alias', 'a: &x [on, "on", 0x10, 1e3, ~]\nb: *x\n', '{"b":["on","on",16,1e3,null]}',
      'b:\n  - on\n  - "on"\n  - 0x10\n  - 1e3\n  - ~\n'],
    ['keeps the text of merged fields', 'a: &x {on: 2026-01-01, 80: 1, q: 1}\nb:\n  <<: *x\n', '{"b":{"on":"2026-01-01","80":1}}', 'b:\n  on: 2026-01-01\n  80: 1\n'],
    ['quotes a text that moves into brackets', 'a: &x b,c\nb: [*x]\n', { b: ['b,c'] }, 'b: ["b,c"]\n'],
    ['keeps the text in a map without colons', 'a: [b: yes, {c, d: no}]\n', { a: [{ b: 'yes', e: 1 }, { c: 1, d: 'no' }] }, 'a: [{b: yes, e: 1}, {c: 1, d: no}]\n'],
    ['keeps the type that a changed value has in YAML 1.1', 'a: on\nb: 2026-01-01\nc: on\nd: 1_000\n', { a: 'off', b: '2027-01-01', c: '2027-01-01', d: '12' },
      'a: off\nb: 2027-01-01\nc: "2027-01-01"\nd: "12"\n'],
    ['refuses several documents', 'a: 1\n---\na: 2\n', { a: 3 }, null],
  ],
  json: [
    ['adds a field after a comment', '{\n\t"a": 1 // one\n}\n', { a: 1, b: [2] }, '{\n\t"a": 1, // one\n\t"b": [\n\t\t2\n\t]\n}\n'],
    ['removes the comma before a removed last field', '{\n  "a": 1, // one\n  "b": 2\n}\n', { a: 1 }, '{\n  "a": 1 // one\n}\n'],
    ['keeps trailing commas', '{\n  "a": 1,\n  "b": 2,\n}\n', { a: 1, c: 3 }, '{\n  "a": 1,\n  "c": 3,\n}\n'],
    ['keeps one line', '{"a":"\\u0041","b":[1, 2, 3]}', { a: 'A', b: [1, 2], c: { d: 1 } }, '{"a":"\\u0041","b":[1, 2],"c":{"d":1}}'],
    ['fills an empty object', '{}\n', { a: 1 }, '{\n  "a": 1\n}\n'],
  ],
  toml: [
    ['keeps quotes and comments', "a = 'x' # one\nb = 0xff\n", { a: 'y', b: 255 }, "a = 'y' # one\nb = 0xff\n"],
    ['adds a key before the first table', '# c\n[t]\na = 1\n', { t: { a: 1, b: 2 }, k: 1, u: { v: 1 } }, 'k = 1\n\n# c\n[t]\na = 1\nb = 2\n\n[u]\nv = 1\n'],
    ['uses dotted keys for a table before a new field', '[t]\na = 1\n[t.u]\nb = 1 # c\n', { t: { a: 1, u: { b: 1 }, z: 1 } }, '[t]\na = 1\nu.b = 1 # c\nz = 1\n'],
    ['edits an array of tables', '[[s]]\nn = 1\n[[s]]\nn = 2 # c\n', { s: [{ n: 2 }, { n: 3 }] }, '[[s]]\nn = 2 # c\n\n[[s]]\nn = 3\n'],
    ['keeps the text in a table with dotted keys', 't = { a.b = 2026-01-01, c = 0xff, d = 1 }\n', { t: { a: { b: '2026-01-01' }, c: 255, d: 2 } },
      't = {a = {b = 2026-01-01}, c = 0xff, d = 2}\n'],
    ['keeps the text of tables that move into brackets', '[[s]]\nd = 07:30:00\n', { s: [{ d: '07:30:00' }, 1] }, 's = [{d = 07:30:00}, 1]\n'],
    ['keeps the type of a changed date', 'a = 2026-01-01\nb = 2026-01-01\n', { a: '2027-02-03', b: '2027-02-30' }, 'a = 2027-02-03\nb = "2027-02-30"\n'],
    ['refuses null', 'a = 1\n', { a: null }, null],
  ],
  properties: [
    ['keeps separators', '# c\nb : 1\nflag\na = x, \\\n  y\n', { b: 'ü', flag: 'on', a: 'x, y', 'c d': '1' }, '# c\nb : \\u00fc\nflag=on\na = x, \\\n  y\nc\\ d = 1\n'],
    ['edits the last of repeated keys, and removes all', 'a=1\nb=1\na=2\nb=2\n', { a: '3' }, 'a=1\na=3\n'],
    ['refuses a number', 'a=1\n', { a: 2 }, null],
  ],
  env: [
    ['keeps export, quotes and comments', 'export B="x" # one\nexport A=y # two\n', { B: 'v', A: 'a b', C: '1' }, 'export B="v" # one\nexport A=\'a b\' # two\nexport C=1\n'],
    ['does not put $ in double quotes', 'A="x"\n', { A: '$HOME' }, "A='$HOME'\n"],
    ['keeps references expandable', 'A="${N}"\nB=$N/a\nC=${N}\nD="$(id -u)"\n', { A: '${N}/${M:-x}', B: '$N/b', C: '${M} c', D: '$(id -u):0' },
      'A="${N}/${M:-x}"\nB=$N/b\nC="${M} c"\nD="$(id -u):0"\n'],
    ['does not expand a password, a new command or a literal', 'A="${N}"\nB="${N}"\nC=\'${N}\'\n', { A: 'pa$word', B: '$(id)', C: '${M}' },
      "A='pa$word'\nB='$(id)'\nC='${M}'\n"],
    ['refuses a reference beside a text that needs single quotes', 'A="${N}"\n', { A: '${N} $(id)' }, null],
    ['ignores a name inside a value', 'A="x\nB=1\n"\nB=2\n', { A: 'x\nB=1\n' }, 'A="x\nB=1\n"\n'],
  ],
}

const membersOf = (wanted: object | string): Members => treeOf(typeof wanted === 'string' ? wanted : JSON.stringify(wanted)) as Members

for (const [format, list] of Object.entries(cases) as Array<[Format, Case[]]>) {
  test(`changes only what differs in ${format}`, async (t) => {
    for (const [name, before, wanted, after] of list) {
      t.equal((await edited(Buffer.from(before), format, membersOf(wanted)))?.toString() ?? null, after, name)
    }
  })
}

test('does not take a bug for a layout that it cannot edit', async (t) => {
  // No caller passes invalid JSON.
  await t.rejects(editFile(Buffer.from('A=x\n'), 'env', new Map([['A', Buffer.from('"\\x"')]])), SyntaxError)
})

test('keeps UTF-16, and comments in another encoding', async (t) => {
  const encodings = [
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    (text: string) => Buffer.from(text, 'latin1'),
  ]
  for (const encode of encodings) {
    t.strictSame(await edited(encode('a: 1 # Größe\r\n'), 'yaml', membersOf({ a: 2 })), encode('a: 2 # Größe\r\n'))
  }
})
