import type { ServerResponse } from 'node:http'
import { createServer, type AddressInfo } from 'node:net'
import { test } from 'tap'
import type { CommandDraft } from '../../model/types.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection, type ApiResponse, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { bearer, files } from '../auth/files.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { hang, pass, refuse, startHook, type Hook } from './hook.ts'

const set = async (client: TestNode, ...webhooks: object[]): Promise<ApiResponse> => client.put('/cluster/settings', { webhooks })

test('calls the hook with the write and the configured headers, and accepts 200', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t)
  t.equal((await set(client, { name: 'naming', url: hook.url, headers: { authorization: 'Bearer s3cret' } })).status, 200)
  const body = '{"data":{"n":12345678901234567890,"a":[1.50]},"tags":["red"]}'
  const { status } = await client.put(`${keysPath}/k`, body, { 'x-request-id': 'one', 'if-none-match': '*' })
  t.equal(status, 201)
  t.equal(hook.calls.length, 1)
  matches(t, hook.calls[0], {
    path: '/check',
    headers: { authorization: 'Bearer s3cret', 'content-type': 'application/json' },
    body: {
      hook: 'naming',
      request: 'one',
      compare: [{ tenant: 'acme', collection: 'settings', key: 'k', revision: 0 }],
      then: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'k', tags: ['red'], data: { a: [1.5] } }],
      else: [],
    },
  })
  const metrics = await client.app.inject('/metrics')
  t.match(metrics.body, /^changewell_webhook_calls_total\{hook="naming",result="passed"\} 1$/m)
})

test('sends the author of a write, a queued write and a dry run to the hook', async (t) => {
  const policy = { anonymous: { read: ['*'], write: ['*'], admin: true }, identities: { ann: {} } }
  const client = await startNodeWithCollection(t, files(t, { tokens: ['ann'], policy }).config)
  const hook = await startHook(t)
  await set(client, { name: 'freeze', url: hook.url })
  const change = { tenant: 'acme', collection: 'settings', key: 'k', data: 1 }
  await client.put(`${keysPath}/k`, { data: 1 })
  await client.put(`${keysPath}/k`, { data: 2 }, bearer('ann'))
  await client.post('/imports', { changes: [change], dryRun: true }, bearer('ann'))
  await client.put(`${keysPath}/k?ack=queue`, { data: 3 }, bearer('ann'))
  await waitFor(() => hook.calls.length === 4, 'the queued write')
  t.strictSame(hook.calls.map(({ body }) => body.author), [undefined, 'ann', 'ann', 'ann'])
})

test('rejects a write with the reason of the hook if the status is not 200', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t)
  await set(client, { name: 'naming', url: hook.url })
  const put = () => client.put(`${keysPath}/k`, { data: 1 })
  const before = (await client.get('/changes')).body.lastRevision
  for (const [answer, reason] of [
    [refuse({ reason: 'colours have one word' }), 'colours have one word'],
    [refuse({ type: 'about:blank', detail: 'too long' }, 400), 'too long'],
    [refuse('no\r\nreally'), 'no really'],
    [refuse('', 404), 'status 404 Not Found'],
    [refuse('', 407), 'status 407 Proxy Authentication Required'],
    [refuse({ reason: 'made' }, 201), 'made'],
    [refuse({ reason: 'x'.repeat(20_000) }, 500), /^\{"reason":"x{400,}/],
    [refuse({ reason: 5 }, 500), '{"reason":5}'],
  ] as const) {
    hook.answer = answer
    matches(t, await put(), { status: 422, body: { code: 'WRITE_REJECTED', hook: 'naming', reason } })
  }
  hook.answer = (response) => { response.writeHead(302, { location: hook.url }).end() }
  matches(t, await put(), { body: { code: 'WRITE_REJECTED', reason: 'status 302 Found' } }, 'redirects are not followed')
  t.equal((await client.get('/changes')).body.lastRevision, before, 'nothing was written')
  hook.answer = pass
  t.equal((await put()).status, 201)
})

