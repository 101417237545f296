import { test, type Test } from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { SlowReader } from '../feeds/slow-reader.ts'
import { basic, bearer, files, passwordLine, tokenOf, type Files } from './files.ts'
import { matches } from '../support/matches.ts'
import { startNode, TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const policy = {
  identities: { all: { read: ['*'], write: ['*'] }, ann: { read: ['acme'] }, bob: { read: ['acme'] }, wide: { read: ['*'] } },
}

const all = bearer('all')

interface Context {
  client: TestNode
  url: string
  write: Files['write']
  /** Opens a stream and waits until it has received the existing changes. */
  follow: (headers: { authorization: string }, query?: string) => Promise<StreamReader>
}

async function setUp (t: Test): Promise<Context> {
  const { config, write } = files(t, { users: ['ann', 'bob'], tokens: ['all', 'ann', 'wide'], policy })
  const client = await startNode(t, config)
  const { url } = client
  for (const name of ['acme', 'acme/eu', 'initech']) await client.post('/tenants', { name }, all)
  async function follow (headers: { authorization: string }, query = ''): Promise<StreamReader> {
    const reader = await StreamReader.open(t, `${url}/changes${query}`, { framing: 'sse', ...headers })
    await waitFor(() => reader.changes.length >= 2, 'the existing changes on the stream')
    return reader
  }
  return { client, url, write, follow }
}

function withRights (identity: string, rights: object): string {
  return JSON.stringify({ identities: { ...policy.identities, [identity]: rights } })
}

async function assertRevoked (t: Test, reader: StreamReader, identity: string): Promise<void> {
  t.equal(await reader.ended, true, 'the stream ends without a connection error')
  matches(t, reader.problem, { code: 'RIGHTS_CHANGED', identity })
}

test('ends only the streams of the reader whose rights change', async (t) => {
  const { client, write, follow } = await setUp(t)
  const lost = [await follow(bearer('ann')), await follow(basic('ann')), await follow(bearer('ann'), '?tenant=acme&descendants=true')]
  const kept = [await follow(basic('bob')), await follow(bearer('wide'))]
  write('policy', withRights('ann', { read: ['acme/eu'] }))
  await client.app.access.reload()
  for (const reader of lost) await assertRevoked(t, reader, 'ann')
  const { body } = await client.post('/changes', { tenant: 'acme', data: 1 }, all)
  await waitFor(() => kept.every(({ revisions }) => revisions.includes(body.revision)), 'the change on the other streams')
  t.equal(client.app.feed.streams, kept.length)
  t.notOk(lost.some(({ revisions }) => revisions.includes(body.revision)))
  t.equal((await client.get('/changes?tenant=acme', bearer('ann'))).status, 403, 'a new request uses the new rights')
  t.equal((await client.get('/changes?tenant=acme%2Feu', bearer('ann'))).status, 200)
})

test('ends a stream when its reader gains rights', async (t) => {
  const { client, write, follow } = await setUp(t)
  const reader = await follow(bearer('ann'))
  write('policy', withRights('ann', { read: ['acme', 'initech'] }))
  await client.app.access.reload()
  await assertRevoked(t, reader, 'ann')
})

test('ends streams when their password or token is revoked', async (t) => {
  const { client, write, follow } = await setUp(t)
  const [byPassword, byToken, bob] = [await follow(basic('ann')), await follow(bearer('ann')), await follow(basic('bob'))]
  write('passwords', passwordLine('ann', 'new'))
  await client.app.access.reload()
  await assertRevoked(t, byPassword, 'ann')
  await assertRevoked(t, bob, 'bob')
  t.equal((await client.get('/changes', basic('ann'))).status, 401, 'the old password is no longer cached')
  t.equal((await client.get('/changes', basic('ann', 'new'))).status, 200)
  t.equal(client.app.feed.streams, 1, 'the stream with the token continues')
  write('tokens', `${tokenOf('all')} all\n`)
  await client.app.access.reload()
  await assertRevoked(t, byToken, 'ann')
  t.equal((await client.get('/changes', bearer('ann'))).status, 401)
})

test('keeps streams open when a reloaded policy has the same rights', async (t) => {
  const { client, write, follow } = await setUp(t)
  const reader = await follow(bearer('ann'))
  write('policy', JSON.stringify(policy, null, 2))
  await client.app.access.reload()
  const { body } = await client.post('/changes', { tenant: 'acme', data: 1 }, all)
  await t.resolves(waitFor(() => reader.revisions.includes(body.revision), 'the change on the stream'))
})

test('ends the stream of a stalled reader when the rights of the reader change', async (t) => {
  const { client, url, write } = await setUp(t)
  // eslint-disable-next-line no-new
  new SlowReader(t, url, '/changes', `text/event-stream\r\nauthorization: ${bearer('ann').authorization}`)
  await waitFor(() => client.app.feed.streams === 1, 'the stream to open')
  for (let change = 0; change < 40; change++) await client.post('/changes', { tenant: 'acme', data: 'x'.repeat(200_000) }, all)
  write('policy', withRights('ann', {}))
  await client.app.access.reload()
  t.equal(client.app.feed.streams, 0)
})

test('ends a long poll when the rights of its reader change', async (t) => {
  const { client, write } = await setUp(t)
  const since = await client.revision()
  const polls = ['ann', 'wide'].map((name) => client.get(`/changes?since=${since}&block=60`, bearer(name)))
  await waitFor(() => client.app.feed.waiters.size === 2, 'the readers to wait')
  write('policy', withRights('ann', {}))
  await client.app.access.reload()
  matches(t, await polls[0], { status: 409, body: { code: 'RIGHTS_CHANGED', identity: 'ann' } })
  const { body } = await client.post('/changes', { data: 1 }, all)
  matches(t, (await polls[1]!).body, { changes: [{ revision: body.revision }] }, 'the other long poll continues')
})

test('shows a new tenant to readers whose rights already include its name', async (t) => {
  const { client, follow, write } = await setUp(t)
  write('policy', withRights('ann', { read: ['acme', 'globex', 'hooli/eu'] }))
  await client.app.access.reload()
  const reader = await follow(bearer('ann'))
  const poll = client.get(`/changes?since=${await client.revision()}&block=60`, bearer('ann'))
  await waitFor(() => client.app.feed.waiters.size === 1, 'the reader to wait')
  for (const name of ['umbrella', 'globex', 'hooli', 'hooli/eu', 'hooli/us']) await client.post('/tenants', { name }, all)
  await client.post('/changes', { tenant: 'globex', data: 1 }, all)
  const last = (await client.post('/changes', { tenant: 'hooli/eu', data: 1 }, all)).body.revision
  await waitFor(() => reader.revisions.includes(last), 'the last change on the stream')
  t.strictSame(reader.changes.slice(2).map(({ type, tenant }) => `${type} ${tenant}`),
    ['tenant-create globex', 'tenant-create hooli/eu', 'put globex', 'put hooli/eu'])
  matches(t, (await poll).body.changes, [{ type: 'tenant-create', tenant: 'globex' }])
})

test('shows the deletion of a tenant, and then a new tenant with the same name', async (t) => {
  const { client, follow } = await setUp(t)
  const reader = await follow(bearer('ann'))
  await client.delete('/tenants/acme?recursive=true', all)
  await client.post('/tenants', { name: 'acme' }, all)
  const { body } = await client.post('/changes', { tenant: 'acme', data: 1 }, all)
  await waitFor(() => reader.revisions.includes(body.revision), 'the last change on the stream')
  t.strictSame(reader.changes.map(({ type, tenant }) => `${type} ${tenant}`), [
    'tenant-create acme', 'tenant-create acme/eu', 'tenant-delete acme/eu', 'tenant-delete acme', 'tenant-create acme', 'put acme',
  ])
})

test('ends the affected streams when a rename hides a tenant', async (t) => {
  const { client, follow } = await setUp(t)
  const lost = [await follow(bearer('ann')), await follow(bearer('ann'), '?tenant=acme&descendants=true')]
  const kept = await follow(bearer('wide'))
  await client.put('/tenants/acme', { name: 'hooli' }, all)
  const { body } = await client.post('/changes', { tenant: 'hooli', data: 'hidden' }, all)
  for (const reader of lost) {
    await assertRevoked(t, reader, 'ann')
    t.equal(reader.changes.length, 2)
  }
  await waitFor(() => kept.revisions.includes(body.revision), 'the change on the stream of a reader with full access')
  t.equal((await client.get('/tenants/acme', bearer('ann'))).status, 404, 'the caller still has the right to read the old name')
  t.equal((await client.get('/tenants/hooli', bearer('ann'))).status, 403)
})

test('ends the affected streams when a rename makes a tenant visible', async (t) => {
  const { client, url, follow, write } = await setUp(t)
  write('policy', withRights('ann', { read: ['acme', 'globex', 'hooli/eu'] }))
  await client.app.access.reload()
  const before = await follow(bearer('ann'))
  await client.put('/tenants/initech', { name: 'globex' }, all)
  await assertRevoked(t, before, 'ann')
  const copy = await client.get('/snapshot', bearer('ann'))
  t.match(copy.text, /"name":"globex"/)
  const since = Number(/\d+/.exec(String(copy.headers.etag)))
  const after = await StreamReader.open(t, `${url}/changes`, { framing: 'sse', since, ...bearer('ann') })
  await client.post('/tenants', { name: 'umbrella' }, all)
  await client.post('/tenants', { name: 'umbrella/eu' }, all)
  await client.put('/tenants/umbrella', { name: 'hooli' }, all)
  await assertRevoked(t, after, 'ann')
})

test('aborts a snapshot download when the rights of its reader change', async (t) => {
  const { client, url, write } = await setUp(t)
  await client.post('/tenants/acme/collections', { name: 'c' }, all)
  for (let key = 0; key < 60; key++) await client.put(`/tenants/acme/collections/c/keys/${key}`, { data: 'x'.repeat(200_000) }, all)
  const slow = new SlowReader(t, url, '/snapshot', `*/*\r\nauthorization: ${bearer('ann').authorization}`)
  slow.socket.once('data', () => slow.socket.pause())
  slow.read()
  await waitFor(() => slow.text !== '', 'the start of the snapshot')
  write('policy', withRights('ann', {}))
  await client.app.access.reload()
  slow.read()
  await slow.closed
  t.match(slow.text, '{"dump":{')
  t.notOk(slow.text.includes('{"end":'), 'the snapshot is incomplete')
})
