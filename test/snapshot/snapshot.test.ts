import { crc32c } from '@node-rs/crc32'
import type { FastifyInstance } from 'fastify'
import { test } from 'tap'
import { SlowReader } from '../feeds/slow-reader.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const json = { 'content-type': 'application/json' }

interface Key {
  key: string
  revision: number
  data: number
}

interface Line { [kind: string]: Record<string, unknown> }

function parse (body: string): Line[] {
  return body.trimEnd().split('\n').map((line) => JSON.parse(line) as Line)
}

test('returns the complete state at one revision, with a valid checksum', async (t) => {
  const { app: node } = await startNode(t)
  for (const name of ['acme', 'acme/deployments', 'initech']) {
    await node.inject({ method: 'POST', url: '/tenants', headers: json, payload: { name } })
  }
  const keys = '/tenants/acme%2Fdeployments/collections/c/keys'
  await node.inject({ method: 'POST', url: '/tenants/acme%2Fdeployments/collections', headers: json, payload: { name: 'c' } })
  for (const key of ['b', 'a', 'ключ']) {
    await node.inject({ method: 'PUT', url: `${keys}/${encodeURIComponent(key)}`, headers: json, payload: '{"data":12345678901234567890}' })
  }
  await node.inject({ method: 'DELETE', url: `${keys}/b` })

  const answer = await node.inject({ url: '/snapshot' })
  t.equal(answer.statusCode, 200)
  t.match(answer.headers['content-type'], 'application/x-ndjson')
  const lines = parse(answer.body)
  matches(t, lines[0], { dump: { version: 1, revision: 8, clusterId: /^[0-9a-f]{16}$/ } })
  t.strictSame(lines.slice(1, -1).map((line) => Object.keys(line)[0]), ['tenant', 'tenant', 'collection', 'entry', 'entry', 'tenant'])
  t.strictSame(lines.filter(({ entry }) => entry !== undefined).map(({ entry }) => entry!.key), ['a', 'ключ'], 'a deleted key is absent')
  t.match(answer.body, '"data":12345678901234567890}}', 'data is unchanged')
  const covered = answer.body.slice(0, answer.body.lastIndexOf('\n', answer.body.length - 2) + 1)
  t.strictSame(lines.at(-1), { end: { lines: 7, crc32c: crc32c(covered).toString(16).padStart(8, '0') } })

  const part = parse((await node.inject({ url: '/snapshot?tenant=acme' })).body)
  t.strictSame(part.flatMap(({ tenant }) => tenant?.name ?? []), ['acme', 'acme/deployments'])
  t.equal((await node.inject({ url: '/snapshot?tenant=globex' })).json().code, 'TENANT_NOT_FOUND')
})

test('a snapshot with all later changes equals the database', async (t) => {
  const { app: node } = await startNode(t)
  await node.inject({ method: 'POST', url: '/tenants', headers: json, payload: { name: 'acme' } })
  await node.inject({ method: 'POST', url: '/tenants/acme/collections', headers: json, payload: { name: 'c' } })
  const writing = new AbortController()
  const write = async (writer: number): Promise<void> => {
    for (let n = 0; !writing.signal.aborted; n++) {
      const url = `/tenants/acme/collections/c/keys/${writer}-${n % 40}`
      if (n % 7 === 6) await node.inject({ method: 'DELETE', url })
      else await node.inject({ method: 'PUT', url, headers: json, payload: { data: n } })
    }
  }
  const writers = [1, 2, 3].map(write)
  const snapshots = []
  for (let taken = 0; taken < 20; taken++) snapshots.push(parse((await node.inject({ url: '/snapshot' })).body))
  writing.abort()
  await Promise.all(writers)

  const { keys } = (await node.inject({ url: '/tenants/acme/collections/c/keys?limit=1000' })).json()
  const expected = new Map((keys as Key[]).map(({ key, revision, data }) => [key, [revision, data]]))
  for (const lines of snapshots) {
    const { revision } = lines[0]!.dump as { revision: number }
    const copy = new Map<string, unknown>()
    for (const { entry } of lines) if (entry !== undefined) copy.set(entry.key as string, [entry.revision, entry.data])
    for (let since = revision, atEnd = false; !atEnd;) {
      const page = (await node.inject({ url: `/changes?since=${since}&limit=1000` })).json()
      for (const change of page.changes) {
        if (change.type === 'put') copy.set(change.key, [change.revision, change.data])
        if (change.type === 'delete') copy.delete(change.key)
      }
      since = page.lastRevision
      atEnd = page.atEnd
    }
    t.strictSame(new Map([...copy].sort()), new Map([...expected].sort()), `from revision ${revision}`)
  }
})

