import { test } from 'tap'
import { secure } from '../auth/secured.ts'
import { SocketReader } from '../feeds/socket-reader.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { assertAtMost, largestStep, sampleTurns } from '../support/turns.ts'
import { waitFor } from '../support/wait-for.ts'

const report = { name: 'checkout', instance: 'web-1', revision: 2 }
const headers = { 'changewell-consumer': 'a'.repeat(16) }

test('records reports, and answers only with news', async (t) => {
  const node = await startNodeWithCollection(t)
  const listed = async () => (await node.get('/tenants/acme/consumers')).body.consumers
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=1&since=2`, { headers })
  t.strictSame(await reader.report(report), { reportSeconds: 5 })
  await node.put(`${keysPath}/key`, { data: 1 })
  matches(t, await listed(), [{ ...report, state: 'late' }])
  t.equal(await reader.report({ ...report, revision: 3 }), undefined)
  matches(t, await listed(), [{ revision: 3, state: 'current' }])
  t.strictSame(await reader.report({ ...report, intervalSeconds: 60 }), { reportSeconds: 60 })
  const goodbye = { ...report, intervalSeconds: 60, stopped: true }
  t.strictSame(await reader.report(goodbye), { reportSeconds: 60, stopped: true })
  t.strictSame(await listed(), [])
})

test('refuses bad reports with growing pauses, and continues the stream', async (t) => {
  const node = await startNodeWithCollection(t)
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme`)
  await reader.report(report)
  matches(t, await reader.report('{'), { reportSeconds: 1, problem: { code: 'INVALID_JSON' } })
  matches(t, await reader.report({ ...report, tenant: 'other' }), { reportSeconds: 2, problem: { code: 'INVALID_FIELD', field: '/tenant' } })
  matches(t, await reader.report({ ...report, revision: 3 }), { reportSeconds: 4, problem: { code: 'REVISION_AHEAD' } })
  matches(t, await reader.report({ ...report, failed: true }), { reportSeconds: 5, stopped: true, problem: { field: '/rejected' } })
  t.strictSame(await reader.report(report), { reportSeconds: 5 })
  await node.put(`${keysPath}/key`, { data: 1 })
  await reader.reached(3)

  const ofAll = await SocketReader.open(t, `${node.url}/changes`)
  matches(t, await ofAll.report(report), { problem: { code: 'INVALID_FIELD', field: 'tenant' } })
})

test('accepts the largest report, and closes after a larger message', async (t) => {
  const node = await startNodeWithCollection(t)
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme`)
  const [label, reason] = ['🙂'.repeat(128), '🙂'.repeat(1000)]
  const largest = JSON.stringify({
    name: label,
    instance: label,
    revision: 1,
    collections: Array.from({ length: 32 }, (_, at) => String(at).padEnd(256, 'x')),
    rejected: { revision: 2, reason },
    readiness: { state: 'unready', reason },
  })
  t.strictSame(await reader.report(largest), { reportSeconds: 5 })
  reader.socket.send(' '.repeat(32 * 1024 + 1))
  t.equal(await reader.closed, 1009)
})

test('reports with the identity of the stream, which ends with its token', async (t) => {
  const { node, admin, create } = await secure(t)
  await node.post('/tenants', { name: 'acme' }, admin)
  await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
  const credentials = await create('checkout', { read: ['acme'] })
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme`, { headers: { ...headers, ...credentials } })
  await reader.report(report)
  const listed = async () => (await node.get('/tenants/acme/consumers', admin)).body.consumers
  matches(t, await listed(), [{ identity: 'token:checkout', state: 'current' }])
  // The reader does not see the end of its stream.
  reader.socket.pause()
  t.equal((await node.delete('/tokens/checkout', admin)).status, 200)
  reader.socket.send(JSON.stringify({ ...report, instance: 'web-2' }))
  reader.socket.resume()
  await reader.closed
  matches(t, reader.lines.at(-1), { problem: { code: 'RIGHTS_CHANGED' } })
  matches(t, await listed(), [{ instance: 'web-1', state: 'silent', revoked: true }])
})

test('records a goodbye that the end of the connection follows at once', async (t) => {
  const node = await startNodeWithCollection(t)
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme&since=2`, { headers })
  await reader.report(report)
  reader.socket.send(JSON.stringify({ ...report, failed: true, rejected: { revision: 2, reason: 'bad' } }), () => reader.socket.terminate())
  await waitFor(() => node.app.feed.streams === 0, 'the end of the stream')
  matches(t, (await node.get('/tenants/acme/consumers')).body.consumers, [{ state: 'failed' }])
})

test('handles a limited number of reports in one turn', async (t) => {
  const node = await startNodeWithCollection(t)
  const readers: SocketReader[] = []
  while (readers.length < 400) readers.push(await SocketReader.open(t, `${node.url}/changes?tenant=acme&since=2`))
  const recorded = t.capture(node.app.consumers.recorder, 'report', node.app.consumers.recorder.report).calls
  const { samples } = await sampleTurns(() => Promise.all(readers.map(async (reader, at) => {
    for (let count = 0; count < 4; count++) reader.socket.send(JSON.stringify({ ...report, instance: String(at) }))
    await reader.report({ ...report, instance: String(at) })
  })), () => recorded.length)
  t.equal(recorded.length, 2000)
  // A sample can fall between two groups of one turn.
  assertAtMost(t, largestStep(samples), 256 + 16, 'reports in a turn')
})

test('closes a reader that causes answers without reading them', async (t) => {
  const node = await startNodeWithCollection(t)
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme`)
  reader.socket.pause()
  for (let count = 0; count < 40; count++) await node.put(`${keysPath}/key`, { data: 'x'.repeat(400_000) })
  for (let count = 0; count < 1000; count++) reader.socket.ping()
  await waitFor(() => node.app.feed.streams === 0, 'the end of the stream')
  t.equal(node.app.feed.ended.stalled, 0)
})

test('drops most reports of a reader that has disconnected', async (t) => {
  const node = await startNodeWithCollection(t)
  const reader = await SocketReader.open(t, `${node.url}/changes?tenant=acme&since=2`)
  await reader.report(report)
  const recorded = t.capture(node.app.consumers.recorder, 'report', node.app.consumers.recorder.report).calls
  for (let count = 1; count < 300; count++) reader.socket.send('{"name":"a","revision":2}')
  reader.socket.send('{"name":"a","revision":2}', () => reader.socket.terminate())
  await waitFor(() => node.app.feed.streams === 0, 'the end of the stream')
  assertAtMost(t, recorded.length, 100, 'reports')
})
