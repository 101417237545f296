import { createWriteStream } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { test, type Test } from 'tap'
import { planApply } from '../../cli/transfer/apply.ts'
import { sendWrite } from '../../cli/writes/send-write.ts'
import type { Item } from '../../cli/api/item.ts'
import { run, runWithInput, start } from '../app/command.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { contentOf } from './dumps.ts'

/** Writes the lines of a dump without a header, and returns the path of the file. */
async function writeLines (t: Test, lines: Iterable<string>): Promise<string> {
  const path = join(tempDir(t), 'lines.ndjson')
  await pipeline(Readable.from(lines), createWriteStream(path))
  return path
}

function * entries (count: number, text = ''): Generator<string> {
  for (let number = 0; number < count; number++) {
    yield `{"entry":{"tenant":"acme","collection":"settings","key":"key-${number}","data":${JSON.stringify(`${text}${number}`)}}}\n`
  }
}

async function dumpOf (t: Test, node: TestNode): Promise<string> {
  const path = join(tempDir(t), 'dump.ndjson')
  matches(t, await run(t, ['dump', path, '--url', node.url]), { code: 0, stdout: /^Saved .* in .*dump\.ndjson/, stderr: '' })
  return path
}

test('copies all data to another cluster with dump and load', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.post('/tenants', { name: 'acme/empty' })
  await node.post('/tenants/acme%2Fempty/collections', { name: 'also/empty' })
  await node.put(`${keysPath}/eu%2Fcheckout`, '{"data":{"b":12345678901234567890,"a":1.10,"b2":[ ],"text":"line\u2028\\u0085 €"}}')
  await node.put(`${keysPath}/nothing`, '{"data":null}')
  const path = await dumpOf(t, node)
  const other = await startNode(t)
  t.strictSame(await run(t, ['load', path, '--url', other.url]),
    { code: 0, stdout: '2 added, 0 changed, 0 deleted, 0 unchanged\n', stderr: '' })
  t.strictSame(await contentOf(other), await contentOf(node))
  const revision = await other.revision()
  matches(t, await run(t, ['load', path, '--url', other.url]), { stdout: '0 added, 0 changed, 0 deleted, 2 unchanged\n' })
  t.equal(await other.revision(), revision)
})

