/* Files as people write them, and random changes of their values. */
import { membersOf } from '../../cli/tree/export/old-file.ts'
import { editFile } from '../../formats/config/edit/edit.ts'
import type { Format } from '../../formats/config/parse/format.ts'
import { jsonOf, treeOf, type Members, type Tree } from '../../formats/config/parse/tree.ts'
import fc from '../support/fast-check.ts'

export const samples: Record<Format, string[]> = {
  yaml: [`# The header
---
name: 'web' # a line
port:   8080

empty:
tags: [a, "b", {c: 1}]  # flow
none: {}
db:
  # The host
  host: "db"
  pool:
    size: 5 # at most
    # idle: 1

  hosts:
    - a # first
    # The second
    - b
script: | # shell
  echo a
  # not a comment
folded: >-
  one
  two
servers:
  - name: a
    port: !!str 1
  # The spare one
  - name: b
    lists:
      - - 1
        - 2
      - []
# The end
`, `base: &base
    host: &host db # shared
    ports: &ports
    - 1
    - 2
extra: &extra {tls: true}
staging:
    <<: *base
    host: staging
    debug: true
production:
    first: 1
    <<: [*base, *extra]
copy: *base
hosts:
- *host
- &item
  a: *ports
- *item
flow: {
    a: 1, # one
    b: [*host, 2],
}
`, `# As kubectl writes lists
hosts:
- a
limits:
  ports:
  - 1
  groups:
  - name: a
    members:
    - b
only:
  key: 1
`],
  json: [`// The header
{
\t"name": "w\\u0065b", // a line
\t"db": {
\t\t/* The host */
\t\t"host": "db",
\t\t"ports": [1, 2, 3],
\t\t"none": {},
\t},

\t"servers": [
\t\t// The first
\t\t{"name": "a", "port": 1},
\t\t{
\t\t\t"name": "b"
\t\t} // the last
\t]
}
`, '{"a":1,"b":{"c":[1,{"d":null}],"e":[]}}'],
  toml: [`# The header
name = 'web' # a line
mask = 0xff
limits.cpu = 1
limits.memory = "1G"
ports = [
  1, # first
  2,
]
point = { x = 1, y = [2] }

# The database
[db]
  host = "db"
  port = 5_432

[db.pool] # the pool
size = 5

[cache.local]
size = 1

[cache.remote]
size = 2
`, `title = "a"

# The first
[[servers]]
name = "a" # a line
port = 1

[[servers]]
name = "b"
tags = ["x"]
`],
  properties: [`# The header
name = web
! Another comment
db.host:db
  db.port   5432
flag
list = a, \\
       b
gr\\u00fc\\u00df = x
`],
  env: [`# The header
NAME=web # a line
export HOST="db"
  PORT = 5432

PASSWORD='pa#ss'# close
EMPTY=
BLANK= # nothing
KEY="a
b"
`],
}

/** Each scalar has a text that an export would not write, and no random change has one of these values. */
export const spelledSamples = {
  yaml: `base: &base
  debug: on
  since: &day 2020-02-02
  mask: 0x7fffffffff
  ports: &ports
  - 22:22
  - 1_000
copy: *base
staging:
  <<: *base
  ratio: 1e30
days: [*day, until: 2021-03-03, {flag, quiet: off}]
more:
- *ports
- '1.10'
`,
  toml: `limits = { since.day = 2020-02-02, mask = 0x7fffffffff, count = 1_000_000_000_000 }

[[jobs]]
at = 07:30:00
path = 'C:\\jobs'

[[jobs]]
until = 2021-03-03
`,
}

export async function treeIn (content: Buffer, format: Format): Promise<Members | null> {
  const members = await membersOf(content, `file.${format}`)
  return members && new Map([...members].map(([name, json]) => [name, treeOf(json.toString())]))
}

export function edited (content: Buffer, format: Format, wanted: Members): Promise<Buffer | null> {
  return editFile(content, format, new Map([...wanted].map(([name, tree]) => [name, Buffer.from(jsonOf(tree))])))
}

const pieces = [...' \n\t\\\'"#=:!-,[]{}&*|>%ü😀ab1', ' #', ': ', '//', '\n', 'yes', 'null', '2026-01-01', '<<', '---']
const anyText = fc.array(fc.constantFrom(...pieces), { maxLength: 4 }).map((parts) => parts.join(''))

function valuesOf (format: Format): fc.Arbitrary<unknown> {
  if (format === 'env') return anyText.filter((text) => !/'|\\$/.test(text))
  if (format === 'properties') return anyText
  return fc.letrec((tie) => ({
    value: fc.oneof({ maxDepth: 2 }, anyText, fc.boolean(), fc.integer(), fc.constant(format === 'toml' ? 0.5 : null),
      fc.array(tie('value'), { maxLength: 3 }), fc.dictionary(anyText, tie('value'), { maxKeys: 3 })),
  })).value
}

/** Generates a sample, and changes at any depth. */
export function editsOf (
  format: Format, texts = samples[format], changesMax = 4
): fc.Arbitrary<{ text: string, change: (members: Members) => Members }> {
  const change = fc.record({
    type: fc.constantFrom('set', 'add', 'remove', 'move'),
    container: fc.nat(),
    at: fc.nat(),
    name: format === 'env' ? fc.constantFrom('A', 'B', 'NAME') : anyText,
    json: valuesOf(format).map((value) => JSON.stringify(value)),
  })
  const changes = fc.array(change, { minLength: 1, maxLength: changesMax })
  return fc.record({ text: fc.constantFrom(...texts), changes })
    .map(({ text, changes }) => ({
      text,
      changes,
      change (members) {
        const root = treeOf(jsonOf(members)) as Members
        for (const { type, container, at, name, json } of changes) {
          const all = containersOf(root)
          const parent = all[container % all.length]!
          const entries: Array<[string | number, Tree]> = [...parent.entries()]
          const index = at % (entries.length + (type === 'add' ? 1 : 0))
          if (type === 'add') entries.splice(index, 0, [name, treeOf(json)])
          else if (entries.length === 0) continue
          else if (type === 'set') entries[index]![1] = treeOf(json)
          else if (type === 'remove') entries.splice(index, 1)
          else if (parent !== root) entries.push(...entries.splice(index, 1))
          if (Array.isArray(parent)) {
            parent.splice(0, Infinity, ...entries.map(([, value]) => value))
          } else {
            parent.clear()
            for (const [name, value] of entries) parent.set(name as string, value)
          }
        }
        // As in an export, the keys of the file come first.
        const names = [...members.keys(), ...root.keys()].filter((name) => root.has(name))
        return new Map(names.map((name) => [name, root.get(name)!]))
      },
    }))
}

function containersOf (tree: Tree): Array<Members | Tree[]> {
  return typeof tree === 'string' ? [] : [tree, ...[...tree.values()].flatMap(containersOf)]
}
