import { join } from 'node:path'
import t from 'tap'
import { proposalLimits } from '../../model/proposal-record.ts'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { refuse, startHook } from '../webhooks/hook.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, write, propose, until } = await startTeam(t)
const act = (id: number, action: string, body = {}) => node.post(`/proposals/${id}/${action}`, body, bob)

t.test('checks schemas when a proposal is made, and again when it is approved', async (t) => {
  const id = await propose([put('PORT', 'high')])
  await write({ type: 'collection-update', tenant: production, collection: 'env', pattern: 'PORT', schema: { type: 'integer' } })
  t.equal((await node.post('/imports', { changes: [put('PORT', 'low')], propose: true }, ann)).body.code, 'SCHEMA_VIOLATED')
  matches(t, (await node.get(`/proposals/${id}/effects`, bob)).body.checks[0], { names: ['env'], result: 'failed', detail: /PORT/ })
  t.equal((await act(id, 'approve')).body.code, 'SCHEMA_VIOLATED')
  t.equal((await node.get(`/proposals/${id}`, bob)).body.state, 'open')
})

t.test('calls hooks at both times, and names the approver to them', async (t) => {
  const [hook, refusing] = [await startHook(t), await startHook(t, refuse('frozen'))]
  const setHook = (...urls: string[]) => node.put('/cluster/settings', { webhooks: urls.map((url) => ({ name: 'check', url })) }, admin)
  await setHook(hook.url)
  const [first, second] = [await propose([put('HOOK1', 1)]), await propose([put('HOOK2', 1)])]
  await act(first, 'approve')
  const proposed = { author: 'token:ann', dryRun: true, proposed: true }
  matches(t, hook.calls.map(({ body }) => body), [proposed, proposed, { author: 'token:ann', approver: 'token:bob', proposal: first }])
  await setHook(refusing.url)
  t.equal((await act(second, 'approve')).body.code, 'WRITE_REJECTED')
  await setHook()
})

t.test('names the tenants and consumers that a shared value reaches', async (t) => {
  const revision = await write(
    { type: 'collection-create', tenant: 'acme', collection: 'env' }, { type: 'collection-update', tenant: 'acme', collection: 'env', shared: true },
    put('SHARED', 0, 'acme/staging'))
  for (const tenant of ['acme%2Fstaging', 'acme%2Fproduction']) await node.post(`/tenants/${tenant}/consumers`, { name: 'web', revision, inherit: true }, admin)
  const id = await propose([put('SHARED', 1, 'acme')])
  matches(t, (await node.get(`/proposals/${id}/effects`, bob)).body, {
    reaches: [production], overriddenBy: ['acme/staging'], consumers: [{ tenant: production }],
  })
})

t.test('stores a repeated request once', async (t) => {
  const send = async () => (await node.post('/imports', { changes: [put('RETRY', 1)], propose: true }, { ...ann, 'idempotency-key': 'a' })).body.id
  const id = await send()
  t.strictSame([typeof id, await send()], ['number', id])
})

t.test('makes a proposal outdated if its tenant gets another name, and hides that name', async (t) => {
  await write({ type: 'tenant-create', tenant: 'acme/old' })
  const id = await propose([{ type: 'collection-create', tenant: 'acme/old', collection: 'env' }])
  await node.put('/tenants/acme%2Fold', { name: 'acme/hidden' }, admin)
  await write({ type: 'tenant-create', tenant: 'acme/old' })
  t.equal((await until(id, 'outdated')).reason, 'the tenant acme/old was renamed')
})

t.test('keeps proposals and their results through a restart and a restore', async (t) => {
  const file = join(tempDir(t), 'all.backup')
  const backUp = (...args: string[]) => run(t, ['backup', '--url', node.url, '--token', admin.authorization.slice(7), ...args])
  const [open, approved, rejected] = [await propose([put('A', 1)]), await propose([put('B', 1)]), await propose([put('C', 1)])]
  await backUp(file)
  const { revision } = (await act(approved, 'approve')).body
  await act(rejected, 'reject', { reason: 'Too early' })
  const later = await propose([put('D', 1)])
  await backUp('--since', file)
  const paths = [...[open, approved, rejected, later].map((id) => `/proposals/${id}`), `/changes/${revision}`]
  const textsAt = (copy: typeof node) => Promise.all(paths.map(async (path) => (await copy.get(path, bob)).text))
  const expected = await textsAt(node)
  const dataDir = join(tempDir(t), 'data')
  await run(t, ['restore', file, '--data-dir', dataDir])
  const restored = await startNode(t, { dataDir })
  t.strictSame(await textsAt(restored), expected)
  await restored.app.close()
  const restarted = await startNode(t, { dataDir })
  t.strictSame(await textsAt(restarted), expected)
  t.equal((await restarted.post(`/proposals/${open}/approve`, {}, bob)).body.state, 'applied')
  t.equal((await restarted.post('/imports', { changes: [put('E', 1)], propose: true }, ann)).body.id, later + 1)
})

t.test('drops the closed proposals of the largest owner, and tells readers of events', async (t) => {
  const kept = await propose([put('KEPT', 1)], {}, bob)
  await act(kept, 'withdraw')
  const { closedBytes } = proposalLimits
  proposalLimits.closedBytes = 1_000_000
  t.teardown(() => { proposalLimits.closedBytes = closedBytes })
  const large = []
  for (let count = 0; count < 4; count++) {
    large.push(await propose([put('LARGE', 'x'.repeat(400_000))]))
    await act(large.at(-1)!, 'reject')
  }
  const statuses = await Promise.all([kept, ...large].map(async (id) => (await node.get(`/proposals/${id}`, bob)).status))
  t.strictSame(statuses, [200, 404, 200, 200, 200])
  t.equal((await node.get('/proposals/events?since=0', bob)).body.missed, true)
})

t.test('ends a proposal that gets no approval in time', async (t) => {
  const id = await propose([put('LATE', 1)])
  const { openDays } = proposalLimits
  proposalLimits.openDays = 0
  t.teardown(() => { proposalLimits.openDays = openDays })
  await until(id, 'expired')
  matches(t, (await act(id, 'approve')).body, { code: 'PROPOSAL_STATE', state: 'expired' })
})
