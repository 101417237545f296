/** Checks generated exports with the readers of other programs. Each program starts once and reads all files. */
import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse as parseDotenv } from 'dotenv'
import { test, type Test } from 'tap'
import type { Format } from '../../formats/config/parse/format.ts'
import { renderFile } from '../../formats/config/render/render.ts'
import { writeFiles } from '../../cli/files/write-files.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import fc from '../support/fast-check.ts'
import { skipOutsideCi, without } from '../support/requirements.ts'
import { seed } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { readContent, readPath, valuesOf } from './values-in-files.ts'

const pieces = [
  ...' \n\t\r\\\'"`$#=:!-?,[]{}&*|>%@~._+/;()\0\x1b\x7f\x85\xa0\u2028\ufeff\uffffü😀abcnux019eE', ' ', ' ', '\n', '\n', "'", '\\', '  ',
  '$(touch X)', '$' + '{HOME}', '---', '...', '<<', 'yes', 'null', '0x', '0o', '0b', '2026-01-01', '12:30', ' 10:00:00', '.inf',
]
const text = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((parts) => parts.join(''))
const texts = [
  '  Welcome\n  to acme\n', "it's $(touch X)", 'it\'s "`touch X`"', "it's C:\\dir", "it's 5$", 'C:\\dir\\', 'a\\\\', '\n', '2026-01-01 10:00:00.',
  ...pieces,
  ...fc.sample(text, { numRuns: 1500 }),
]
const { value } = fc.letrec((tie) => ({
  value: fc.oneof({ maxDepth: 3 }, text, fc.boolean(), fc.integer(), fc.constantFrom(null, 0.5, 1e21, 1.5e-7),
    fc.array(tie('value'), { maxLength: 3 }), fc.dictionary(text, tie('value'), { maxKeys: 3, noNullPrototype: true })),
}))
const values = [...texts, ...fc.sample(value, { numRuns: 500 })]

type Content = Record<string, unknown>

const numbered = (all: unknown[]): Content => Object.fromEntries(all.map((item, index) => [`K${index}`, item]))
const pairsOf = (content: Content): string[][] => (
  Object.entries(content).map(([key, item]) => [key, JSON.stringify(item)]))
const parsed = (found: Record<string, string>): Content => (
  Object.fromEntries(Object.entries(found).map(([key, json]) => [key, JSON.parse(json)])))

function output (cwd: string, program: string, ...args: string[]): string {
  return execFileSync(program, args, { cwd, encoding: 'utf8', env: { PATH: process.env.PATH, HOME: cwd } })
}

/** Exports the values that the format accepts to a file in a new directory, and checks that an import returns them. */
async function exported (t: Test, format: Format, content: Content): Promise<{ directory: string, accepted: Content }> {
  const accepted: Content = {}
  for (const pair of pairsOf(content)) {
    try {
      for await (const part of renderFile(valuesOf([pair]), format, { warn () {} })) void part
      accepted[pair[0]!] = content[pair[0]!]
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
    }
  }
  t.ok(Object.keys(accepted).length > Object.keys(content).length * 0.8, 'accepts most values')
  const directory = tempDir(t)
  await writeFiles(join(directory, `x.${format}`), valuesOf(pairsOf(accepted)), { format: 'json', warn () {} })
  const { values, warnings } = await readPath(join(directory, `x.${format}`))
  t.strictSame(warnings, [])
  same(t, values, Object.fromEntries(pairsOf(accepted)), 'import')
  return { directory, accepted }
}

/** Reports only the differences. */
function same (t: Test, found: Content, wanted: Content, reader: string): void {
  const keys = [...new Set([...Object.keys(found), ...Object.keys(wanted)])]
  const differences = keys.map((key) => [key, found[key], wanted[key]].map((part) => JSON.stringify(part)))
    .filter(([, a, b]) => a !== b)
  t.strictSame(differences.slice(0, 10), [], `${reader}, seed ${seed}`)
}

