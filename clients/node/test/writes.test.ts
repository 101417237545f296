import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { freePort } from '../../../test/support/free-port.ts'
import { matches } from '../../../test/support/matches.ts'
import { startNodeProcess } from '../../../test/support/node-process.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { Client, RawJson } from '../src/index.ts'
import { changeText, putLine } from '../src/writes.ts'

t.test('applies each write once although the node is killed and restarted', async (t) => {
  const environment = { CHANGEWELL_DATA_DIR: tempDir(t), CHANGEWELL_PORT: String(await freePort()) }
  const first = await startNodeProcess(t, environment)
  for (const [path, name] of [['/tenants', 'acme'], ['/tenants/acme/collections', 'settings']]) {
    await fetch(first.url + path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ name }) })
  }
  const client = new Client({ url: first.url, tenant: 'acme' })
  const count = 5000
  const writes = Array.from({ length: count }, (_, place) => client.put('settings', `key-${place % 500}`, place, { timeoutMs: 60_000 }))
  await writes[0]
  await first.kill('SIGKILL')
  await startNodeProcess(t, environment)

  const revisions = (await Promise.all(writes)).map(({ revision }) => revision)
  t.equal(new Set(revisions).size, count, 'each write has its own revision')
  const newest = await client.transaction({ then: [{ data: 'an event' }] })
  t.equal(newest.revision, 2 + count + 1, 'there are no other changes')
})

t.test('divides many concurrent writes between two requests', async (t) => {
  const sizes: number[] = []
  const server = createServer(async (request, response) => {
    const count = (await text(request)).trimEnd().split('\n').length
    sizes.push(count)
    response.end('{"revision":1,"timestamp":"2026-01-01T00:00:00.000Z"}\n'.repeat(count))
  }).listen(0, '127.0.0.1')
  t.teardown(() => { server.close().closeAllConnections() })
  await once(server, 'listening')
  const client = new Client({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tenant: 'acme' })
  for (const length of [10, 100]) await Promise.all(Array.from({ length }, (_, at) => client.put('settings', `key-${at}`, at)))
  t.strictSame(sizes, [10, 50, 50])
})

t.test('rejects writes that the server rejects', async (t) => {
  const { url } = await startNodeWithCollection(t)
  const client = new Client({ url, tenant: 'acme' })
  const { revision } = await client.put('settings', 'rate', new RawJson('{ "exact": 12345678901234567890,\n"rate": 1.0 }'))
  matches(t, await client.get('settings', 'rate'), { revision, text: '{"exact":12345678901234567890,"rate":1.0}' })

  const outcomes = await Promise.allSettled([
    client.put('settings', 'rate', 2, { ifRevision: 0 }),
    client.put('settings', 'other', 3),
    client.put('missing', 'rate', 4),
    client.delete('settings', 'missing'),
    client.transaction({ then: [{ collection: 'settings', data: 5, key: '' }] }),
  ])
  matches(t, outcomes, [
    { reason: { code: 'PRECONDITION_FAILED', status: 412, details: { revision } } },
    { value: { revision: revision + 1 } },
    { reason: { code: 'COLLECTION_NOT_FOUND' } },
    { reason: { code: 'KEY_NOT_FOUND' } },
    { reason: { code: 'INVALID_FIELD' } },
  ])
  t.equal(await client.get('settings', 'missing'), undefined)
  await t.rejects(client.put('settings', 'rate', undefined), TypeError)
  t.throws(() => new RawJson('{'), SyntaxError)
})

t.test('compares revisions and writes in one transaction', async (t) => {
  const node = await startNodeWithCollection(t)
  const client = new Client({ url: node.url, tenant: 'acme' })
  const create = {
    compare: [{ collection: 'settings', key: 'owner', revision: 0 }],
    then: [{ collection: 'settings', key: 'owner', data: 'ann' }],
    else: [{ collection: 'settings', key: 'owner', type: 'delete' as const }],
  }
  matches(t, await client.transaction(create, { idempotencyKey: 'first' }), { succeeded: true, revision: 3 })
  matches(t, await client.transaction(create, { idempotencyKey: 'first' }), { succeeded: true, revision: 3 }, 'the same write')
  matches(t, (await node.get(`${keysPath}/owner`)).body, { data: 'ann' })
  matches(t, await client.transaction(create), { succeeded: false, revision: 4 })
})

t.test('ends with OUTCOME_UNKNOWN or the last error when the time limit ends', async (t) => {
  // Answers like a node that cannot confirm writes.
  const server = createServer((request, response) => {
    request.resume()
    if (request.url === '/changes') return
    const isFull = request.url === '/transactions'
    const problem = isFull
      ? { code: 'DISK_FULL', status: 503, detail: 'The disk is full.' }
      : { code: 'NOT_READY', status: 503, detail: 'Not ready.' }
    response.writeHead(503, { 'content-type': 'application/problem+json' })
      .end(JSON.stringify({ type: `/documentation/errors#${problem.code}`, ...problem }))
  }).listen(0, '127.0.0.1')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  await new Promise((resolve) => { server.once('listening', resolve) })
  const client = new Client({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tenant: 'acme' })
  const options = { timeoutMs: 2000 }
  const outcomes = await Promise.allSettled([
    client.put('settings', 'key', 1, options),
    client.transaction({ then: [{ data: 1 }] }, options),
    client.get('settings', 'key', options),
  ])
  matches(t, outcomes, [
    { reason: { code: 'OUTCOME_UNKNOWN' } }, { reason: { code: 'DISK_FULL' } }, { reason: { code: 'NOT_READY' } },
  ])
})

t.test('escapes names in the same way for a put with and without options', async (t) => {
  for (const key of ['eu/plain-1.0', 'a","type":"delete', 'back\\slash', 'line\n', 'ключ', '\ud800']) {
    const text = changeText({ tenant: key, type: 'put', collection: key, key, idempotencyKey: 'id-1', data: [key] })
    t.equal(putLine(key, key, key, 'id-1', [key]), `${text}\n`)
  }
})

t.test('reports the receipt of a write with an unknown outcome', async (t) => {
  const problem = { type: '/documentation/errors#WRITE_TIMEOUT', code: 'WRITE_TIMEOUT', status: 504, detail: 'Text', receipt: 'r1' }
  let requests = 0
  const server = createServer((_request, response) => {
    if (++requests === 1) response.end(`${JSON.stringify(problem)}\n`)
    else response.writeHead(401).end()
  }).listen(0, '127.0.0.1')
  t.teardown(() => { server.close().closeAllConnections() })
  await once(server, 'listening')
  const client = new Client({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tenant: 'acme' })
  await t.rejects(client.put('settings', 'key', 1), { code: 'OUTCOME_UNKNOWN', details: { receipt: 'r1' } })
})

t.test('does not send a write after it was reported as not applied', async (t) => {
  const node = await startNodeWithCollection(t)
  let connect: (token: string) => void
  const token = new Promise<string>((resolve) => { connect = resolve })
  const client = new Client({ url: node.url, tenant: 'acme', token: () => token })
  const late = client.put('settings', 'key', 'late', { timeoutMs: 1 })
  const next = client.put('settings', 'key', 'next', { ifRevision: 0 })
  await t.rejects(late, { code: 'UNREACHABLE' })
  connect!('secret')
  await t.resolves(next)
})
