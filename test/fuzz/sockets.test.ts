import assert from 'node:assert/strict'
import { test, type Test } from 'tap'
import fc from '../support/fast-check.ts'
import { startNode, TestNode } from '../support/node.ts'
import { checkStandardHeaders } from '../support/responses.ts'
import { tempDir } from '../support/temp-dir.ts'
import { Schemas } from '../support/openapi.ts'
import { isWhole, sendRaw, type RawResponse } from '../support/raw-http.ts'
import { verifyDataDir } from '../support/database/verify.ts'
import { checkAnswer } from './check.ts'
import { requestsOf, type FuzzedRequest } from './requests.ts'
import { limits, stock } from './stock.ts'

/** FUZZ_RUNS sets the number of requests. */
const numRuns = Number(process.env.FUZZ_RUNS ?? 40)
const punctuation = ['\r\n', '\r\n\r\n', ' ', ':', '%', '/', '?', '"', '{', '[', '\\', '\u0000', 'HTTP/1.1']

async function start (t: Test): Promise<{ client: TestNode, url: string, finish: () => Promise<void> }> {
  const dataDir = tempDir(t)
  const client = await startNode(t, { ...limits, dataDir })
  const { app, url } = client
  await stock(client)
  const finish = async () => {
    t.equal((await fetch(`${url}/livez`)).status, 200, 'the node still serves requests')
    const { revision } = (await client.post('/changes', { data: 'still here' })).body
    await app.close()
    t.equal((await verifyDataDir(dataDir)).revision, revision, 'the database is intact')
  }
  return { client, url, finish }
}

function bodyOf ({ headers, text }: RawResponse): any {
  return /[/+]json(;|$)/.test(headers['content-type'] ?? '') && text !== '' ? JSON.parse(text) : text
}

/** Checks that the response is valid HTTP and not an internal error. There may be no response. */
function checkRaw (answer: RawResponse | null): void {
  if (answer === null) return
  // An earlier request may have drained the node, which /readyz reports.
  const isDrained = answer.status === 503 && answer.text.includes('"DRAINING"')
  assert.ok(answer.status >= 100 && (answer.status < 500 || isDrained), `unexpected status ${answer.status}: ${answer.text}`)
  // A modified request can have any method. A response without a body is therefore checked like a response to HEAD.
  checkStandardHeaders({ ...answer, body: bodyOf(answer) }, answer.text === '' ? 'HEAD' : 'GET')
}

const json = 'content-type: application/json\r\n'
const post = 'POST /changes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n'