test('sh, dotenv and Docker Compose read the exact values of an .env file', async (t) => {
  const { directory, accepted } = await exported(t, 'env', numbered(texts))
  const keys = Object.keys(accepted)
  const printed = output(directory, 'sh', '-ec', `. ./x.env; printf '%s\\0' ${keys.map((key) => `"$${key}"`).join(' ')}`).split('\0')
  same(t, Object.fromEntries(keys.map((key, index) => [key, printed[index]])), accepted, 'sh')
  t.strictSame(readdirSync(directory), ['x.env'])
  same(t, parseDotenv(output(directory, 'cat', 'x.env')), accepted, 'dotenv')
  await t.test('Docker Compose', { skip: without('docker-compose') }, async (t) => {
    writeFileSync(join(directory, 'compose.yaml'), 'services: {a: {image: a, env_file: x.env}}')
    // The output is a Compose file, in which `$$` means `$`.
    const config = JSON.parse(output(directory, 'docker-compose', 'config', '--format', 'json').replaceAll('$$', '$'))
    same(t, config.services.a.environment, accepted, 'Docker Compose')
  })
})

const withoutPython = skipOutsideCi(spawnSync('python3', ['-c', 'import yaml, tomllib']).status !== 0 && 'requires Python 3.11 or later with PyYAML')
const python = (directory: string, expression: string): Content => (
  JSON.parse(execFileSync('python3', ['-c', `import json, os, yaml, tomllib; print(json.dumps(${expression}, default=repr))`], { cwd: directory, encoding: 'utf8' })))
const content = { ...numbered(values), ...Object.fromEntries(texts.slice(0, 500).map((key) => [key, 'x'])) }

test('Python reads the exact values of a YAML file and of a YAML folder', { skip: withoutPython }, async (t) => {
  const { directory } = await exported(t, 'yaml', content)
  same(t, python(directory, 'yaml.safe_load(open("x.yaml", "rb"))'), content, 'file')
  const folder = join(directory, 'folder')
  const some = numbered([...values.slice(0, 400), ...values.slice(-100)])
  await writeFiles(folder, valuesOf(pairsOf(some)), { format: 'yaml', warn () {} })
  same(t, python(folder, '{name[:-5]: yaml.safe_load(open(name, "rb")) for name in os.listdir()}'), some, 'folder')
  same(t, parsed((await readPath(folder)).values), some, 'import')
})

test('Python reads the exact values of a TOML file', { skip: withoutPython }, async (t) => {
  const { directory, accepted } = await exported(t, 'toml', content)
  same(t, python(directory, 'tomllib.load(open("x.toml", "rb"))'), accepted, 'tomllib')
})

test('Java and import read the same values from .properties files', { skip: without('javac') }, async (t) => {
  const { directory, accepted } = await exported(t, 'properties', Object.fromEntries(texts.map((key, index) => [key, texts.at(-index)])))
  const piece = fc.constantFrom(...'ab =:#!\t\f\n\n\\', '\r\n', '\\\n', '\\n', '\\u00fc', '\\\\')
  // An empty line ends a continued value. Versions of Java disagree on a line that has only a backslash.
  const written = fc.sample(fc.array(piece, { maxLength: 8 }), { numRuns: 500 }).map((parts, index) => `k${index}${parts.join('')}\n\n`)
    .filter((lines) => !/^[ \t\f]*\\$/m.test(lines)).join('')
  writeFileSync(join(directory, 'y.properties'), written)
  writeFileSync(join(directory, 'Read.java'), `class Read {
    static String quote(Object text) {
      return text.toString().chars().mapToObj(c -> String.format("%cu%04x", 92, c)).reduce("\\"", String::concat) + "\\"";
    }
    public static void main(String[] names) throws Exception {
      for (var name : names) {
        var properties = new java.util.Properties();
        properties.load(new java.io.FileInputStream(name));
        var members = new java.util.StringJoiner(",", "{", "}");
        properties.forEach((key, value) -> members.add(quote(key) + ":" + quote(value)));
        System.out.println(members);
      }
    }
  }`)
  const [x, y] = output(directory, 'java', 'Read.java', 'x.properties', 'y.properties').trim().split('\n').map((line) => JSON.parse(line) as Content)
  same(t, x!, accepted, 'exported file')
  same(t, parsed((await readContent(t, 'y.properties', written)).values), y!, 'generated file')
})