test('calls a hook only for the tenant and the tag in its settings', async (t) => {
  const client = await startNodeWithCollection(t)
  for (const name of ['initech', 'acme/below', 'acmes']) await client.post('/tenants', { name })
  const { id } = (await client.get('/tenants/acme')).body as { id: string }
  const hook = await startHook(t, refuse('no'))
  await set(client, { name: 'a', url: hook.url, tenant: 'acme', tag: 'red' }, { name: 'b', url: hook.url, tenant: 'acme/below' })
  const record = (tenant: string, tag: string) => ({ tenant, tags: [tag], data: tenant })
  const status = async (body: object) => (await client.post('/changes', body)).status
  t.equal(await status(record('initech', 'red')), 201)
  t.equal(await status(record('acmes', 'red')), 201)
  t.equal(await status(record('acme', 'blue')), 201)
  t.equal(await status({ data: 'of no tenant', tags: ['red'] }), 201)
  t.equal(hook.calls.length, 0)
  t.equal(await status(record('acme', 'red')), 422)
  t.equal(await status(record(id, 'red')), 422, 'matches a write that contains the id of the tenant')
  t.equal(await status(record('acme/below', 'blue')), 422)
  hook.calls.splice(0)
  t.equal(await status({ changes: [record('initech', 'red'), record('acme', 'red'), record('acme', 'blue')] }), 422)
  t.strictSame(hook.calls[0]!.body.then.map(({ tenant, tags }) => ({ tenant, tags })), [{ tenant: 'acme', tags: ['red'] }])
  await set(client, { name: 'b', url: hook.url, tenant: 'acme/below' })
  t.equal((await client.delete('/tenants/acme?recursive=true')).status, 422, 'deleting a parent also affects the tenant')
  t.equal((await client.put('/tenants/acme', { name: 'globex' })).status, 422)
  t.equal((await client.delete('/tenants/acme/collections/settings')).status, 200)
})

test('accepts or rejects a write according to onFailure if a hook does not respond', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, hang)
  const closed = createServer()
  await new Promise<void>((resolve) => { closed.listen(0, '127.0.0.1', resolve) })
  const unreachable = `http://127.0.0.1:${(closed.address() as AddressInfo).port}`
  await new Promise((resolve) => { closed.close(resolve) })
  const put = () => client.put(`${keysPath}/k`, { data: 1 })
  await set(client, { name: 'slow', url: hook.url, timeoutMs: 50 })
  const refused = await put()
  matches(t, refused, { status: 503, body: { code: 'HOOK_FAILED', hook: 'slow', reason: 'no response within 50 ms' } })
  t.ok(refused.headers['retry-after'])
  await set(client, { name: 'unreachable', url: unreachable })
  matches(t, await put(), { body: { code: 'HOOK_FAILED', reason: 'the request failed (ECONNREFUSED)' } })
  t.equal((await client.get('/changes')).body.lastRevision, 2)
  await set(client, { name: 'slow', url: hook.url, timeoutMs: 50, onFailure: 'fail-open' }, { name: 'unreachable', url: unreachable, onFailure: 'fail-open' })
  t.equal((await put()).status, 201)
  hook.answer = refuse('no')
  await set(client, { name: 'slow', url: hook.url, timeoutMs: 60_000, onFailure: 'fail-open' }, { name: 'unreachable', url: unreachable, onFailure: 'fail-open' })
  t.equal((await put()).status, 422, 'a rejection is not a failure')
})

test('calls hooks on ports that browsers block', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, refuse('no'), [6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697, 10080])
  await set(client, { name: 'naming', url: hook.url })
  matches(t, await client.put(`${keysPath}/k`, { data: 1 }), { status: 422, body: { code: 'WRITE_REJECTED', reason: 'no' } })
})

