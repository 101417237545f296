import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { matches } from '../support/matches.ts'
import { buildNode, keysPath, startNodeWithCollection, TestNode } from '../support/node.ts'
import { sendRaw } from '../support/raw-http.ts'
import { assertAtMost, largestStep, sampleTurns } from '../support/turns.ts'
import { waitFor } from '../support/wait-for.ts'
import { upload } from '../uploads/upload-client.ts'

function list<Item> (length: number, item: (at: number) => Item): Item[] {
  return Array.from({ length }, (_, at) => item(at))
}

const place = { tenant: 'acme', collection: 'settings' }
const rawPut = (key: string, body: string): string => (
  `PUT ${keysPath}/${key} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`)
const lastRequest = 'GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n'

test('rejects a body at the first exceeded limit, without parsing the rest', async (t) => {
  const node = await startNodeWithCollection(t)
  const long = 'ä'.repeat(70_000)
  // Each body ends with a syntax error.
  const cases: Array<[body: string, field: string, reason: RegExp]> = [
    [`{"changes":[${'{},'.repeat(130_000)}`, '/changes', /at most 120000 JSON values.*CHANGEWELL_BATCH_CHANGES_MAX/],
    [`{"changes":[{},{"tags":[${'"a",'.repeat(130_000)}`, '/changes/1/tags', /CHANGEWELL_TAGS_MAX/],
    [`{${list(11_000, (at) => `"${at}":0,`).join('')}`, 'body', /at most 10000 fields/],
    [`{"changes":[{"key":"${long}`, '/changes/0/key', /is too long: .* 131072 bytes/],
    [`{"a/b":[1,"${long}`, '/a~1b/1', /is too long: .* 131072 bytes/],
    [`{"changes":[{"${long}`, '/changes/0', /field name that is too long/],
  ]
  for (const [body, field, reason] of cases) {
    for (const problem of [(await node.post('/changes', body)).body, ...await upload(node.url, [body])]) {
      t.strictSame([problem.status, problem.code, problem.field], [400, 'INVALID_FIELD', field])
      matches(t, problem.reason, reason)
    }
  }
})

test('accepts the requests with the most values and the longest strings', async (t) => {
  const node = await startNodeWithCollection(t, { keyBytesMax: 4096 })
  const changes = list(1000, (at) => ({ type: 'put', ...place, key: `${at}`, message: 'm', data: 1, tags: list(32, () => 'a') }))
  const compare = list(1000, (at) => ({ ...place, key: `${at}`, revision: 0 }))
  t.equal((await node.post('/transactions', { compare, then: changes, else: changes })).body.changes.length, 1000)
  const limits = { keysMax: 1, bytesMax: 1, historyDays: 1, historyChanges: 1, historyBytes: 1 }
  t.equal((await node.put('/cluster/settings', { tenants: list(10_000, (at) => ({ tenant: `t${at}`, ...limits })) })).status, 200)
  t.equal((await node.post('/changes', `{"tenant":"acme","collection":"settings","key":"${'\\u0061'.repeat(4096)}"}`)).status, 201)
})

test('parses a large body in many turns of the event loop', async (t) => {
  const node = await startNodeWithCollection(t)
  // The syntax error at the end prevents a write, which would also take many turns.
  for (const data of [`[${'0,'.repeat(1_000_000)}`, `"${'\\n'.repeat(1_000_000)}`, `{"${'ä'.repeat(1_000_000)}`]) {
    const body = Buffer.from(`{"data":${data}`)
    const { result, samples } = await sampleTurns(() => node.put(`${keysPath}/k`, body))
    t.strictSame([result.body.code, result.body.offset], ['INVALID_JSON', body.length])
    t.ok(samples.length > 30, `${samples.length} turns`)
  }
})

test('keeps the order of pipelined writes and bulk lines around large bodies', async (t) => {
  const node = await startNodeWithCollection(t)
  const large = `[${'0,'.repeat(200_000)}0]`
  const writes = [['a', large], ['b', '1'], ['c', large], ['d', large], ['e', '1']] as const
  const deletion = `DELETE ${keysPath}/d HTTP/1.1\r\nhost: localhost\r\n\r\n`
  const padding = 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(2000)
  await sendRaw(node.url, writes.map(([key, data]) => rawPut(key, `{"data":${data}}`)).join('') + padding + deletion + lastRequest, undefined, 60)
  t.equal((await node.newest(6)).map(({ key }) => key).join(''), 'abcded')
  await upload(node.url, writes.map(([key, data]) => `{"tenant":"acme","collection":"settings","key":"${key}","data":${data}}`))
  t.equal((await node.newest(5)).map(({ key }) => key).join(''), 'abcde')
})

