/** Checks edited files with the readers of other programs. Each program starts once and reads all files. */
/* eslint-disable no-template-curly-in-string -- the files contain references to variables */
import { execFileSync, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse as parseDotenv } from 'dotenv'
import { test } from 'tap'
import type { Format } from '../../formats/config/parse/format.ts'
import { jsonOf, treeOf, type Members } from '../../formats/config/parse/tree.ts'
import fc from '../support/fast-check.ts'
import { skipOutsideCi, without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { edited, editsOf, spelledSamples, treeIn } from './edits.ts'

async function editedFiles (format: Format): Promise<{ texts: string[], values: unknown[] }> {
  const [texts, values]: [string[], unknown[]] = [[], []]
  for (const { text, change } of fc.sample(editsOf(format), { numRuns: Number(process.env.RUNS ?? 200) })) {
    const wanted = change((await treeIn(Buffer.from(text), format))!)
    texts.push((await edited(Buffer.from(text), format, wanted))!.toString())
    values.push(JSON.parse(jsonOf(wanted)))
  }
  return { texts, values }
}

const withoutPython = skipOutsideCi(spawnSync('python3', ['-c', 'import yaml, tomllib']).status !== 0 && 'requires Python 3.11 or later with PyYAML')

for (const [format, module, load] of [['yaml', 'yaml', 'safe_load'], ['toml', 'tomllib', 'loads']] as const) {
  test(`python reads the same values from edited ${format}`, { skip: withoutPython }, async (t) => {
    const { texts, values } = await editedFiles(format)
    const script = `import json, sys, ${module}; print(json.dumps([${module}.${load}(text) for text in json.load(sys.stdin.buffer)]))`
    t.strictSame(JSON.parse(execFileSync('python3', ['-c', script], { input: JSON.stringify(texts), encoding: 'utf8' })), values)
  })
}

for (const [format, module, load] of [['yaml', 'yaml', 'safe_load'], ['toml', 'tomllib', 'loads']] as const) {
  test(`python reads the same types from the rest of ${format} after a key is removed`, { skip: withoutPython }, async (t) => {
    const content = Buffer.from(spelledSamples[format])
    const wanted = (await treeIn(content, format))!
    // In YAML, the aliases lose their anchors. In TOML, the inline table is written again.
    const [parent, name, statement] = format === 'yaml'
      ? [wanted, 'base', 'del a["base"]']
      : [wanted.get('limits') as Members, 'count', 'del a["limits"]["count"]']
    parent.delete(name)
    const input = JSON.stringify([content, await edited(content, format, wanted)].map(String))
    const script = `import json, sys, ${module}; a, b = map(${module}.${load}, json.load(sys.stdin)); ${statement}; print(a); print(b)`
    const [before, after] = execFileSync('python3', ['-c', script], { input, encoding: 'utf8' }).split('\n')
    t.equal(after, before)
  })
}

test('sh and Docker Compose still expand the references of an edited .env file', { skip: without('docker-compose') }, async (t) => {
  const cwd = tempDir(t)
  const wanted = { N: 'n', A: '${N}/a ${M:-m}', B: '$N/b', C: '${N} c', D: 'pa$word', E: '${N}e' }
  const before = Buffer.from('N=n\nA="${N}"\nB=$N\nC=${N} # c\nD="${N}"\nE=\'${N}\'\n')
  writeFileSync(join(cwd, 'x.env'), (await edited(before, 'env', treeOf(JSON.stringify(wanted)) as Members))!)
  writeFileSync(join(cwd, 'compose.yaml'), 'services: {a: {image: a, env_file: x.env}}')
  const output = (program: string, ...args: string[]): string => (
    execFileSync(program, args, { cwd, encoding: 'utf8', env: { PATH: process.env.PATH } }))
  const expanded = { ...wanted, A: 'n/a m', B: 'n/b', C: 'n c' }
  t.equal(output('sh', '-ec', '. ./x.env; echo "$N,$A,$B,$C,$D,$E"'), `${Object.values(expanded).join()}\n`)
  t.strictSame(JSON.parse(output('docker-compose', 'config', '--format', 'json').replaceAll('$$', '$')).services.a.environment, expanded)
})

test('dotenv reads the same values from an edited .env file', async (t) => {
  const { texts, values } = await editedFiles('env')
  t.strictSame(texts.map((text) => ({ ...parseDotenv(text) })), values)
})

test('java reads the same values from an edited .properties file', { skip: without('javac') }, async (t) => {
  const { texts, values } = await editedFiles('properties')
  const cwd = tempDir(t)
  for (const [index, text] of texts.entries()) writeFileSync(join(cwd, String(index)), text)
  writeFileSync(join(cwd, 'Read.java'), `public class Read {
    public static void main(String[] files) throws Exception {
      for (String file : files) {
        var properties = new java.util.Properties();
        properties.load(new java.io.FileInputStream(file));
        properties.forEach((key, value) -> System.out.print(encode(key) + "=" + encode(value) + "&"));
        System.out.println();
      }
    }
    static String encode(Object text) { return java.net.URLEncoder.encode((String) text, java.nio.charset.StandardCharsets.UTF_8); }
  }`)
  const lines = execFileSync('java', ['Read.java', ...Object.keys(texts)], { cwd, encoding: 'utf8' }).split('\n').slice(0, -1)
  t.strictSame(lines.map((line) => Object.fromEntries(new URLSearchParams(line))), values)
})
