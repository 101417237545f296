import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { test, type Test } from 'tap'
import { useFileSource } from '../../cli/transfer/file-source.ts'
import { commandsOf } from '../app/command.ts'
import { startEtcd } from '../support/etcd.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

const sample = (name: string): Buffer => readFileSync(new URL(`samples/${name}`, import.meta.url))

function fileOf (t: Test, content: string | Buffer): string {
  const path = join(tempDir(t), 'source')
  writeFileSync(path, content)
  return path
}

/** Returns the keys and values that `changewell load` finds in a file. */
async function read (t: Test, content: string | Buffer, into: { into?: string } = { into: 'acme' }): Promise<string[]> {
  const file = await open(fileOf(t, content))
  const found: string[] = []
  await useFileSource(file, 'source', into, async (source) => {
    for await (const { collection, value } of source()) if (value) found.push(`${collection}/${value.key}=${value.data}`)
  }).finally(() => file.close())
  return found
}

test('refuses or reports the partial outputs of a real etcdctl', { skip: without('etcd', 'etcdctl') }, async (t) => {
  const { url, child } = await startEtcd(tempDir(t))
  t.teardown(() => child.kill('SIGKILL'))
  const etcdctl = (...args: string[]): string => execFileSync('etcdctl', ['--endpoints', url, ...args], { encoding: 'utf8', stdio: 'pipe' })
  const get = (...args: string[]): string => fileOf(t, etcdctl('get', '--prefix', '/', '-w', 'json', ...args))
  for (const key of ['a', 'b']) etcdctl('put', `/web/${key}`, key)
  etcdctl('put', '/web/leader', 'x', '--lease', etcdctl('lease', 'grant', '900').split(' ')[1]!)
  const snapshot = join(tempDir(t), 'snapshot.db')
  etcdctl('snapshot', 'save', snapshot)
  const node = await startNode(t)
  const load = (...args: string[]) => commandsOf(t, node)('load', '--into', 'acme', ...args)

  for (const file of [get(), snapshot]) {
    matches(t, await load(file, '--dry-run'), {
      code: 0,
      stdout: /^3 to add/m,
      stderr: 'changewell: keys with a lease or a session become permanent (1, such as "/web/leader"). To leave them out, add --skip-leased.\n',
    })
    matches(t, await load(file, '--dry-run', '--skip-leased'), { code: 0, stdout: /web\/b\n2 to add/, stderr: '' })
  }
  matches(t, await load(get()), { code: 0, stdout: /^3 added/, stderr: /^[^\n]*permanent[^\n]*\n$/ })
  const revision = await node.revision()
  matches(t, await load(get('--limit', '1'), '--delete', '--yes'), { code: 1, stderr: /only the first keys.* without --limit/ })
  matches(t, await load(get('--limit', '1')), { code: 0, stdout: /1 unchanged/, stderr: /only the first keys/ })
  matches(t, await load(get('--keys-only')), { code: 1, stderr: /no values\. Run etcdctl without --keys-only/ })
  t.equal(await node.revision(), revision)
})

test('refuses an etcd snapshot that was cut at any place', async (t) => {
  const snapshot = gunzipSync(sample('etcd-snapshot.db.gz'))
  const whole = await read(t, snapshot)
  t.equal(whole.length, 306)
  let refused = 0
  const lengths = Array.from({ length: snapshot.length / 4096 },
    (_, page) => [0, 32, 2000].map((bytes) => page * 4096 + bytes))
  for (const length of [...lengths.flat().slice(1), snapshot.length - 1]) {
    await read(t, snapshot.subarray(0, length)).then(
      (found) => t.strictSame(found, whole, `only unused pages are missing after ${length} bytes`),
      ({ message }) => { refused += Number(t.match(message, /is damaged/)) })
  }
  t.ok(refused > lengths.length * 2, `${refused} files were refused`)
})

test('reads the responses of the HTTP API of Consul', async (t) => {
  const response = '[{"LockIndex":0,"Key":"web/host","Flags":0,"Value":"ZGI="},{"Key":"web/none","Value":null},{"Key":"web/","Value":null}]'
  t.strictSame(await read(t, response), ['web/host="db"', 'web/none=""'])
  t.strictSame(await read(t, '[]\n'), [])
})

test('refuses JSON that is not a complete export', async (t) => {
  for (const [text, message] of [
    ['[{"key":"web/host","value":"db.example.com"}]', /the value of "web\/host" is not valid base64/],
    ['[{"key":"web/host","value":5}]', /not valid base64/],
    ['{"kvs":[{"key":"/web/host","value":"ZGI="}]}', /key 1 is not valid base64/],
    ['["web/host","web/port"]', /is a list, but not of keys with values/],
    ['[{"name":"web/host","value":"ZGI="}]', /is a list, but not of keys with values/],
    ['[{"key":"web/host"}]', /is a list, but not of keys with values/],
    ['[{"key":"a","value":""} {"key":"b","value":""}]', /invalid JSON/],
    ['[{"key":"a","value":""}]\nError: connection refused\n', /other text after its JSON: "Error: connection refused"/],
    ['{"header":{},"count":7}', /without --count-only/],
    ['{"header":{},"members":[{"key":"YQ==","value":"YQ=="}]}', /not an output of etcdctl get/],
    ['[{"key":"gr\xfcn","value":""}]', /not UTF-8/],
  ] as const) await t.rejects(read(t, Buffer.from(text, 'latin1')), { message }, text)
})

test('reads exports and dumps with other encodings and line ends', async (t) => {
  const node = await startNode(t)
  await commandsOf(t, node)('load', fileOf(t, '[{"key":"web/größe","value":"4oKs"}]'), '--into', 'acme')
  const dump = (await node.get('/snapshot')).text
  for (const [text, into] of [[dump, {}], [sample('consul-kv.json').toString(), undefined], [sample('etcd-get.json').toString(), undefined]] as const) {
    const clean = await read(t, text, into)
    t.not(clean.length, 0)
    const saved = `\ufeff${text.replaceAll('\n', '\r\n')}`
    for (const content of [saved, text.replace('\n', '\n \t\n'), text.replaceAll('\n', '\r'), text.trimEnd(), Buffer.from(saved, 'utf16le'), Buffer.from(saved, 'utf16le').swap16()]) {
      t.strictSame(await read(t, content, into), clean)
    }
  }
})
