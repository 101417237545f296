import { test } from 'tap'
import { toItems } from '../../cli/transfer/other-systems/pairs.ts'
import { matches } from '../support/matches.ts'
import { Kv, ownPath, parentPath, share, startConsulNode, trimHistory } from './kv.ts'

test('the keys of the Consul API', async (t) => {
  const limits = { bodyBytesMax: 300_000, pageBytesMax: 500_000, pageScanMax: 50, batchChangesMax: 5 }
  const node = await startConsulNode(t, limits)
  const kv = new Kv(node.url)
  const stored = async (collection: string, key: string): Promise<string | undefined> => (
    /"data":(.*)\}$/s.exec((await node.get(`${ownPath}/${collection}/keys/${encodeURIComponent(key)}`)).text)?.[1])

  await t.test('names a data center', async (t) => {
    t.equal((await node.get('/v1/agent/self')).body.Config.Datacenter, 'dc1')
  })

  await t.test('stores paths and values as changewell load does', async (t) => {
    const pairs = Object.entries({
      port: '250',
      'web/eu/price': '1.10',
      'web/big': '12345678901234567890123',
      'web/object': '{"a":[true,null]}',
      'web/text': 'grüß\n"x"',
      'web/empty': '',
      'default/a/b': 'null',
      'web/binary': Buffer.from([0, 0xff, 1]),
    }).map(([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value), isTemporary: false }))
    for (const { key, value } of pairs) await kv.put(String(key), value)
    for await (const { collection, value } of toItems((async function * () { yield * pairs })(), 'acme')) {
      t.equal(await stored(collection!, value!.key), String(value!.data), value!.key)
    }
    t.equal(await stored('default', 'port'), '250')
  })

  await t.test('returns each value byte for byte', async (t) => {
    const values = [
      '', ' ', '250\n', '{ "a": 1 }', '{\n  "a": 1\n}\n', '"quoted"', '""', '{"base64":"AP8B"}', '{"base64":"YQ=="}', '{"base64":"AP8"}',
      '\ufeff1', '\ufeffa', '\u2028', '["\u2028"]', '["\\ud800"]', '\0', '1,"x":2', '{"a":1,"a":2}', '01', '-0', '1E400', '{"__proto__":1}',
      `${'['.repeat(200)}${']'.repeat(200)}`, `[${'1,'.repeat(100_000)}1]`, `${'€'.repeat(50_000)}`,
      Buffer.from([0xc3]), Buffer.from([0x22, 0xed, 0xa0, 0x80, 0x22]), Buffer.from('fffe3100', 'hex'),
    ].map((value) => Buffer.from(value))
    for (const value of values) {
      await kv.put('bytes/value', value)
      const name = JSON.stringify(value.toString('latin1', 0, 30))
      t.ok((await kv.get('bytes/value?raw')).bytes.equals(value), `raw ${name}`)
      t.equal((await kv.get('bytes/value')).body[0].Value, value.toString('base64') || null, name)
      t.equal((await node.get(`${ownPath}/bytes/keys/value`)).status, 200)
    }
  })

  await t.test('accepts every media type', async (t) => {
    for (const type of ['application/json', 'application/x-www-form-urlencoded', 'text/plain; charset=latin1', 'none', '']) {
      await new Kv(node.url, { 'content-type': type }).put('bytes/typed', `a=%41 ${type}`)
      t.equal((await kv.get('bytes/typed?raw')).body, `a=%41 ${type}`)
    }
  })

  await t.test('rejects a value whose stored form is too large', async (t) => {
    for (const byte of [0, 0xff]) matches(t, await kv.send('PUT', 'bytes/large', Buffer.alloc(250_000, byte)), { status: 422, body: { code: 'VALUE_TOO_LARGE' } })
    t.equal((await kv.send('PUT', 'bytes/large', 'x'.repeat(300_001))).status, 413)
  })

  await t.test('keeps flags, also after the history is trimmed', async (t) => {
    await kv.put('flags/a?flags=18446744073709551615', 'x')
    await trimHistory(node)
    t.match(String((await kv.get('flags/?recurse')).bytes), /"Flags":18446744073709551615,/)
    await kv.put('flags/a', 'x')
    t.equal((await kv.get('flags/a')).body[0].Flags, 0)
  })

  await t.test('decodes the path once, and ignores slashes at its start', async (t) => {
    await kv.put('names/a%20b%2541%3F%E2%82%AC', '1')
    t.strictSame(await kv.values('/names%2F'), { 'names/a b%41?€': '1' })
  })

  await t.test('omits collections with a slash in their name', async (t) => {
    await node.post(ownPath, { name: 'non-free/libs' })
    await node.put(`${ownPath}/non-free%2Flibs/keys/k`, { data: 1 })
    t.strictSame(await kv.values('non'), {})
  })

  await t.test('rejects invalid requests, and writes nothing', async (t) => {
    const before = await node.revision()
    const cases: Array<[method: string, path: string, detail: RegExp]> = [
      ['PUT', '', /has no key/],
      ['PUT', 'default/port', /same key as "port"/],
      ['GET', 'default/port', /same key as "port"/],
      ['PUT', 'web//', /same key as "web\/"/],
      ['PUT', '_hidden/k', /path must not start with '_'/],
      ['PUT', 'web/a%0Ab', /control characters/],
      ['GET', `web/${'k'.repeat(2000)}`, /CHANGEWELL_KEY_BYTES_MAX/],
      ['PUT', 'web/k?flags=18446744073709551616', /flags must be an integer/],
      ['PUT', 'web/k?cas=', /cas must be an integer/],
      ['DELETE', 'web/?recurse&cas=1', /cannot be combined/],
      ['DELETE', '/?recurse', /only slashes/],
      ['GET', 'web/k?stale&consistent', /cannot be combined/],
      ['GET', 'web/k?index=x', /index must be an integer/],
      ['GET', 'web/k?index=1&wait=5', /wait must be a duration/],
    ]
    for (const [method, path, detail] of cases) matches(t, await kv.send(method, path), { status: 400, body: { detail } }, `${method} ${path.slice(0, 50)}`)
    t.equal(await node.revision(), before)
  })

  await t.test('serves a client whose address ends with a slash', async (t) => {
    const slashed = new Kv(`${node.url}/`)
    await slashed.put('slash/a//b', 'one')
    t.strictSame(await slashed.values('slash/'), { 'slash/a//b': 'one' })
    await slashed.delete('slash/?recurse')
    t.strictSame(await kv.values('slash/'), {})
  })

  await t.test('never returns 404 to a client with a wrong address', async (t) => {
    const health = await node.app.listeners.openHealth('127.0.0.1', 0)
    const peerAddress = await node.app.raft.listen('127.0.0.1', 0)
    const starts = ['/consul/v1/kv', '/consulv1/kv', '/v1/v1/kv', '/kv', '/V1/KV', '/%2Fv1/kv', '/v1%2Fkv', '/tenants/acme/v1/kv']
    const urls = [...starts.map((start) => node.url + start), `${health}/v1/kv`, `${health}//v1/kv`, `http://${peerAddress}/v1/kv`]
    for (const url of urls) {
      for (const method of ['GET', 'PUT', 'DELETE']) {
        const response = await fetch(`${url}/web/port?token=secret`, { method })
        matches(t, await response.json(), { status: 400, detail: /^[^?]* is at \/v1\/kv\/ on the client port/ }, `${method} ${url}`)
      }
    }
    matches(t, await node.get('/docs/v1/kv/port?token=secret'), { status: 400, body: { detail: /^[^?]* client port/ } })
    matches(t, await node.get('/tenants/acme/kv/port'), { status: 404, body: { code: 'ROUTE_NOT_FOUND' } })
  })

  await t.test('rejects sessions, transactions and service discovery with 501', async (t) => {
    const requests = [
      'PUT /v1/session/create', 'PUT /v1/txn', 'GET /v1/catalog/services', 'GET /v1/health/service/web', 'PUT /v1/agent/service/register',
      'PUT /v1/kv/lock?acquire=1', 'PUT /v1/kv/lock?release=1', 'GET /v1/kv/port?ns=team', 'POST /v1/kv/port',
    ]
    for (const [method, url] of requests.map((request) => request.split(' ') as ['PUT', string])) {
      matches(t, await node.request(method, url, method === 'PUT' ? '{' : undefined), { status: 501, body: { code: 'CONSUL_UNSUPPORTED' } }, url)
    }
  })

  await t.test('never returns or deletes a part of a prefix', async (t) => {
    await Promise.all(Array.from({ length: 51 }, (_, at) => kv.put(`many/${at}`, '1')))
    matches(t, await kv.get('many/?recurse'), { status: 400, body: { detail: /CHANGEWELL_PAGE_SCAN_MAX/ } })
    matches(t, await kv.send('DELETE', 'many/1?recurse'), { status: 400, body: { detail: /CHANGEWELL_BATCH_CHANGES_MAX/ } })
    t.equal((await kv.get('many/1?keys')).body.length, 11)
    for (const key of ['a', 'b']) await kv.put(`large/${key}`, 'x'.repeat(260_000))
    matches(t, await kv.get('large/?recurse'), { status: 400, body: { detail: /CHANGEWELL_PAGE_BYTES_MAX/ } })
  })

  await t.test('applies the limits to the response, not to deleted keys or unread values', async (t) => {
    for (let at = 0; at < 51; at++) {
      await kv.put(`jobs/done/${at}`, '1')
      await kv.delete(`jobs/done/${at}`)
    }
    await kv.put('jobs/limit', '5')
    t.strictSame(await kv.values('jobs/'), { 'jobs/limit': '5' })
    t.equal(await kv.delete('jobs/done/?recurse'), true)
    t.strictSame((await kv.get('large/?keys')).body, ['large/a', 'large/b'])
    await kv.put('many/9', '2')
    matches(t, await kv.get('man?keys&separator=/'), { body: ['many/'], index: await node.revision() })
    await kv.delete('large/?recurse')
    t.strictSame(await kv.values('large/'), {})
  })

  await t.test('does not count overridden values for the limits', async (t) => {
    await share(node, 'layers', { a: 'x'.repeat(260_000), b: 'x'.repeat(260_000) })
    for (const key of ['a', 'b']) await kv.put(`layers/${key}`, '1')
    t.strictSame(await kv.values('layers/'), { 'layers/a': '1', 'layers/b': '1' })
  })

  await t.test('skips a write only if it changes nothing', async (t) => {
    const writes = async (path: string): Promise<boolean> => {
      const before = await node.revision()
      t.equal(await kv.put(path, '1'), true)
      return await node.revision() > before
    }
    await share(node, 'same', { inherited: 1 })
    t.equal(await writes('same/inherited'), true, 'an override')
    t.equal(await writes('same/inherited'), false)
    t.equal(await writes('same/inherited?flags=1'), true, 'other flags')
    t.equal(await writes(`same/inherited?flags=1&cas=${await node.revision()}`), true, 'cas')
    matches(t, await node.put(`${ownPath}/same/keys/expiring`, { data: 1, ttlSeconds: 600 }), { status: 201 })
    t.equal(await writes('same/expiring'), true, 'the end of an expiry')
  })

  await t.test('reads a key with repeated slashes if it exists', async (t) => {
    await kv.put('urls/http:/a', 'clean')
    t.equal((await kv.get('urls/http://a?raw')).body, 'clean')
    await kv.put('urls/http://a', 'as written')
    t.strictSame(await kv.values('urls/http://'), { 'urls/http://a': 'as written' })
    await kv.delete('urls//?recurse')
    t.equal((await kv.get('urls/?keys')).body.length, 2)
  })

  await t.test('lets one of several concurrent writes with the same cas succeed', async (t) => {
    const winners = async (cas: number): Promise<number> => (
      (await Promise.all(Array.from({ length: 8 }, (_, at) => kv.put(`race/k?cas=${cas}`, String(at))))).filter(Boolean).length)
    t.equal(await winners(0), 1)
    t.equal(await winners((await kv.get('race/k')).body[0].ModifyIndex), 1)
    t.strictSame(await Promise.all([kv.delete('race/k'), kv.delete('race/k'), kv.delete('race/?recurse')]), [true, true, true])
  })

  await t.test('serves, overrides and protects inherited keys', async (t) => {
    await share(node, 'config', { a: 'parent', b: 2 })
    await node.post(parentPath, { name: 'config-private' })
    await node.put(`${parentPath}/config-private/keys/a`, { data: 1 })
    t.strictSame(await kv.values('config'), { 'config/a': 'parent', 'config/b': '2' })
    t.equal(await kv.put('config/a?cas=0', 'own'), false, 'an inherited key exists')
    const { ModifyIndex: cas } = (await kv.get('config/a')).body[0]
    t.equal(await kv.put(`config/a?cas=${cas + 1}`, 'own'), false)
    t.equal(await kv.put(`config/a?cas=${cas}`, 'own'), true)
    t.strictSame(await kv.values('config/'), { 'config/a': 'own', 'config/b': '2' })
    matches(t, await kv.send('DELETE', 'config/b'), { status: 409, body: { code: 'CONSUL_KEY_INHERITED', from: 'acme' } })
    await kv.delete('config/?recurse')
    t.strictSame(await kv.values('config/'), { 'config/a': 'parent', 'config/b': '2' })
  })

  await t.test('checks values against schemas', async (t) => {
    await node.post(ownPath, { name: 'typed' })
    const schemas = { timeout: { type: 'integer', minimum: 1 }, version: { type: 'string' }, untyped: { minimum: 1 } }
    for (const [key, schema] of Object.entries(schemas)) t.equal((await node.put(`${ownPath}/typed/schemas/${key}`, { schema })).status, 200)
    await kv.put('typed/timeout', '250')
    await kv.put('typed/version', '1.0')
    for (const [key, value] of [['timeout', '25O'], ['timeout', '0'], ['untyped', '0']]) {
      matches(t, await kv.send('PUT', `typed/${key}`, value), { status: 422, body: { code: 'SCHEMA_VIOLATED' } }, `${key}=${value}`)
    }
    t.strictSame([await stored('typed', 'timeout'), await stored('typed', 'version')], ['250', '"1.0"'])
    t.strictSame(await kv.values('typed/'), { 'typed/timeout': '250', 'typed/version': '1.0' })
  })
})
