import { inspect } from 'node:util'
import t from 'tap'
import { freePort } from '../../../test/support/free-port.ts'
import { matches } from '../../../test/support/matches.ts'
import { startNodeWithCollection } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { Client, openReplica, RawJson, type WriteOptions } from '../src/index.ts'

t.test('rejects options that cannot work', async (t) => {
  const options = { url: 'http://127.0.0.1:1', tenant: 'acme' }
  const missing = undefined as unknown as string
  for (const url of ['localhost:9000', 'cw-1', 'ftp://cw-1', missing]) {
    t.throws(() => new Client({ ...options, url }), { name: 'TypeError', message: /Invalid URL: .*Example: https:/ }, String(url))
  }
  t.throws(() => new Client({ ...options, url: 'user:secret@cw-1' }), { message: /^Invalid URL: cw-1\./ })
  t.throws(() => new Client({ ...options, tenant: missing }), { name: 'TypeError', message: /tenant.*undefined/ })
  await t.rejects(openReplica({ ...options, tenant: missing }), { name: 'TypeError', message: /tenant.*undefined/ })
  await t.rejects(openReplica({ ...options, waitForCurrentMs: Infinity }), { name: 'RangeError', message: /waitForCurrentMs/ })
  t.throws(() => new Client({ ...options, token: 'a', tokenFile: 'b' }), { name: 'TypeError', message: /only one/ })
  t.throws(() => new Client({ ...options, cert: () => '' }), { name: 'TypeError', message: /"cert" and "key"/ })
  t.throws(() => new Client({ ...options, ca: 'certs/ca.pem' }), { name: 'TypeError', message: /PEM.*readFile/ })
})

t.test('rejects a write that would lose its key, its condition or a part of its value', async (t) => {
  const node = await startNodeWithCollection(t)
  const client = new Client({ url: node.url, tenant: 'acme' })
  const missing = undefined as unknown as string
  const before = await node.revision()
  const put = (value: unknown, options?: WriteOptions) => client.put('settings', 'key', value, options)
  for (const name of ['ifRevision', 'idempotencyKey']) {
    await t.rejects(put(1, { [name]: missing }), { name: 'TypeError', message: new RegExp(name) })
  }
  await t.rejects(client.put('settings', missing, 1), { name: 'TypeError', message: /key/ })
  await t.rejects(client.get('settings', missing), { name: 'TypeError', message: /key/ })
  await t.rejects(client.transaction({ then: [{ collection: 'settings', key: missing, data: 1 }] }), TypeError)
  await t.rejects(put(1, { timeoutMs: Infinity }), RangeError)
  const lost = [
    NaN, { rate: Infinity }, [undefined], new Date(NaN), new Map([['key', 1]]), { tags: new Set(['new']) }, Promise.resolve(1),
  ]
  for (const value of lost) {
    await t.rejects(put(value), { name: 'TypeError', message: /cannot be converted to JSON/ }, inspect(value))
  }
  t.equal(await node.revision(), before)
  for (const value of [null, {}, { text: 'null', empty: {}, none: undefined }, new RawJson('null')]) await put(value)
})

t.test('prints the reason if the first copy does not arrive', async (t) => {
  const warnings: Error[] = []
  const onWarning = (warning: Error): void => { warnings.push(warning) }
  process.on('warning', onWarning)
  t.teardown(() => process.off('warning', onWarning))
  const closing = new AbortController()
  const opening = openReplica({ url: `http://127.0.0.1:${await freePort()}`, tenant: 'acme', signal: closing.signal })
  await waitFor(() => warnings.length > 0, 'a warning')
  matches(t, warnings, [{ name: 'ChangewellWarning', message: /tenant "acme" is waiting for its first copy.*ECONNREFUSED/ }])
  closing.abort()
  await t.rejects(opening, { code: 'UNREACHABLE' })
})
