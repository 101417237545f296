/** Compares merged collections with the values that Helm gives to a template. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test } from 'tap'
import { commandsOf } from '../app/command.ts'
import fc from '../support/fast-check.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'

const skip = without('helm')
const changewell = commandsOf(t, await startNode(t))

/** Helm keeps a null that removes nothing, and its versions differ in which ones. A template reads it as missing. */
function withoutNulls (value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  const fields = Object.entries(value).filter(([, field]) => field !== null)
  return Object.fromEntries(fields.map(([name, field]) => [name, withoutNulls(field)]))
}

function helmValues (defaults: string, overrides: string[]): unknown {
  const cwd = withFiles(tempDir(t), {
    'chart/Chart.yaml': 'apiVersion: v2\nname: chart\nversion: 1.0.0\n',
    'chart/templates/values.yaml': 'values: {{ toJson .Values }}\n',
    'chart/values.yaml': defaults,
    ...Object.fromEntries(overrides.entries()),
  })
  const output = execFileSync('helm', ['template', 'chart', ...overrides.map((_, at) => `--values=${at}`)], { cwd, encoding: 'utf8', stdio: 'pipe' })
  return withoutNulls(JSON.parse(/^values: (.*)$/m.exec(output)![1]!))
}

const samples = { written: writtenFiles(), random: randomFiles() }

for (const [tenant, [defaults, production, region]] of Object.entries(samples)) {
  test(`gives the same values as Helm for ${tenant} files`, { skip }, async (t) => {
    const folder = withFiles(tempDir(t), {
      '_tenant.yaml': `tenant: ${tenant}\nshared: [values]\nmerged: [values]\n`,
      'values.yaml': defaults,
      'production/_tenant.yaml': 'shared: [values]\n',
      'production/values.yaml': production,
      'production/eu/values.yaml': region,
    })
    matches(t, await changewell('apply', folder, tenant), { code: 0, stderr: '' })
    const file = join(tempDir(t), 'values.json')
    for (const [path, overrides] of [['', []], ['/production', [production]], ['/production/eu', [production, region]]] as const) {
      const [collection, expected] = [`${tenant}${path}/values`, helmValues(defaults, [...overrides])]
      matches(t, await changewell('sync', collection, file, '--omit-null', '--once', '--no-cache'), { code: 0 })
      t.strictSame(JSON.parse(readFileSync(file, 'utf8')), expected, `sync of ${collection}`)
      t.strictSame(JSON.parse((await changewell('export', collection, '-', '--omit-null')).stdout), expected, `export of ${collection}`)
    }
    matches(t, await changewell('export', tenant, folder, '--tree'), { code: 0, stderr: '' })
    t.equal(readFileSync(join(folder, 'production/values.yaml'), 'utf8'), production)

    const empty = withFiles(tempDir(t), { '_tenant.yaml': `tenant: ${tenant}\nmerged: [values]\n` })
    matches(t, await changewell('export', tenant, empty, '--tree'), { code: 0, stderr: '' })
    matches(t, await changewell('apply', empty, tenant, '--check'), { code: 0 })
    t.strictSame(helmValues(readFileSync(join(empty, 'values.yaml'), 'utf8'), [production]), helmValues(defaults, [production]))
  })
}

function writtenFiles (): [string, string, string] {
  return [`
selector: &selector {}
ingress:
  hosts: [a.example.com, b.example.com]
  annotations:
    example.com/class: public
    example.com/tls: "true"
worker:
  nodeSelector: *selector
  resources: {limits: {cpu: 1, memory: 1Gi}}
  cache: false
  probe: {path: /ready}
`, `
selector: &selector
  example.com/pool: core
ingress:
  hosts: [example.com]
  annotations:
    example.com/tls:
worker:
  nodeSelector: *selector
  resources: {}
  cache: {size: 5}
  probe: false
`, 'worker: {resources: {limits: {cpu: null}}, probe: {port: 80}}\n']
}

/** Each top-level field is a separate case. Few names make the files collide often. */
function randomFiles (): [string, string, string] {
  const name = fc.constantFrom('a', 'b', 'a.b', 'a\\')
  const leaf = fc.constantFrom<unknown>(null, 0, 1, false, '', 'text', [], [null, { a: null }], {})
  const valueOf = (levels: number): fc.Arbitrary<unknown> => levels === 0
    ? leaf
    : fc.oneof(leaf, { weight: 3, arbitrary: fc.dictionary(name, valueOf(levels - 1), { maxKeys: 3 }) })
  const layer = fc.option(valueOf(3), { nil: undefined })
  const cases = fc.sample(fc.tuple(layer, layer, layer), { numRuns: 300 })
  const fileOf = (layer: number): string => JSON.stringify(Object.fromEntries(cases.map((each, at) => [`case${at}`, each[layer]])))
  return [fileOf(0), fileOf(1), fileOf(2)]
}
