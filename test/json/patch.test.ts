import { createRequire } from 'node:module'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { test } from 'tap'
import { readPatch, type PatchLimits } from '../../model/json/patch/index.ts'
import { Problem } from '../../model/problem.ts'
import fc, { holds } from '../support/fast-check.ts'
import { matches } from '../support/matches.ts'
import { spelling } from './arbitraries.ts'

const require = createRequire(import.meta.url)
const otherJsonPatch = require('fast-json-patch')
const otherMergePatch = require('json-merge-patch')

const defaults: PatchLimits = { bytesMax: 4_000_000, depthMax: 100, operationsMax: 1000 }

/** Returns the new value, or the problem. */
async function apply (format: 'merge' | 'json', value: string, patch: string, limits: Partial<PatchLimits> = {}): Promise<string | Problem> {
  try {
    const parsed = await readPatch(`application/${format}-patch+json`, Buffer.from(patch), { ...defaults, ...limits })
    return (await parsed.apply(Buffer.from(value))).toString()
  } catch (error) {
    if (error instanceof Problem) return error
    throw error
  }
}

function operations (value: string, list: object[], limits?: Partial<PatchLimits>): Promise<string | Problem> {
  return apply('json', value, JSON.stringify(list), limits)
}

test('passes the public test suite of JSON Patch', async (t) => {
  const cases = ['tests.json', 'spec_tests.json'].flatMap((name) => require(`json-patch-test-suite/${name}`))
    .filter(({ disabled, patch }) => disabled !== true && patch !== undefined)
  t.ok(cases.length > 70, `${cases.length} cases`)
  for (const { doc, patch, expected, error, comment = JSON.stringify(patch) } of cases) {
    const result = await operations(JSON.stringify(doc), patch)
    t.equal(result instanceof Problem, error !== undefined, comment)
    if (expected !== undefined) t.strictSame(JSON.parse(result as string), expected, comment)
  }
})

const name = fc.constantFrom('a', 'b', '0', '', 'a/b', '~1', '"ü,:}', '\\')
const { value: plain } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, true, 0, 1.5, '', '\\"]{,:'),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(name, tie('value'), { maxKeys: 3, noNullPrototype: true })
  ),
}))

test('merges like another library', async (t) => {
  await holds(t, fc.asyncProperty(plain, plain, async (value, patch) => {
    const result = await apply('merge', JSON.stringify(value), JSON.stringify(patch, null, 1))
    return isDeepStrictEqual(JSON.parse(result as string), otherMergePatch.apply(structuredClone(value), patch))
  }), { numRuns: 2000 })
})

/** Returns the pointers to all values. */
function pointersOf (value: unknown): string[] {
  const inner = typeof value === 'object' && value !== null ? Object.entries(value) : []
  return ['', ...inner.flatMap(([key, each]) => pointersOf(each).map((rest) => `/${otherJsonPatch.escapePathComponent(key)}${rest}`))]
}

test('applies operations like another library', async (t) => {
  const step = fc.record({
    op: fc.constantFrom('add', 'remove', 'replace', 'move', 'copy', 'test'), to: fc.nat(), from: fc.nat(), last: fc.constantFrom('', '', '/0', '/1', '/a'), value: plain,
  })
  const counts = { applied: 0, refused: 0 }
  await fc.assert(fc.asyncProperty(plain, fc.array(step, { minLength: 1, maxLength: 6 }), async (inner, steps) => {
    const start = { a: inner, b: [1, { a: 2 }] }
    let expected: unknown = start
    const list: object[] = []
    for (const { op, to, from, last, value } of steps) {
      const pointers = pointersOf(expected).slice(1)
      if (pointers.length === 0) break
      const pick = (at: number): string => pointers[at % pointers.length]!
      const operation = { op, path: pick(to) + last, from: pick(from), value }
      list.push(operation)
      try {
        expected = reference(expected, operation)
      } catch {
        counts.refused++
        return await operations(JSON.stringify(start), list) instanceof Problem
      }
    }
    counts.applied++
    return isDeepStrictEqual(JSON.parse(await operations(JSON.stringify(start), list) as string), expected)
  }), { numRuns: 3000 })
  t.ok(counts.applied > 300 && counts.refused > 300, JSON.stringify(counts))
})

