import { ESLint } from 'eslint'
import { test } from 'tap'
import { project } from '../support/project.ts'

const loose = [
  't.same(a, b)', 't.notSame(a, b)', 't.has(a, b)', "t.notHas(a, 'b')", 't.hasStrict(a, b)', 't.matchStrict(a, b)',
  't.match(a, { b: [] })', 't.match(a, [b])', 't.match(a, b)', 't.match(a, b())', 't.match(a, 1)', 't.notMatch(a, { b })',
  't.rejects(a)', "t.rejects(a, 'b')", 't.throws(a)', "t.throws(a, 'b' + c)", 'sub.match(a, { b: [] })', 't.rejects(a, { b: [] })',
]

const strict = [
  't.strictSame(a, b)', 'matches(t, a, { b })', 't.match(a, /b/)', "t.match(a, 'b')", 't.match(a, `b`)', "t.match(a, 'b' + c)",
  't.match(a, new RegExp(b))', 't.notMatch(a, containing(b))', "t.rejects(a, /b/, 'c')", 't.throws(a, RangeError)',
  'text.match(a)', 'set.has(a)',
]

test('refuses loose checks, and accepts strict ones', async (t) => {
  const lines = [...loose, ...strict]
  const [result] = await new ESLint({ cwd: project }).lintText(lines.join('\n'), { filePath: 'test/example.test.ts' })
  const refused = result!.messages.filter(({ ruleId }) => ruleId === 'no-restricted-syntax')
  t.strictSame(refused.map(({ line }) => lines[line - 1]), loose)
})

const unseeded = [
  "import fc from 'fast-check'", "import { randomInt } from 'node:crypto'", 'Math.random()', 'new Random(Date.now())',
  'const seed = Number(process.env.MY_SEED)', 'fc.assert(a, { seed: performance.now() })',
]

const seeded = ["import check from './support/fast-check.ts'", 'new Random(seed)', 'const startedAt = Date.now()']

test('refuses random numbers without a fixed seed in tests', async (t) => {
  const lines = [...unseeded, ...seeded]
  for (const folder of ['test', 'clients/contract', 'clients/node/test']) {
    const [result] = await new ESLint({ cwd: project }).lintText(lines.join('\n'), { filePath: `${folder}/example.ts` })
    const refused = result!.messages.filter(({ ruleId }) => ruleId?.startsWith('no-restricted-'))
    t.strictSame(refused.map(({ line }) => lines[line - 1]), unseeded, folder)
  }
})