test('retries the call if a hook has closed an idle connection', async (t) => {
  const client = await startNodeWithCollection(t)
  let connections = 0
  const server = createServer((socket) => {
    connections++
    // Closes the connection when the second request arrives.
    socket.once('data', () => {
      socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n')
      socket.on('data', () => socket.destroy())
    })
    socket.on('error', () => {})
  })
  await new Promise<void>((resolve) => { server.listen(0, '127.0.0.1', resolve) })
  t.teardown(() => { server.close() })
  await set(client, { name: 'naming', url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
  for (let n = 0; n < 3; n++) t.match(String((await client.put(`${keysPath}/k`, { data: n })).status), /^20[01]$/)
  t.equal(connections, 3)
})

test('calls all hooks in parallel, and rejects the write after the first rejection', async (t) => {
  const client = await startNodeWithCollection(t)
  const waiting: ServerResponse[] = []
  const wait: Hook['answer'] = (response) => { waiting.push(response) }
  const [first, second] = [await startHook(t, wait), await startHook(t, wait)]
  const longTimeout = { timeoutMs: 60_000 }
  await set(client, { name: 'first', url: first.url, ...longTimeout }, { name: 'second', url: second.url, ...longTimeout })
  const write = client.put(`${keysPath}/k`, { data: 1 })
  await waitFor(() => first.calls.length === 1 && second.calls.length === 1, 'both hooks to be called')
  matches(t, (await client.get('/locks')).body, { held: 0, waiting: 0 }, 'the write holds no locks during the calls')
  second.answer = refuse('no')
  const other = await client.put(`${keysPath}/k`, { data: 2 })
  matches(t, other, { status: 422, body: { hook: 'second' } }, 'the first hook has not responded')
  t.equal((await client.get('/changes')).body.lastRevision, 2)
  for (const response of waiting) pass(response)
  t.equal((await write).status, 201)
})

test('delays only matching writes while a hook does not respond', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, hang)
  await set(client, { name: 'slow', url: hook.url, tag: 'slow', timeoutMs: 60_000, onFailure: 'fail-open' })
  const slow = client.put(`${keysPath}/k`, { data: 'slow', tags: ['slow'] })
  await waitFor(() => hook.calls.length === 1, 'the hook to be called')
  const fast = await Promise.all(Array.from({ length: 50 }, (_, n) => client.put(`${keysPath}/${n % 2 === 0 ? 'k' : n}`, { data: n })))
  for (const { status } of fast) t.match(String(status), /^20[01]$/)
  t.equal((await client.delete('/tenants/acme/collections/settings?recursive=true')).status, 200)
  await client.app.close()
  matches(t, await slow, { status: 503, body: { code: 'DRAINING' } }, 'shutdown does not wait for the hook')
})

test('limits the total size of pending calls, but allows a single write of any size', async (t) => {
  const client = await startNodeWithCollection(t, { uncommittedBytesMax: 100_000 })
  const waiting: ServerResponse[] = []
  const hook = await startHook(t, (response) => { waiting.push(response) })
  const slow = { url: hook.url, tag: 'checked', timeoutMs: 60_000 }
  await set(client, { name: 'one', ...slow }, { name: 'two', ...slow })
  const put = (key: string, bytes: number) => client.put(`${keysPath}/${key}`, { data: 'x'.repeat(bytes), tags: ['checked'] })
  const first = put('k', 60_000)
  await waitFor(() => waiting.length === 2, 'the hooks to be called')
  const full = await put('l', 1000)
  matches(t, full, { status: 503, body: { code: 'TOO_MUCH_UNCOMMITTED', limitBytes: 100_000 } }, 'the payload of each hook counts')
  t.equal(full.headers['retry-after'], '1')
  t.equal((await client.put(`${keysPath}/l`, { data: 1 })).status, 201, 'writes without a matching hook are accepted')
  for (const response of waiting) pass(response)
  t.equal((await first).status, 201)
  hook.answer = pass
  t.equal((await put('m', 1000)).status, 201, 'the payloads no longer count')
})

test('aborts the call of a hook when the write times out', async (t) => {
  const client = await startNodeWithCollection(t, { writeTimeoutSeconds: 2 })
  let isEnded = false
  const hook = await startHook(t, (response) => { response.on('close', () => { isEnded = true }) })
  await set(client, { name: 'slow', url: hook.url, timeoutMs: 60_000 })
  matches(t, await client.put(`${keysPath}/k`, { data: 1 }), { status: 504, body: { code: 'WRITE_TIMEOUT' } })
  await waitFor(async () => /^changewell_webhook_waiting 0$/m.test((await client.get('/metrics')).text), 'the validation to end')
  await waitFor(() => isEnded, 'the call to be aborted')
})

test('calls a hook that was added while the write waited for another hook', async (t) => {
  const client = await startNodeWithCollection(t)
  const waiting: ServerResponse[] = []
  const old = await startHook(t, (response) => { waiting.push(response) })
  const frozen = await startHook(t, refuse('frozen'))
  const kept = { name: 'old', url: old.url, timeoutMs: 60_000 }
  await set(client, kept)
  const first = client.put(`${keysPath}/k`, { data: 1 })
  await waitFor(() => waiting.length === 1, 'the old hook to be called')
  t.equal((await client.put('/cluster/settings', { electionMs: 3000 })).status, 200)
  pass(waiting[0]!)
  t.equal((await first).status, 201)
  t.equal(old.calls.length, 1, 'a change of another setting causes no second call')
  const second = client.put(`${keysPath}/k`, { data: 2 })
  await waitFor(() => waiting.length === 2, 'the old hook to be called')
  t.equal((await set(client, { name: 'freeze', url: frozen.url })).status, 200)
  pass(waiting[1]!)
  matches(t, await second, { status: 422, body: { code: 'WRITE_REJECTED', hook: 'freeze' } })
})

