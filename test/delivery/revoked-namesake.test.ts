import { test } from 'tap'
import { secure } from '../auth/secured.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'

test('waits for a late consumer whose revoked namesake is still listed', async (t) => {
  const { node, admin, create } = await secure(t)
  await node.post('/tenants', { name: 'acme' }, admin)
  await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
  const previous = await node.revision()
  const report = async () => (
    node.post('/tenants/acme/consumers', { name: 'web', revision: previous }, await create('web', { read: ['acme'] })))
  await report()
  await node.delete('/tokens/web', admin)
  await report()
  await node.put(`${keysPath}/a`, { data: 1 }, admin)
  const revision = await node.revision()
  const list = (await node.get('/tenants/acme/consumers', admin)).body
  t.strictSame(list.consumers.map(({ state }: { state: string }) => state), ['late', 'silent'])
  const verdict = async () => (await node.post('/verdicts', { tenants: ['acme'], since: previous, until: revision }, admin)).body
  matches(t, await verdict(), { result: 'unknown', running: 0, expected: 1 })
  await node.post('/tenants/acme/consumers', { name: 'other', revision }, admin)
  matches(t, await verdict(), { result: 'unknown', running: 1, expected: 2 })
})