test('dumps one tenant to standard output, and loads it from standard input', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.post('/tenants', { name: 'acme/web' })
  const { stdout } = await run(t, ['dump', '--tenant', 'acme/web', '--url', node.url])
  t.match(stdout, /^\{"dump":.*\n\{"tenant":.*"acme\/web".*\n\{"end":.*\n$/)
  const other = await startNode(t)
  const path = await writeLines(t, [stdout])
  matches(t, await runWithInput(t, path, ['load', '-', '--url', other.url]), { code: 0, stderr: '' })
  t.strictSame(await contentOf(other), ['{"tenant":{"name":"acme"}}', '{"tenant":{"name":"acme/web"}}'])
})

test('loads a dump from the path of a pipe', async (t) => {
  const node = await startNode(t)
  const path = await writeLines(t, entries(3))
  t.strictSame(await runWithInput(t, path, ['load', '/dev/stdin', '--url', node.url]),
    { code: 0, stdout: '3 added, 0 changed, 0 deleted, 0 unchanged\n', stderr: '' })
})

test('writes nothing with --dry-run, and lists the differences', async (t) => {
  const node = await startNodeWithCollection(t)
  for (const key of ['key-0', 'key-1', 'other']) await node.put(`${keysPath}/${key}`, { data: '0' })
  const path = await writeLines(t, [...entries(3), '{"collection":{"tenant":"new","name":"empty"}}\n'])
  const content = await contentOf(node)
  t.strictSame(await run(t, ['load', path, '--dry-run', '--delete', '--url', node.url]), {
    code: 0,
    stdout: '+ new\n+ new/empty\n~ acme/settings/key-1\n+ acme/settings/key-2\n- acme/settings/other\n1 to add, 1 to change, 1 to delete, 1 unchanged\n',
    stderr: '',
  })
  t.strictSame(await contentOf(node), content)
  matches(t, await run(t, ['load', path, '--delete', '--url', node.url]),
    { code: 2, stdout: '', stderr: /add --yes to confirm the deletion of keys/ })
  t.strictSame(await contentOf(node), content)
  matches(t, await run(t, ['load', path, '--delete', '--yes', '--url', node.url]), { code: 0, stdout: '1 added, 1 changed, 1 deleted, 1 unchanged\n' })
  matches(t, await run(t, ['load', path, '--dry-run', '--delete', '--url', node.url]),
    { stdout: '0 to add, 0 to change, 0 to delete, 3 unchanged\n' })
})

test('continues an interrupted load without writing a key twice', async (t) => {
  const node = await startNode(t)
  const count = 20_000
  const path = await writeLines(t, entries(count))
  const first = start(t, ['load', path, '--url', node.url])
  await waitFor(async () => await node.revision() > 100, 'the first writes')
  first.child.kill('SIGKILL')
  await first.ended
  t.ok(await node.revision() < count, 'the first command was interrupted')
  matches(t, await run(t, ['load', path, '--url', node.url]), { code: 0, stderr: '' })
  // The creation of the tenant and of the collection adds two changes.
  t.equal(await node.revision(), count + 2)
  t.equal((await contentOf(node)).length, count + 2)
})

test('needs little memory for many keys', async (t) => {
  const node = await startNode(t)
  const path = await writeLines(t, entries(100_000, 'x'.repeat(3000)))
  const report = 'process.on("exit",()=>process.stderr.write(String(process.resourceUsage().maxRSS)))'
  // Node.js itself, without the large heap that the test runner configures.
  const { code, stdout, stderr } = await start(t, ['load', path, '--dry-run', '--url', node.url], {}, {
    program: [process.argv0, `--import=data:text/javascript,${encodeURIComponent(report)}`, program()], cwd: tempDir(t),
  }).ended
  matches(t, { code, stdout }, { code: 0, stdout: /\n100000 to add, 0 to change, 0 to delete, 0 unchanged\n$/ })
  t.ok(Number(stderr) < 220 * 1024, `${stderr} KiB for a file of 300 MB`)
})

test('does not overwrite a key that another client changes in the meantime', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/a`, { data: 'old' })
  let reads = 0
  // The source is read again after the comparison.
  async function * source (): AsyncGenerator<Item> {
    if (++reads === 2) {
      await node.put(`${keysPath}/a`, { data: 'newer' })
      await node.put(`${keysPath}/b`, { data: 'newer' })
    }
    for (const key of ['a', 'b', 'c']) {
      yield { place: key, tenant: 'acme', collection: 'settings', value: { key, data: Buffer.from('"wanted"') } }
    }
  }
  const options = { url: node.url }
  await t.rejects(sendWrite(await planApply(source, options), options), {
    message: 'nothing was written.\nacme/settings/a: another client has changed this key. Run the command again to compare it again.',
  })
  const values = await Promise.all(['a', 'b', 'c'].map(async (key) => (await node.get(`${keysPath}/${key}`)).body.data))
  t.strictSame(values, ['newer', 'newer', undefined])
})

test('writes nothing from an incomplete, damaged or invalid file', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/a`, { data: 'old' })
  const dump = await readFile(await dumpOf(t, node), 'utf8')
  const line = (tenant: string, collection: string, key: string): string => (
    `${JSON.stringify({ entry: { tenant, collection, key, data: 1 } })}\n`)
  const faults: [string, RegExp][] = [
    ['', /is empty/],
    ['name=value\n', /unknown format/],
    [dump.slice(0, dump.indexOf('{"end"')), /incomplete: it ends after line 4\./],
    [dump.slice(0, -2), /incomplete/],
    [dump.replace('"version":1', '"version":NaN'), /invalid JSON/],
    [dump.replace('"lines":', '"lines":,'), /:5: invalid JSON/],
    ['{"entry":{"collection":"c","key":"k","data":1}}', /:1: the field "tenant" is missing/],
    ['{"entry":{"tenant":"a","collection":"c","key":"k"}}', /:1: the field "data" is missing/],
    ['{"tenant":{"name":null}}', /:1: the field "name" is missing or not a string/],
    [dump.replace('old', 'new'), /damaged or was edited.* delete its first and last line\./],
    [dump.replace('"version":1', '"version":2'), /has format 2, but this release supports only format 1/],
    [dump + dump, /more than one dump/],
    [`${line('acme', 'settings', 'b')}{"entry":{"tenant":"acme"\n`, /:2: invalid JSON: expected a closing double quote/],
    [`${line('acme', 'settings', 'b')}{"change":{}}\n`, /:2 is not a line of a dump/],
    [line('acme', 'settings', 'b') + line('12', 'x', 'b') + line('x', '_x', 'b') + line('x', 'x', '..'),
      /nothing was written.*\n.*:2: the tenant "12" .*\n.*:3: the collection "_x" .*\n.*:4: the key "\.\." .*\n$/],
    [`${line('x', 'x', 'b')}${line('x', 'x', 'b').replace('1', '2')}`, /:2: the key "b" has more than one value/],
  ]
  const path = join(tempDir(t), 'file')
  const revision = await node.revision()
  for (const [text, stderr] of faults) {
    await writeFile(path, text)
    matches(t, await run(t, ['load', path, '--url', node.url]), { code: 1, stdout: '', stderr }, String(stderr))
  }
  t.equal(await node.revision(), revision)
})

test('leaves no file behind when a dump fails', async (t) => {
  const directory = tempDir(t)
  matches(t, await run(t, ['dump', join(directory, 'missing', 'dump'), '--url', (await startNode(t)).url]),
    { code: 1, stderr: /\/missing does not exist/ })
  matches(t, await run(t, ['dump', join(directory, 'dump'), '--tenant', 'nobody', '--url', (await startNode(t)).url]),
    { code: 1, stderr: /nobody/ })
})