test('releases the locks of a write before the call of a newly added hook', async (t) => {
  const client = await startNodeWithCollection(t)
  const held: (() => void)[] = []
  // This stage delays each write that has received its locks, until the test calls `pass`.
  client.app.raft.addWriteGate({ phase: 'locks', admit: (write) => { held.push(() => write.pass()) }, abandon: () => {} })
  const waiting: ServerResponse[] = []
  const hook = await startHook(t, (response) => { waiting.push(response) })
  const write = client.put(`${keysPath}/k`, { data: 1 })
  await waitFor(() => held.length === 1, 'the write to get its locks')
  await set(client, { name: 'late', url: hook.url, timeoutMs: 60_000 })
  held[0]!()
  await waitFor(() => waiting.length === 1, 'the hook to be called')
  matches(t, (await client.get('/locks')).body, { held: 0, waiting: 0 })
  pass(waiting[0]!)
  await waitFor(() => held.length === 2, 'the write to get its locks again')
  held[1]!()
  t.equal((await write).status, 201)
  t.equal(hook.calls.length, 1)
  matches(t, (await client.get('/locks')).body, { held: 0 })
})

test('selects hooks by the current tenant name if a write contains the tenant id', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, refuse({ reason: 'guarded' }))
  await set(client, { name: 'guard', url: hook.url, tenant: 'guarded', tag: 'red' })
  const { body: { id } } = await client.post('/tenants', { name: 'free' })
  const shows = (member: string, count: number) => waitFor(async () => (await client.get('/locks')).body[member] === count, `${count} writes in ${member}`)

  // The tenant is renamed while the write waits for locks.
  let release = stallDisk(t)
  const rename = client.put('/tenants/free', { name: 'guarded' })
  await shows('held', 1)
  const late = client.post('/changes', { tenant: id, tags: ['red'] })
  await shows('waiting', 1)
  release()
  t.equal((await rename).status, 200)
  matches(t, await late, { status: 422, body: { code: 'WRITE_REJECTED', hook: 'guard' } })

  // The tenant is created while the write is pending. The id of the tenant is the revision that creates the tenant.
  const next = String(await client.revision() + 1)
  release = stallDisk(t)
  const creation = client.post('/tenants', { name: 'guarded/x' })
  await shows('held', 1)
  const guessed = client.post('/changes', { tenant: next, tags: ['red'] })
  await shows('held', 2)
  release()
  matches(t, (await creation).body, { id: next })
  matches(t, await guessed, { status: 409, body: { code: 'TENANT_RENAMED', tenant: next } })
  t.equal((await client.post('/changes', { tenant: next })).status, 201, 'writes without a matching hook are accepted')
})

test('calls a hook again if the hook matches another change after a tenant rename', async (t) => {
  const client = await startNodeWithCollection(t)
  const [prod, staging] = [await client.post('/tenants', { name: 'prod' }), await client.post('/tenants', { name: 'staging' })].map(({ body }) => body.id as string)
  const waiting: ServerResponse[] = []
  const hook = await startHook(t, (response) => { waiting.push(response) })
  await set(client, { name: 'guard', url: hook.url, tenant: 'prod', tag: 'red', timeoutMs: 60_000 })
  const write = client.post('/changes', { changes: [prod, staging].map((tenant) => ({ tenant, tags: ['red'] })) })
  await waitFor(() => waiting.length === 1, 'the hook to be called')
  await client.put('/tenants/prod', { name: 'old' })
  await client.put('/tenants/staging', { name: 'prod' })
  pass(waiting[0]!)
  await waitFor(() => waiting.length === 2, 'the second call')
  t.strictSame(hook.calls.map(({ body }) => body.then.map(({ tenant }) => tenant)), [[prod], [staging]])
  refuse({ reason: 'guarded' })(waiting[1]!, hook.calls[1]!)
  matches(t, await write, { status: 422, body: { code: 'WRITE_REJECTED', hook: 'guard' } })
})

