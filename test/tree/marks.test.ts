import t from 'tap'
import { markLimits, markPartBytes } from '../../model/mark.ts'
import { put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, ann, bob, create, valueOf, write } = await startTeam(t)

const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/marks/git`

const missing = { version: 0, content: null }
const gone = { version: 0, content: '' }

async function markOf (tenant: string): Promise<object> {
  const { version, content } = (await node.get(pathOf(tenant), admin)).body
  return { version, content }
}

t.test('replaces a mark together with the data, or neither', async (t) => {
  const send = (change: object, ifVersion: number, content: string, fields = {}) => (
    node.post('/imports', { changes: [change], mark: { tenant: 'acme', kind: 'git', ifVersion, parts: [...content] }, ...fields }, admin))
  t.strictSame(await markOf('acme'), { version: 0, content: null })
  t.equal((await send(put('A', 1), 0, 'AAAA')).status, 200)
  matches(t, await send(put('A', 2), 0, 'BBBB'), { status: 412, body: { code: 'MARK_CHANGED' } })
  matches(t, await send({ ...put('A', 3), ifRevision: 0 }, 1, 'CCCC'), { body: { code: 'PRECONDITION_FAILED' } })
  t.equal((await send(put('A', 4), 1, 'DDDD', { dryRun: true })).status, 200)
  t.strictSame([await markOf('acme'), await valueOf('acme/production', 'A')], [{ version: 1, content: 'AAAA' }, 1])
})

t.test('replaces the mark of a proposal only with its approval', async (t) => {
  const propose = (key: string, tenant = 'acme') => (
    node.post('/imports', { changes: [put(key, 1)], propose: true, mark: { tenant, kind: 'git', ifVersion: 1, parts: [key] } }, ann))
  const [first, second] = [(await propose('B')).body.id, (await propose('C')).body.id]
  matches(t, await propose('D', 'other'), { status: 403, body: { pointer: '/mark' } })
  t.equal((await node.put(pathOf('acme'), { ifVersion: 1, parts: [] }, ann)).status, 403)
  t.strictSame(await markOf('acme'), { version: 1, content: 'AAAA' })
  t.equal((await node.post(`/proposals/${second}/approve`, {}, bob)).status, 200)
  matches(t, await node.post(`/proposals/${first}/approve`, {}, bob), { body: { code: 'PROPOSAL_OUTDATED' } })
  t.strictSame([await markOf('acme'), await valueOf('acme/production', 'B')], [{ version: 2, content: 'C' }, undefined])
})

/** Creates a tenant together with its mark. */
async function createMarked (tenant: string): Promise<object> {
  const mark = { tenant, kind: 'git', ifVersion: 0, parts: ['AAAA'] }
  await node.post('/imports', { changes: [{ type: 'tenant-create', tenant }], mark }, admin)
  return { version: 1, content: 'AAAA' }
}

t.test('hides the mark of a renamed tenant, also from the next holder of the name, until it returns', async (t) => {
  const own = await createMarked('shop')
  await node.put('/tenants/shop', { name: 'store' }, admin)
  t.strictSame([await markOf('shop'), await markOf('store')], [gone, missing])
  await write({ type: 'tenant-create', tenant: 'shop' })
  t.strictSame(await markOf('shop'), missing)
  matches(t, await node.put(pathOf('shop'), { ifVersion: 1, parts: [] }, admin), { body: { code: 'MARK_CHANGED' } })
  await write({ type: 'tenant-delete', tenant: 'shop' })
  await node.put('/tenants/store', { name: 'shop' }, admin)
  t.strictSame(await markOf('shop'), own)
})

t.test('returns a mark with the undo of the deletion of its own tenant only', async (t) => {
  const remove = async (): Promise<number> => (
    (await node.post('/imports', { changes: [{ type: 'tenant-delete', tenant: 'lab' }] }, admin)).body.revision)
  const undo = async (revision: number) => t.equal((await node.post(`/changes/${revision}/undo`, {}, admin)).status, 200)
  const own = await createMarked('lab')
  const first = await remove()
  t.strictSame(await markOf('lab'), gone)
  await write({ type: 'tenant-create', tenant: 'lab' })
  await undo(await remove())
  t.strictSame(await markOf('lab'), missing)
  await remove()
  await undo(first)
  t.strictSame(await markOf('lab'), own)
})

t.test('deletes a mark, also that of a deleted tenant', async (t) => {
  await Promise.all(['kept', 'left'].map(createMarked))
  await write({ type: 'tenant-delete', tenant: 'left' })
  for (const tenant of ['kept', 'left', 'never']) {
    t.equal((await node.delete(pathOf(tenant), admin)).status, 200)
    t.strictSame(await markOf(tenant), missing)
  }
})

t.test('gives each caller a share, and makes room with its marks of missing tenants', async (t) => {
  const greedy = await create('greedy', { write: ['greedy'] })
  const body = { ifVersion: 0, parts: Array(markLimits.contentBytes / markPartBytes).fill('A'.repeat(markPartBytes)) }
  const names = Array.from({ length: 45 }, (_, at) => `greedy/t${at}`)
  await write(...['greedy', ...names].map((tenant) => ({ type: 'tenant-create', tenant })))
  let count = 0
  while ((await node.put(pathOf(names[count]!), body, greedy)).status === 200) count++
  t.equal(count, 31)
  matches(t, await node.put(pathOf(names[count]!), body, greedy), { status: 409, body: { code: 'MARK_LIMIT_REACHED' } })
  t.equal((await node.put(pathOf('acme/staging'), body, ann)).status, 200)
  t.equal((await node.put(pathOf(names[0]!), { ...body, ifVersion: 1 }, greedy)).status, 200, 'an existing mark still moves')

  await write(...names.slice(1, 4).map((tenant) => ({ type: 'tenant-delete', tenant })))
  t.equal((await node.put(pathOf(names[count]!), body, greedy)).status, 200)
  const [kept, ...deleted] = await Promise.all(names.slice(0, 4).map(markOf))
  matches(t, kept, { version: 2 })
  t.strictSame(deleted, [missing, missing, gone])
})