test('limits the number of concurrent snapshots', async (t) => {
  const { app: node } = await startNode(t, { snapshotsMax: 0 })
  const answer = await node.inject({ url: '/snapshot' })
  t.equal(answer.statusCode, 429)
  matches(t, answer.json(), { code: 'TOO_MANY_READERS', setting: 'CHANGEWELL_SNAPSHOTS_MAX' })
})

test('aborts the snapshot of a stalled reader, and accepts another request', async (t) => {
  const pageBytesMax = 64 * 1024 * 1024
  const { app, url } = await startNode(t, { snapshotsMax: 2, streamStallSeconds: 1, pageBytesMax })
  await fill(app)
  let ended = 0
  app.server.on('request', (_request, response) => response.once('close', () => ended++))
  const stopped = ['/snapshot', '/snapshot', '/changes'].map((path) => new SlowReader(t, url, path, '*/*'))
  await waitFor(() => stopped.every(({ socket }) => socket.bytesRead > 0), 'the responses to start')
  await waitFor(async () => (await app.inject('/snapshot?tenant=none')).statusCode === 404, 'a free slot')
  await waitFor(() => ended === stopped.length, 'all snapshots to be aborted')
  for (const reader of stopped) reader.read()
  await Promise.all(stopped.map(({ closed }) => closed))
  for (const { text } of stopped) {
    t.match(text.slice(0, 100), /^HTTP\/1\.1 200 /)
    t.notMatch(text.slice(-1000), /\n0\r\n\r\n$|"atEnd"/, 'the snapshot is incomplete')
  }
})

test('completes the snapshot of a slow reader', async (t) => {
  const { app, url } = await startNode(t, { streamStallSeconds: 3 })
  await fill(app)
  const slow = new SlowReader(t, url, '/snapshot', '*/*')
  slow.readAtMost(2 * 1024 * 1024)
  await waitFor(() => slow.text.endsWith('\n0\r\n\r\n'), 'the end of the snapshot', 120)
  t.match(slow.text.slice(-1000), /\{"end":\{"lines":18,/)
})

test('releases the database view if the client disconnects before the snapshot starts', async (t) => {
  const { app, url } = await startNode(t, { snapshotsMax: 1 })
  const { store } = app.database
  let taken = 0
  let open = 0
  const view = store.view.bind(store)
  store.view = async () => {
    const made = await view()
    taken++
    open++
    const release = made.release.bind(made)
    made.release = async () => {
      open--
      await release()
    }
    gone.socket.resetAndDestroy()
    await isGone
    return made
  }
  const isGone = new Promise<void>((resolve) => {
    app.server.once('connection', (socket) => socket.once('close', () => resolve()))
  })
  const gone = new SlowReader(t, url, '/snapshot', '*/*')
  await isGone
  await t.resolves(waitFor(() => taken === 1 && open === 0, 'the view to be released'))
})

/** Writes more data than the socket buffers hold. */
async function fill (app: FastifyInstance): Promise<void> {
  const send = async (method: 'POST' | 'PUT', url: string, payload: object): Promise<void> => {
    const { statusCode, body } = await app.inject({ method, url, payload })
    if (statusCode !== 201) throw new Error(body)
  }
  await send('POST', '/tenants', { name: 'big' })
  await send('POST', '/tenants/big/collections', { name: 'c' })
  for (let key = 0; key < 15; key++) {
    await send('PUT', `/tenants/big/collections/c/keys/${key}`, { data: 'x'.repeat(1024 * 1024) })
  }
}
