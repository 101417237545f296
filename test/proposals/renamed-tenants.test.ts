import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import type { Credentials } from '../auth/secured.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, write, propose, until } = await startTeam(t)
const team = (name: string) => create(name.replaceAll('/', '.'), { read: [name], write: [name], approve: [name] })
const tenant = (name: string) => [{ type: 'tenant-create', tenant: name }, { type: 'collection-create', tenant: name, collection: 'env' }]
const remove = (name: string) => node.delete(`/tenants/${encodeURIComponent(name)}?recursive=true`, admin)
const rename = (from: string, name: string) => node.put(`/tenants/${encodeURIComponent(from)}`, { name }, admin)

/** Returns the ids in both lists and in the events. */
async function seenBy (caller: Credentials, filter = '', at = node): Promise<number[]> {
  const read = async (path: string) => (await at.get(`${path}${filter}`, caller)).body
  const found = [
    ...(await read('/proposals?all=true')).proposals,
    ...(await read('/rollouts?all=true')).rollouts,
    ...(await read('/proposals/events?since=0')).events.map(({ proposal }: any) => proposal),
  ]
  return [...new Set<number>(found.map(({ id }) => id))].sort((a, b) => a - b)
}

t.test('shows proposals to the team of a renamed tenant, and not to the next one with its name', async (t) => {
  await write(...tenant('acme/older'), ...tenant('acme/shop'), ...tenant('acme/shop/web'))
  const id = await propose([put('PASSWORD', 'secret', 'acme/shop/web')], { stages: [{ ring: '5%', seconds: 60 }] })
  await rename('acme/shop', 'acme/store')
  await rename('acme/older', 'acme/shop')
  await write(...tenant('acme/shop/web'))
  await until(id, 'outdated')
  const [next, renamed] = [await team('acme/shop'), await team('acme/store')]
  t.strictSame([await seenBy(next), await seenBy(renamed)], [[], [id]])
  t.strictSame([await seenBy(ann, '&tenant=acme/shop'), await seenBy(ann, '&tenant=acme/store')], [[], [id]])
  for (const path of [`/proposals/${id}`, `/proposals/${id}/effects`, `/rollouts/${id}`]) {
    t.strictSame([(await node.get(path, next)).status, (await node.get(path, renamed)).status], [404, 200], path)
  }
  for (const action of ['reject', 'renew']) t.equal((await node.post(`/proposals/${id}/${action}`, {}, next)).status, 404)
  t.equal((await node.post(`/proposals/${id}/renew`, {}, ann)).body.code, 'PROPOSAL_REFUSED')
  const both = await create('both', { read: ['acme'], write: ['acme/shop'] })
  t.equal((await node.post(`/proposals/${id}/reject`, {}, both)).body.code, 'FORBIDDEN')
  t.equal((await node.post(`/proposals/${id}/reject`, {}, renamed)).body.state, 'rejected')

  const [file, dataDir] = [join(tempDir(t), 'all.backup'), join(tempDir(t), 'data')]
  await run(t, ['backup', '--url', node.url, '--token', admin.authorization.slice(7), file])
  await run(t, ['restore', file, '--data-dir', dataDir])
  const restored = await startNode(t, { dataDir })
  t.strictSame([await seenBy(next, '', restored), await seenBy(renamed, '', restored)], [[], [id]], 'after a restore')
})

t.test('leaves the proposals of a deleted tenant to the readers of its ancestors', async (t) => {
  await write(...tenant('acme/gone'))
  const [id, next] = [await propose([put('A', 1, 'acme/gone')]), await team('acme/gone')]
  t.strictSame(await seenBy(next), [id])
  await remove('acme/gone')
  t.strictSame(await seenBy(ann, '&tenant=acme/gone'), [id])
  await write(...tenant('acme/gone'))
  t.strictSame(await seenBy(next), [])
  t.equal((await node.get(`/proposals/${id}`, ann)).status, 200)
})

t.test('shows a proposal to the team of the tenant that it creates, and to no later one', async (t) => {
  const [id, own] = [await propose([...tenant('acme/new'), put('A', 1, 'acme/new')]), await team('acme/new')]
  t.strictSame(await seenBy(own), [id])
  await node.post(`/proposals/${id}/approve`, {}, bob)
  t.strictSame(await seenBy(own), [id])
  await rename('acme/new', 'acme/used')
  await write(...tenant('acme/new'))
  t.strictSame(await seenBy(own), [])
})

t.test('hides the aborted rollout of a top-level tenant from the next one with its name', async (t) => {
  await write(...tenant('coke'), { type: 'tenant-create', tenant: 'coke/canary', ring: true })
  const body = { changes: [put('A', 1, 'coke')], stages: [{ ring: 'canary', seconds: 600 }] }
  const { id } = (await node.post('/imports', body, admin)).body
  await rename('coke', 'pepsi')
  await until(id, 'aborted')
  await write(...tenant('coke'))
  t.strictSame([await seenBy(await team('coke')), await seenBy(await team('pepsi'))], [[], [id]])
  t.strictSame((await node.get('/tenants/coke/rollouts', admin)).body.rollouts, [])
})