/** Requests with the expected status, or null if the node closes the connection without a response. */
const malformed: Array<[string, number | null]> = [
  ['\r\n\r\n', 408],
  ['nonsense\r\n\r\n', 400],
  ['GET\r\n\r\n', 400],
  ['GET /changes\r\n\r\n', 200],
  ['GET /changes HTTP/9.9\r\nhost: localhost\r\n\r\n', 400],
  ['GET /changes HTTP/1.1\r\n\r\n', 400],
  ['GET /changes HTTP/1.1\nhost: a\n\n', 400],
  ['GET /a b HTTP/1.1\r\nhost: localhost\r\n\r\n', 400],
  ['GET /\u0000 HTTP/1.1\r\nhost: localhost\r\n\r\n', 400],
  ['GET /changes HTTP/1.1\r\nhost: localhost\r\nbad header: 1\r\n\r\n', 400],
  ['GET /changes HTTP/1.1\r\nhost: localhost\r\nx: a\u0000b\r\n\r\n', 400],
  ['GET /changes HTTP/1.1\r\nhost: localhost\r\n: empty\r\n\r\n', 400],
  ['FETCH /changes HTTP/1.1\r\nhost: localhost\r\n\r\n', 400],
  ['GET changes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 400],
  ['GET * HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['OPTIONS * HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['GET /../changes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['GET /tenants/../changes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['GET /tenants/%2e%2e HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['GET /tenants/%00 HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 404],
  ['GET /changes#since=1 HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 200],
  ['GET http://elsewhere/livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n', 200],
  ['CONNECT a:1 HTTP/1.1\r\nhost: localhost\r\n\r\n', 400],
  ['GET /livez HTTP/1.1\r\nhost: localhost\r\nHost: a\r\nconnection: close\r\n\r\n', 400],
  ['GET /livez HTTP/1.1\r\nhost: localhost\r\nupgrade: websocket\r\nconnection: upgrade, close\r\n\r\n', 200],
  ['GET /livez HTTP/1.1\r\nhost: localhost\r\nexpect: miracles\r\nconnection: close\r\n\r\n', 200],
  ['GET /livez HTTP/1.0\r\n\r\n', 200],
  [`${post}${json}content-length: 2\r\n\r\n{}`, 201],
  [`${post}${json}transfer-encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n`, 201],
  [`${post}${json}transfer-encoding: chunked\r\n\r\nzz\r\n{}\r\n0\r\n\r\n`, 400],
  [`${post}${json}transfer-encoding: chunked\r\n\r\n-2\r\n{}`, 400],
  [`${post}${json}transfer-encoding: chunked\r\ncontent-length: 2\r\n\r\n2\r\n{}\r\n0\r\n\r\n`, 400],
  [`${post}${json}transfer-encoding: gzip\r\n\r\n{}`, 400],
  [`${post}${json}transfer-encoding: gzip, chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n`, 400],
  [`${post}${json}transfer-encoding: Chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n`, 201],
  [`${post}${json}content-encoding: Identity\r\ncontent-length: 2\r\n\r\n{}`, 201],
  [`${post}${json}content-length: 2\r\ncontent-length: 3\r\n\r\n{}`, 400],
  [`${post}${json}content-length: -2\r\n\r\n{}`, 400],
  [`${post}${json}content-length: 2e0\r\n\r\n{}`, 400],
  [`${post}${json}content-length: 99999999999999999999999\r\n\r\n{}`, 400],
  [`${post}${json}content-length: 140000\r\n\r\n{}`, 413],
  [`${post}${json}transfer-encoding: chunked\r\n\r\n22222\r\n${'x'.repeat(0x22222)}\r\n0\r\n\r\n`, 413],
  [`${post}${json}content-length: 20\r\n\r\n{}`, 408],
  [`${post}content-length: 2\r\n\r\n{}`, 415],
  [`${post}${json}content-encoding: gzip\r\ncontent-length: 2\r\n\r\n{}`, 415],
  [`GET /livez HTTP/1.1\r\nhost: localhost\r\nx: ${'x'.repeat(17_000)}\r\n\r\n`, 431],
  [`GET /${'x'.repeat(17_000)} HTTP/1.1\r\nhost: localhost\r\n\r\n`, 431],
]

test('rejects malformed HTTP with a problem document or by closing the connection', async (t) => {
  const { url, finish } = await start(t)
  await Promise.all(malformed.map(async ([bytes, status]) => {
    const answer = await sendRaw(url, Buffer.from(bytes, 'latin1'), isWhole)
    t.equal(answer?.status ?? null, status, JSON.stringify(bytes.slice(0, 100)))
    t.doesNotThrow(() => checkRaw(answer))
  }))
  await finish()
})

/** Returns the bytes of the request, without characters that would end its headers early. */
function bytesOf ({ method, url, headers, body }: FuzzedRequest): Buffer {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  const length = body === null ? '' : `content-length: ${body.length}\r\n`
  const head = `${method} ${url} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n${lines.join('')}${length}\r\n`
  return Buffer.concat([Buffer.from(head, 'latin1'), body ?? Buffer.alloc(0)])
}

test('handles raw requests over a socket without internal errors', async (t) => {
  const { client, url, finish } = await start(t)
  const { body: document } = await client.get('/openapi.json')
  const schemas = new Schemas(document)
  const many = fc.array(requestsOf(document), { minLength: 20, maxLength: 30 })
  await fc.assert(fc.asyncProperty(many, async (requests) => {
    await stock(client)
    await Promise.all(requests.map(async (request) => {
      const answer = await sendRaw(url, bytesOf(request), isWhole)
      checkRaw(answer)
      if (answer === null) return
      const { route, method } = request
      const path = request.url.split(/[?#]/, 1)[0]!
      checkAnswer(schemas, route, { method, path }, { ...answer, body: bodyOf(answer) })
    }))
  }), { numRuns })
  await finish()
})

/** A relative position in the request, and the change of the bytes at this position. */
const mutation = fc.record({
  place: fc.double({ min: 0, max: 1, noNaN: true, maxExcluded: true }),
  removed: fc.nat({ max: 4 }),
  inserted: fc.oneof(fc.uint8Array({ maxLength: 4 }), fc.constantFrom(...punctuation).map((text) => Buffer.from(text))),
})

test('handles requests with changed, missing and additional bytes', async (t) => {
  const { client, url, finish } = await start(t)
  const { body: document } = await client.get('/openapi.json')
  const mutations = fc.array(mutation, { minLength: 1, maxLength: 3 })
  const mutated = fc.tuple(requestsOf(document), mutations).map(([request, made]) => (
    made.reduce((bytes, { place, removed, inserted }) => {
      const at = Math.floor(place * bytes.length)
      return Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + removed)])
    }, bytesOf(request))))
  await fc.assert(fc.asyncProperty(fc.array(mutated, { minLength: 30, maxLength: 60 }), async (requests) => {
    await stock(client)
    for (const answer of await Promise.all(requests.map((bytes) => sendRaw(url, bytes, isWhole)))) checkRaw(answer)
  }), { numRuns })
  await finish()
})