test('returns the outcome of the first attempt even if the hook now rejects the write', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t)
  await set(client, { name: 'naming', url: hook.url })
  const put = () => client.put(`${keysPath}/k`, { data: 1 }, { 'idempotency-key': 'once' })
  const first = await put()
  hook.answer = refuse('no')
  const again = await put()
  t.equal(again.status, 201)
  t.equal(again.body.revision, first.body.revision)
  t.equal(hook.calls.length, 1)
})

test('calls the hook again if the idempotency key expired or belongs to another write', async (t) => {
  const client = await startNodeWithCollection(t, { idempotencySeconds: 1 })
  const hook = await startHook(t)
  await set(client, { name: 'naming', url: hook.url })
  const put = (data: number) => client.put(`${keysPath}/k`, { data }, { 'idempotency-key': 'once' })
  const first = await put(1)
  t.equal(first.status, 201)
  hook.answer = refuse('no')
  matches(t, await put(2), { status: 422, body: { code: 'WRITE_REJECTED' } })
  await waitFor(async () => (await put(1)).body.revision !== first.body.revision, 'the key to expire')
  matches(t, await put(1), { status: 422, body: { code: 'WRITE_REJECTED' } })
  t.equal((await client.get('/changes')).body.lastRevision, first.body.revision)
})

test('stores the rejection of a queued write, so that a duplicate is not applied', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, refuse('not today'))
  await set(client, { name: 'naming', url: hook.url, tag: 'checked' })
  const sent: CommandDraft[] = []
  const { raft } = client.app
  const { propose } = raft
  raft.propose = (draft, origin) => {
    sent.push(draft)
    return propose.call(raft, draft, origin)
  }
  const { body: { receipt } } = await client.put(`${keysPath}/k?ack=queue`, { data: 1, tags: ['checked'] })
  const next = await client.put(`${keysPath}/l?ack=queue`, { data: 1 })
  await waitFor(async () => (await client.get(`/receipts/${next.body.receipt}`)).body.state === 'committed', 'the next write to commit')
  const outcome = await client.get(`/receipts/${receipt}`)
  matches(t, outcome.body, { state: 'rejected', problem: { status: 422, code: 'WRITE_REJECTED', hook: 'naming', reason: 'not today' } })
  t.equal((await client.get('/queue')).body.writes, 0)
  hook.answer = pass
  matches(t, await propose.call(raft, sent[0]!), { ok: false, code: 'WRITE_REJECTED' }, 'rejects the write again if the node resends it after a crash')
  t.equal((await client.get(`${keysPath}/k`)).status, 404)
  t.strictSame((await client.get(`/receipts/${receipt}`)).body, outcome.body)
  t.equal(hook.calls.length, 1, 'the hook is not called again for a write with an outcome')
})

test('keeps the order of queued writes while a hook fails, and reports the hook', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t, hang)
  await set(client, { name: 'slow', url: hook.url, tag: 'checked', timeoutMs: 50 })
  const first = await client.put(`${keysPath}/k?ack=queue`, { data: 1, tags: ['checked'] })
  const next = await client.put(`${keysPath}/k?ack=queue`, { data: 2 })
  const waitsFor = 'validation hook "slow" failed: no response within 50 ms'
  await waitFor(async () => (await client.get('/queue')).body.waitsFor === waitsFor, 'the reason to appear')
  t.equal((await client.get('/queue')).body.writes, 2)
  for (const { body: { receipt } } of [first, next]) {
    t.equal((await client.get(`/receipts/${receipt}`)).body.state, 'pending')
  }
  t.equal((await client.put(`${keysPath}/l`, { data: 1 })).status, 201, 'a write without ack=queue succeeds')
  hook.answer = pass
  await waitFor(async () => (await client.get('/queue')).body.writes === 0, 'the queue to be empty')
  t.equal((await client.get(`${keysPath}/k`)).body.data, 2)
})

test('does not apply the write timeout to queued writes that wait for a slow hook', async (t) => {
  const client = await startNodeWithCollection(t, { writeTimeoutSeconds: 2 })
  const waiting: ServerResponse[] = []
  const hook = await startHook(t, (response) => { waiting.push(response) })
  await set(client, { name: 'slow', url: hook.url, tag: 'checked', timeoutMs: 60_000 })
  const checked = { data: 1, tags: ['checked'] }
  const first = await client.put(`${keysPath}/k?ack=queue`, checked, { 'x-request-id': 'queued' })
  const next = await client.put(`${keysPath}/k?ack=queue`, { data: 2 })
  await waitFor(() => waiting.length === 1, 'the hook to be called')
  matches(t, await client.put(`${keysPath}/l`, checked), { status: 504, body: { code: 'WRITE_TIMEOUT' } }, 'direct writes time out')
  pass(waiting[0]!)
  await waitFor(async () => (await client.get('/queue')).body.writes === 0, 'the queue to be empty')
  for (const { body: { receipt } } of [first, next]) {
    matches(t, (await client.get(`/receipts/${receipt}`)).body, { state: 'committed' })
  }
  t.equal(hook.calls.filter(({ body }) => body.request === 'queued').length, 1)
})

