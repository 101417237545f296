import assert from 'node:assert/strict'
import { test } from 'tap'
import { commentsIn } from '../../formats/config/edit/edit.ts'
import { isSameTree } from '../../formats/config/edit/match-items.ts'
import type { Format } from '../../formats/config/parse/format.ts'
import { jsonOf, type Tree } from '../../formats/config/parse/tree.ts'
import fc, { holds } from '../support/fast-check.ts'
import { edited, editsOf, samples, spelledSamples, treeIn } from './edits.ts'

const isMap = (tree: Tree): boolean => tree instanceof Map

/** Returns true if a value has all fields of an earlier one, and all items of its lists. */
function keepsStructure (before: Tree, after: Tree | undefined): boolean {
  if (typeof before === 'string' || after === undefined) return after !== undefined
  if (Array.isArray(before)) {
    if (!Array.isArray(after)) return false
    // An array of tables in TOML can contain nothing else.
    if (before.every(isMap) && !after.every(isMap)) return false
    return before.every((item) => after.some((other) => isSameTree(item, other)))
  }
  return after instanceof Map && [...before].every(([name, value]) => keepsStructure(value, after.get(name)))
}

for (const format of Object.keys(samples) as Format[]) {
  test(`reads back the wanted values after any edit of ${format}`, async (t) => {
    let withAllComments = 0
    await fc.assert(fc.asyncProperty(editsOf(format), fc.boolean(), async ({ text, change }, isWindows) => {
      const content = Buffer.from(isWindows ? `\ufeff${text.replaceAll('\n', '\r\n')}` : text)
      const before = (await treeIn(content, format))!
      const wanted = change(before)
      const result = await edited(content, format, wanted)
      assert.ok(result !== null, 'edits in place')
      const after = (await treeIn(result, format))!
      assert.deepEqual([...after.keys()].sort(), [...wanted.keys()].sort())
      for (const [name, value] of wanted) assert.ok(isSameTree(after.get(name)!, value), name)
      assert.equal(result.toString().startsWith('\ufeff'), isWindows)
      if (text.includes('\n')) assert.doesNotMatch(result.toString(), isWindows ? /(?<!\r)\n/ : /\r/)
      if (!keepsStructure(before, wanted)) return
      withAllComments++
      assert.deepEqual((await commentsIn(result, format))!.sort(), (await commentsIn(content, format))!.sort())
    }), { numRuns: Number(process.env.RUNS ?? 100) })
    t.ok(withAllComments > 0, 'some edits had to keep all comments')
  })
}

/** The JSON texts of the values of `spelledSamples`, and their texts in the files. */
const spellings = {
  yaml: [['"on"', 'on'], ['"off"', 'off'], ['"2020-02-02"', '2020-02-02'], ['"2021-03-03"', '2021-03-03'], ['"22:22"', '22:22'],
    ['"1_000"', '1_000'], ['549755813887', '0x7fffffffff'], ['"1.10"', "'1.10'"]],
  toml: [['"2020-02-02"', '2020-02-02'], ['"2021-03-03"', '2021-03-03'], ['"07:30:00"', '07:30:00'],
    ['549755813887', '0x7fffffffff'], ['1000000000000', '1_000_000_000_000'], ['"C:\\\\jobs"', "'C:\\jobs'"]],
} as const

for (const format of ['yaml', 'toml'] as const) {
  test(`keeps the text of each unchanged value after any edit of ${format}`, async (t) => {
    // After several changes, an item of a list can look like a new one.
    await holds(t, fc.asyncProperty(editsOf(format, [spelledSamples[format]], 1), async ({ text, change }) => {
      const wanted = change((await treeIn(Buffer.from(text), format))!)
      const result = (await edited(Buffer.from(text), format, wanted))!
      const after = (await treeIn(result, format))!
      for (const [name, value] of wanted) assert.ok(isSameTree(after.get(name)!, value), name)
      for (const [json, source] of spellings[format]) {
        assert.ok(!result.includes(json), `${json} in ${result}`)
        assert.equal(result.includes(source) || !jsonOf(wanted).includes(json), true, source)
      }
    }), { numRuns: Number(process.env.RUNS ?? 60) })
  })
}