test('answers invalid bulk lines in many turns of the event loop', async (t) => {
  const node = await startNodeWithCollection(t)
  const counter = node.app.metrics.registry.getSingleMetric('changewell_upload_lines_total')!
  const answered = async (): Promise<number> => (await counter.get()).values.reduce((sum, { value }) => sum + value, 0)
  const { result, samples } = await sampleTurns(() => upload(node.url, [...list(20_000, () => 'x'), {}]), answered)
  t.strictSame(result.map(({ code, revision }) => code ?? revision), [...list(20_000, () => 'INVALID_JSON'), 3])
  assertAtMost(t, largestStep(samples), 4000, 'lines in one turn')
})

test('limits the changes and tags that a bulk write applies at once', async (t) => {
  const node = await startNodeWithCollection(t)
  const { database } = node.app
  const send = (lines: object[]) => sampleTurns(() => upload(node.url, lines), () => database.revision)
  const batches = await send(list(20, () => ({ changes: list(1000, () => ({})) })))
  assertAtMost(t, largestStep(batches.samples), 5000, 'changes in one turn')
  const tagged = await send(list(1000, () => ({ tags: list(32, String) })))
  assertAtMost(t, largestStep(tagged.samples), 200, 'changes with 32 tags in one turn')
  t.equal(database.revision, 21_002)
})

test('reads pipelined requests and tiny chunks in many turns of the event loop', async (t) => {
  const app = await buildNode(t)
  let count = 0
  app.addHook('onRequest', ({ raw }, _reply, next) => {
    count++
    // Each chunk has one byte. Node.js 26 passes several chunks in one event.
    if (raw.headers['transfer-encoding'] !== undefined) raw.on('data', (bytes: Buffer) => { count += bytes.length })
    next()
  })
  await app.listen({ host: '127.0.0.1', port: 0 })
  const { url } = new TestNode(app)
  const pipelined = 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(3000)
  const chunked = 'POST /changes HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ntransfer-encoding: chunked\r\n\r\n' +
    `1\r\n{\r\n1\r\n}\r\n${'1\r\n \r\n'.repeat(2997)}0\r\n\r\n`
  for (const requests of [pipelined, chunked]) {
    count = 0
    const send = () => sendRaw(url, requests + lastRequest, undefined, 60)
    const { result, samples } = await sampleTurns(send, () => count)
    t.equal(result?.status, requests === chunked ? 201 : 200)
    t.equal(count, 3001)
    assertAtMost(t, largestStep(samples), 200, 'requests or chunks in one turn')
  }
})

test('stops reading pipelined requests while many responses wait', async (t) => {
  const node = await startNodeWithCollection(t)
  let received = 0
  node.app.server.on('request', () => { received++ })
  const release = stallDisk(t)
  const sent = sendRaw(node.url, list(1000, (at) => rawPut(`${at}`, '{"data":1}')).join('') + lastRequest, undefined, 60)
  await waitFor(() => received > 100, 'the first requests')
  for (let turn = 0; turn < 100; turn++) await nextTurn()
  assertAtMost(t, received, 300, 'open requests')
  release()
  await sent
  const { body } = await node.get('/changes?since=2&limit=1000')
  t.strictSame(body.changes.map(({ key }: { key: string }) => key), list(1000, String))
})

test('searches the newest changes in several turns, and misses none that leave the memory', async (t) => {
  const node = await startNodeWithCollection(t)
  for (let batch = 0; batch < 3; batch++) await node.post('/changes', { changes: list(1000, () => ({ tags: ['a'] })) })
  const { tail } = node.app.feed
  const frame = tail.frame.bind(tail)
  // The first change uses up the slice. The changes leave the memory during the following pause.
  t.capture(tail, 'frame', (revision: number) => {
    if (revision === 1) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      setImmediate(() => tail.restart(tail.lastRevision))
    }
    return frame(revision)
  })
  const { body: first } = await node.get('/changes?tag=a&limit=10000')
  t.equal(first.atEnd, false)
  const otherTags = list(40, (at) => `tag=other${at}`).join('&')
  const { body: second } = await node.get(`/changes?${otherTags}&tag=a&limit=10000&since=${first.lastRevision}`)
  const { body: third } = await node.get(`/changes?tag=a&limit=10000&since=${second.lastRevision}`)
  const changes = [...first.changes, ...second.changes, ...third.changes]
  t.strictSame(changes.map(({ revision }) => revision), list(3000, (at) => at + 3))
  t.ok(second.changes.length > 0 && !second.atEnd, 'all tags together scan at most CHANGEWELL_PAGE_SCAN_MAX rows')
})

test('executes a large write, and publishes it in a later turn', async (t) => {
  const node = await startNodeWithCollection(t)
  const { database } = node.app
  const changes = list(1000, () => ({ tags: list(8, String) }))
  // The usage counters include executed changes that readers do not see yet.
  const { samples } = await sampleTurns(() => node.post('/changes', { changes }), () => database.usage.total().historyChanges - database.revision)
  t.equal(Math.max(...new Set(samples)), 1000)
  t.equal(database.revision, 1002)
})