/** The library does not check the targets of `move` and `copy`, so they become `remove` and `add`. */
function reference (
  value: unknown, { op, path, from, value: operand }: { op: string, path: string, from: string, value: unknown }
): unknown {
  if (op === 'move' && path.startsWith(`${from}/`)) throw new Error('moved into itself')
  const add = { op: 'add', path, value: otherJsonPatch.getValueByPointer(value, from) }
  const list = op === 'move' ? [{ op: 'remove', path: from }, add] : [op === 'copy' ? add : { op, path, value: operand }]
  return otherJsonPatch.applyPatch(structuredClone(value), structuredClone(list), true).newDocument
}

test('keeps the exact text of all values that it moves or does not touch', async (t) => {
  await holds(t, fc.asyncProperty(spelling, spelling, async ({ compact: old }, { spaced, compact }) => {
    const value = `{"2":${old},"\\u0061":[${old},0],"1":0}`
    const patch = `[{"op":"copy","from":"/2","path":"/c"},{"op":"add","path":"/a/1","value":${spaced}},{"op":"move","from":"/1","path":"/1"}]`
    return await apply('json', value, patch) === `{"2":${old},"\\u0061":[${old},${compact},0],"1":0,"c":${old}}` &&
      await apply('merge', value, `{"0":[${spaced}],"a":1.50}`) === `{"2":${old},"\\u0061":1.50,"1":0,"0":[${compact}]}`
  }), { numRuns: 500 })
})

test('compares numbers by their exact value, and strings without escapes', async (t) => {
  const isEqual = async (a: string, b: string): Promise<boolean> => await apply('json', a, `[{"op":"test","path":"","value":${b}}]`) === a
  const equal = [['1', '1.00'], ['1200', '12E+2'], ['0.05', '50e-3'], ['0', '-0.0e9'], ['"a/"', '"\\u0061\\/"'], ['{"a":[1],"b":2}', '{"b":2,"a":[1.0]}']]
  const different = [
    ['12345678901234567890', '12345678901234567891'], ['1e400', '1e401'], ['1e9007199254740992', '1e9007199254740993'], ['1', '-1'],
    ['10', '1'], ['"1"', '1'], ['"null"', 'null'], ['[]', '{}'], ['[1]', '[1,1]'], ['{"a":null}', '{"b":null}'],
  ]
  for (const [a, b] of equal) t.equal(await isEqual(a!, b!), true, `${a} = ${b}`)
  for (const [a, b] of different) t.equal(await isEqual(a!, b!), false, `${a} is not ${b}`)
})

test('treats __proto__ and constructor as normal names', async (t) => {
  t.equal(await apply('merge', '{}', '{"__proto__":{"polluted":1}}'), '{"__proto__":{"polluted":1}}')
  t.equal(await operations('{"__proto__":{}}', [{ op: 'add', path: '/__proto__/polluted', value: 1 }]), '{"__proto__":{"polluted":1}}')
  for (const path of ['/__proto__/polluted', '/constructor/prototype/polluted', '/list/length']) {
    matches(t, await operations('{"list":[]}', [{ op: 'add', path, value: 1 }]), { code: 'PATCH_FAILED' }, path)
  }
  t.equal('polluted' in {}, false)
})

test('names the operation and the position that do not fit', async (t) => {
  const cases: Array<[object, string]> = [
    [{ op: 'replace', path: '/x/y' }, '"/x" does not exist'],
    [{ op: 'remove', path: '/list/-' }, '"/list/-" does not exist'],
    [{ op: 'add', path: '/n/y' }, '"/n" is not an object or array'],
    [{ op: 'add', path: '/list/2' }, '"/list" is an array of length 1, and "2" is not a position in it'],
    [{ op: 'add', path: '/list/00' }, '"/list" is an array of length 1, and "00" is not a position in it'],
    [{ op: 'test', path: '/n' }, '"/n" has a different value'],
    [{ op: 'add', path: '/twice/a' }, 'an object has more than one member "a"'],
  ]
  for (const [operation, reason] of cases) {
    const result = await operations('{"n":1,"list":[1],"twice":{"a":1,"a":2}}', [{ op: 'add', path: '/b', value: 0 }, { value: 2, ...operation }])
    matches(t, result, { code: 'PATCH_FAILED', pointer: '/1', params: { reason } }, reason)
  }
  matches(t, await apply('merge', '{"a":1,"\\u0061":2}', '{"a":3}'), { code: 'PATCH_FAILED' })
})