test('applies onFailure if a hook is slower than the write timeout', async (t) => {
  const client = await startNodeWithCollection(t, { writeTimeoutSeconds: 2 })
  const hook = await startHook(t, hang)
  const slow = { name: 'slow', url: hook.url, timeoutMs: 2500 }
  await set(client, slow)
  await client.put(`${keysPath}/k?ack=queue`, { data: 1 })
  const waitsFor = 'validation hook "slow" failed: no response within 2500 ms'
  await waitFor(async () => (await client.get('/queue')).body.waitsFor === waitsFor, 'the reason to appear')
  await set(client, { ...slow, onFailure: 'fail-open' })
  await waitFor(async () => (await client.get('/queue')).body.writes === 0, 'the queue to be empty')
  t.equal((await client.get(`${keysPath}/k`)).status, 200)
})

test('does not call the hook for a duplicate of an applied write', async (t) => {
  const client = await startNodeWithCollection(t)
  const hook = await startHook(t)
  await set(client, { name: 'naming', url: hook.url })
  const { raft } = client.app
  const { after: _, ...receipt } = raft.receipts.issue(60_000, true)
  const write = { kind: 'write' as const, compare: [], then: [{ type: 'put' as const }], receipt }
  const first = await raft.propose(write)
  hook.answer = refuse('no')
  matches(t, await raft.propose(write), { ok: true, revision: first.revision })
  t.equal(hook.calls.length, 1)
})

test('validates webhooks, and shows them only to administrators', async (t) => {
  const policy = { identities: { ops: { admin: true }, ann: { read: ['*'], write: ['*'] } } }
  const client = await startNodeWithCollection(t, files(t, { tokens: ['ops', 'ann'], policy }).config)
  const hook = { name: 'naming', url: 'https://hooks.example/check', headers: { authorization: 'Bearer s3cret' } }
  const put = async (...webhooks: object[]) => client.put('/cluster/settings', { webhooks }, bearer('ops'))
  matches(t, await put(hook), { status: 200, body: { webhooks: [{ ...hook, timeoutMs: 2000, onFailure: 'fail-closed' }] } })
  matches(t, (await client.get('/cluster/settings', bearer('ops'))).body, { webhooks: [hook] })
  for (const path of ['/cluster/settings', '/cluster', '/snapshot', '/changes', '/metrics', '/locks']) {
    t.notMatch(JSON.stringify((await client.get(path, bearer('ann'))).body), /s3cret/, path)
  }
  for (const [wrong, field] of [
    [{ url: 'http://hooks.example/check' }, 'url'],
    [{ url: 'ftp://127.0.0.1/' }, 'url'],
    [{ url: 'nowhere' }, 'url'],
    [{ url: 'https://ann:s3cret@hooks.example' }, 'url'],
    [{ tenant: 'a//b' }, 'tenant'],
    [{ headers: { 'content-length': '5' } }, 'headers/content-length'],
    [{ headers: { 'a b': '5' } }, 'headers/a b'],
    [{ headers: { a: 's3cret\r\nhost: b' } }, 'headers/a'],
    [{ name: 'Not so' }, 'name'],
    [{ timeoutMs: 5 }, 'timeoutMs'],
    [{ onFailure: 'never' }, 'onFailure'],
  ] as const) {
    const { status, body } = await put({ ...hook, ...wrong })
    t.equal(status, 400, field)
    t.equal(body.field, `/webhooks/0/${field}`)
    t.notMatch(JSON.stringify(body), /s3cret/, 'the error does not contain the secret')
  }
  matches(t, (await put(hook, hook)).body, { field: '/webhooks/1/name' })
  for (const url of ['http://127.0.0.1:1/', 'http://localhost:1/', 'http://[::1]:1/']) t.equal((await put({ ...hook, url })).status, 200, url)
})
