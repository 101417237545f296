import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { testClients, testWriters } from './case.ts'
import type { Replica, Step } from './replica.ts'

const values = { web: { workers: '4', mode: '"fast"' }, empty: {} }

async function openLocal (t: Test, adapter: Adapter, parameters: object): Promise<Replica> {
  const replica = adapter.replica(t)
  await replica.call('local', parameters)
  return replica
}

/** Returns the JSON texts by collection and key. */
async function textsOf (replica: Replica): Promise<object> {
  const collections: Record<string, Record<string, { text: string }>> = (await replica.call('dump')).collections
  return Object.fromEntries(Object.entries(collections).map(([name, keys]) => (
    [name, Object.fromEntries(Object.entries(keys).map(([key, { text }]) => [key, text]))])))
}

function fileWith (t: Test, content: string | Buffer): string {
  const file = join(tempDir(t), 'values.json')
  writeFileSync(file, content)
  return file
}

testClients('a local replica is current at once, and has its values', async (t, adapter) => {
  const replica = await openLocal(t, adapter, { values })
  matches(t, await replica.status(), { state: 'current', problem: null, storageProblem: null })
  t.strictSame(await textsOf(replica), values)
  t.strictSame(await replica.call('get', { collection: 'web', key: 'workers' }), { value: 4 })
  await replica.close()
  matches(t, await replica.status(), { state: 'closed' })
  await t.rejects(replica.call('localSet', { collection: 'web', key: 'workers', text: '8' }), { code: 'CLOSED' })
})

testClients('each change of a local replica is a revision that listeners get', async (t, adapter) => {
  const replica = await openLocal(t, adapter, { values })
  const expected = [
    ['localSet', { type: 'put', collection: 'web', key: 'workers', text: '8' }],
    ['localSet', { type: 'put', collection: 'new', key: 'ü/key', text: 'null' }],
    ['localDelete', { type: 'delete', collection: 'web', key: 'mode' }],
  ] as const
  for (const [call, change] of expected) {
    const before = await replica.status()
    await replica.call(call, change)
    const { revision } = await replica.status()
    t.ok(revision > before.revision)
    const steps: Step[] = []
    await waitFor(async () => steps.push(...await replica.steps()) > 0, 'the step')
    matches(t, steps, [{ revision, changes: [change] }])
  }
  await replica.call('localDelete', { collection: 'missing', key: 'mode' })
  t.strictSame(await textsOf(replica), { web: { workers: '8' }, empty: {}, new: { 'ü/key': 'null' } })
})

testClients('a local replica keeps its values if the validator rejects a change', async (t, adapter) => {
  const rejection = { code: 'REJECTED', message: /web\/mode is invalid/ }
  await t.rejects(openLocal(t, adapter, { values, rejectText: '"fast"' }), rejection)
  const replica = await openLocal(t, adapter, { values, rejectText: '"bad"' })
  await t.rejects(replica.call('localSet', { collection: 'web', key: 'mode', text: '"bad"' }), rejection)
  t.strictSame(await textsOf(replica), values)
  await replica.call('localSet', { collection: 'web', key: 'workers', text: '8' })
  t.strictSame(await textsOf(replica), { ...values, web: { workers: '8', mode: '"fast"' } }, 'the rejected change is dropped')
  const status = await replica.status()
  matches(t, status, { state: 'current', problem: null })
  t.equal((await replica.call('validated')).at(-1), status.revision)
})

testClients('a local replica reads a file, and keeps the text of numbers', async (t, adapter) => {
  const text = '{\r\n  "id": 12345678901234567890,\r\n  "price" : 1.10,\r\n  "__proto__": "a, \\"}",\r\n' +
    '  "\\u00fc": { "ports": [ 1e3, {} ] }\r\n}\r\n'
  for (const parameters of [
    { file: fileWith(t, `\uFEFF${text}`), collection: 'web' },
    { file: fileWith(t, `{"web": ${text}}`) },
  ]) {
    const { web } = await textsOf(await openLocal(t, adapter, parameters)) as { web: Record<string, string> }
    // A library can keep or remove the white space inside a value.
    web.ü = web.ü!.replaceAll(' ', '')
    t.strictSame(Object.entries(web).sort(), [
      ['__proto__', '"a, \\"}"'], ['id', '12345678901234567890'], ['price', '1.10'], ['ü', '{"ports":[1e3,{}]}'],
    ])
  }
})

testClients('a local replica names a file that it cannot use', async (t, adapter) => {
  const contents = ['', '{"a": 1', '{"a": 1} {}', '[]', 'null', 'a: 1', '{"a": NaN}', Buffer.from('{"a": "\xff"}', 'latin1')]
  for (const parameters of [
    { file: join(tempDir(t), 'missing.json'), collection: 'web' },
    ...contents.map((content) => ({ file: fileWith(t, content), collection: 'web' })),
    // The file has one collection, but the call does not name it.
    { file: fileWith(t, '{"workers": 4}') },
  ]) {
    const { message } = await openLocal(t, adapter, parameters).then(() => ({ message: 'no error' }), (error) => error)
    t.ok(message.includes(parameters.file), message)
  }
})

testWriters('a local replica refuses writes', async (t, adapter) => {
  const replica = await openLocal(t, adapter, { values })
  await t.rejects(replica.call('put', { collection: 'web', key: 'workers', text: '8' }), { message: /local replica/i })
  t.strictSame(await textsOf(replica), values)
})