test('rejects an invalid patch before it reads a value', async (t) => {
  const fields: Array<[string, string]> = [
    ['{"a":1}', 'body'], ['[1]', '/0'], ['[{"op":"ADD"}]', '/0/op'], ['[{"op":"remove","path":"a"}]', '/0/path'],
    ['[{"op":"remove","path":"/~2"}]', '/0/path'], ['[{"op":"remove","path":""}]', '/0/path'], ['[{"op":"add","path":"/a"}]', '/0/value'],
    ['[{"op":"copy","path":"/a","from":1}]', '/0/from'], ['[{"op":"move","path":"/a/b","from":"/a"}]', '/0/path'],
    [`[{"op":"remove","path":"${'/'.repeat(140_000)}"}]`, '/0/path'], [`[${'{},'.repeat(1000)}{}]`, 'body'],
  ]
  for (const [patch, field] of fields) matches(t, await apply('json', '{}', patch), { code: 'INVALID_FIELD', params: { field } }, patch.slice(0, 50))
  for (const patch of ['', '{', '{}{}', '{"a":{"b":1,"b":2}}']) matches(t, await apply('merge', '{}', patch), { code: 'INVALID_JSON' }, patch)
  matches(t, await apply('json', '{}', '[{"op":"add","path":"/a","value":1,"op":"remove"}]'), { code: 'INVALID_JSON' })
})

test('limits the size and the depth of the result', async (t) => {
  const doubling = Array.from({ length: 1000 }, () => ({ op: 'copy', from: '', path: '/-' }))
  matches(t, await operations('[1]', doubling), { code: 'VALUE_TOO_LARGE', params: { limit: '4000000 copied bytes' } })
  t.equal(await apply('merge', '{}', '{"a":"ä"}', { bytesMax: 10 }), '{"a":"ä"}')
  matches(t, await apply('merge', '{}', '{"a":"ä"}', { bytesMax: 9 }), { code: 'VALUE_TOO_LARGE', params: { limit: '9 bytes' } })
  t.equal(await apply('merge', '{"a":1,"b":2}', '{"a":null}', { bytesMax: 5 }), '{"b":2}', 'a value above the limit can shrink')
  const deeper = [{ op: 'add', path: '/0/0', value: [[1]] }]
  t.equal(await operations('[[]]', deeper, { depthMax: 4 }), '[[[[1]]]]')
  matches(t, await operations('[[]]', deeper, { depthMax: 3 }), { code: 'VALUE_TOO_LARGE', params: { limit: '3 nested levels' } })
})

test('patches a value with the greatest depth that a setting allows', async (t) => {
  const nested = (inner: string): string => `${'{"":'.repeat(10_000)}${inner}${'}'.repeat(10_000)}`
  t.equal(await apply('merge', '1', nested('2'), { depthMax: 10_000 }), nested('2'))
})

test('patches a large value in many turns of the event loop', async (t) => {
  const members = Array.from({ length: 150_000 }, (_, at) => `"${at}":0`).join()
  const cases = [
    ['json', `[${'0,'.repeat(999_999)}0]`, '[{"op":"add","path":"/-","value":1}]', `[${'0,'.repeat(1_000_000)}1]`],
    ['merge', '{}', `{${members}}`, `{${members}}`],
  ] as const
  for (const [format, value, patch, expected] of cases) {
    const state = { turns: 0, isRunning: true }
    const result = apply(format, value, patch).finally(() => { state.isRunning = false })
    for (; state.isRunning; state.turns++) await nextTurn()
    t.ok(await result === expected)
    t.ok(state.turns > 6, `${state.turns} turns`)
  }
})
