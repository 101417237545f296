import t from 'tap'
import { markLimits, markPartBytes } from '../../model/mark.ts'
import { put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, ann, bob, create, valueOf, write } = await startTeam(t)

const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/marks/git`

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
  const versions = await Promise.all(names.slice(0, 4)
    .map(async (name) => (await node.get(pathOf(name), admin)).body.version))
  t.strictSame(versions, [2, 0, 0, 1])
})
