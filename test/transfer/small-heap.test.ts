import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from '../tree/folders.ts'

const node = await startNode(t)
const settings = { CHANGEWELL_URL: node.url, NODE_OPTIONS: '--max-old-space-size=256' }

const repeat = (length: number, line: (at: number) => string): string => Array.from({ length }, (_, at) => line(at)).join('')
const objectOf = (length: number): string => `{${repeat(length, (at) => `"k${at}":1,`)}"a":1}`

const cases: Array<[name: string, content: () => string, refusal: RegExp]> = [
  ['keys.yaml', () => repeat(1_000_000, (at) => `key${at}: value${at}\n`), /too many values/],
  ['text.yaml', () => `a: "${'x'.repeat(20_000_000)}"`, /too many values/],
  ['errors.yaml', () => `a: 1\n${']'.repeat(400_000)}`, /errors\.yaml:2: Unexpected/],
  ['aliases.yaml', () => `a0: &a0 €\n${repeat(8, (at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(8)}]\n`)}`, /aliases expand/],
  ['list.toml', () => `a = [${'1,'.repeat(1_500_000)}]`, /too many values/],
  ['keys.properties', () => repeat(1_500_000, (at) => `k${at}=1\n`), /too many values/],
  ['keys.env', () => repeat(2_000_000, (at) => `k${at}=1\n`), /too many values/],
  ['comment.jsonc', () => `// Note\n${objectOf(1_000_000)}`, /too many values/],
  ['keys.json', () => objectOf(2_000_000), /too many keys/],
  ['line.json', () => `{"a":[${'1,'.repeat(3_000_000)}1],"..":1}`, /line\.json: the key "\.\."/],
]

for (const [name, content, stderr] of cases) {
  await t.test(`refuses ${name} before the heap is full`, async (t) => {
    const folder = withFiles(tempDir(t), { [name]: content() })
    matches(t, await run(t, ['apply', folder, 'acme'], settings), { code: 1, stderr })
    if (name !== 'keys.yaml') return
    const file = join(folder, name)
    matches(t, await run(t, ['import', file, 'acme/web'], settings), { code: 1, stderr })
    matches(t, await run(t, ['put', 'acme/web', 'a', '--file', file], settings), { code: 1, stderr })
  })
}

await t.test('refuses many files that would fill the heap together', async (t) => {
  const content = objectOf(100_000)
  const folder = withFiles(tempDir(t), Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`${at}.json`, content])))
  matches(t, await run(t, ['apply', folder, 'acme'], settings), { code: 1, stderr: /too many keys .* Apply subfolders/ })
})

await t.test('refuses the largest number of keys that it reads as too many for one write', async (t) => {
  const folder = withFiles(tempDir(t), { 'web.json': objectOf(150_000) })
  matches(t, await run(t, ['apply', folder, 'acme'], settings), { code: 1, stderr: /One write has at most 10,000/ })
})

await t.test('refuses to flatten more values than fit', async (t) => {
  const file = join(withFiles(tempDir(t), { 'web.json': `{"a":${objectOf(2_000_000)}}` }), 'web.json')
  matches(t, await run(t, ['import', file, 'acme/web', '--flatten'], settings), { code: 1, stderr: /remove --flatten/ })
})
