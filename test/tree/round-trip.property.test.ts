import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { openStreamCall } from '../../cli/api/call.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { readFolder } from '../../cli/tree/folder/read-folder.ts'
import { sendPlan } from '../../cli/tree/send-plan.ts'
import { emptyCollection, readTree, Tree } from '../../cli/tree/tree.ts'
import { writeFolder } from '../../cli/tree/export/write-folder.ts'
import { validateCollectionName, validateKey, validateTenantName } from '../../model/names.ts'
import fc from '../support/fast-check.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

const text = fc.oneof(fc.string(), fc.string({ unit: 'binary', maxLength: 6 }), fc.constantFrom(
  'web', 'Web', 'WEB', 'web.yaml', 'ß', 'ss', 'é', '_tenant', '.git', 'con', 'NUL.txt', 'a.', 'a/b', 'a%2Fb', '<<', 'no', '__proto__',
  '0644', 'a\nb\n', ' a', 'a\u2028b', '%'.repeat(120), 'x'.repeat(256)))
/** Every schema rejects this value. */
const duplicates = '{"a":1,"a":2}'
const json = fc.oneof(
  fc.jsonValue({ maxDepth: 2 }).map((value) => JSON.stringify(value)),
  text.map((value) => JSON.stringify(value)),
  fc.constantFrom('1.0', '-0', '1E400', '12345678901234567890123', duplicates, '"\\u0041\\/"', '"\\ud800"', '{"2":1,"1":2}', '{"<<":{}}'))
const key = text.filter((name) => validateKey(name, 256) === null)
const collection = fc.record({
  values: fc.array(fc.tuple(key, json), { maxLength: 5 }),
  shared: fc.boolean(),
  schemas: fc.array(fc.tuple(key, fc.constantFrom('true', '{}', '{"title":"\\u00e9","default":1.50}')), { maxLength: 2 }),
})
const collectionName = text.filter((name) => validateCollectionName(name) === null)
const collections = fc.array(fc.tuple(collectionName, collection), { maxLength: 5 })
const path = fc.array(text.filter((name) => validateTenantName(`a/${name}`) === null), { maxLength: 2 })
const tenants = fc.array(fc.tuple(path, collections), { maxLength: 5 })

type State = typeof tenants extends fc.Arbitrary<infer Content> ? Content : never

function treeOf (top: string, content: State): Tree {
  const tree = new Tree([[top, new Map()]])
  const withSchemas = content.flatMap(([, all]) => all)
    .filter(([, { schemas }]) => schemas.length > 0).map(([name]) => name)
  for (const [path, collections] of content) {
    let tenant = top
    for (const segment of path.flatMap((name) => name.split('/'))) {
      tenant += `/${segment}`
      tree.set(tenant, tree.get(tenant) ?? new Map())
      // Both states must agree on the rings.
      if (segment.length % 2 === 0) tree.rings.add(tenant)
    }
    for (const [name, { values, shared, schemas }] of collections) {
      const content = { ...emptyCollection(), shared }
      const valid = values.filter(([, data]) => data !== duplicates || !withSchemas.includes(name))
      for (const [key, data] of valid) content.values.set(key, { key, data: Buffer.from(data) })
      for (const [pattern, schema] of schemas) content.schemas.set(pattern, Buffer.from(schema))
      tree.get(tenant)!.set(name, content)
    }
  }
  return tree
}

test('finds no difference after an export, for any names and data', async (t) => {
  const send = await openStreamCall((await startNode(t)).url)
  const directory = tempDir(t)
  const options = { deletes: true, parents: [] }
  let runs = 0
  await fc.assert(fc.asyncProperty(fc.tuple(tenants, tenants), fc.constantFrom('yaml', 'json'), async (states, format) => {
    const top = `top-${runs++}`
    const path = join(directory, top)
    let current = new Tree()
    // The second state replaces the first one, in the cluster and in the folder.
    for (const state of states) {
      const wanted = treeOf(top, state)
      const { changes } = planChanges(wanted, current, options)
      const folder = { path, top, tree: wanted, sources: new Map(), ignored: [] }
      if (changes.length > 0) await sendPlan(send, changes, { folder, dryRun: false, message: undefined })
      current = await readTree(send, top)
      assert.deepEqual(planChanges(wanted, current, options).changes, [])
      await writeFolder(send, path, current, format)
      assert.deepEqual(planChanges((await readFolder(path, top)).tree, current, options).changes, [])
      const names = readdirSync(path, { recursive: true, encoding: 'utf8' })
      assert.equal(new Set(names.map((name) => name.toUpperCase())).size, names.length)
      for (const name of names) assert.doesNotMatch(name, /[\\:*?"<>|]|\.(\/|$)|(^|\/)(con|nul)([./]|$)/i)
    }
  }), { numRuns: Number(process.env.RUNS ?? 40) })
  t.pass(`${runs} runs`)
})
