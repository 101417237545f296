import { test } from 'tap'
import { Confirmation } from '../../app/cli/writes/confirmation.ts'
import { secure } from '../auth/secured.ts'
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
  const confirmation = new Confirmation({ previous, revision, consumersMin: 0 })
  confirmation.update([list], performance.now())
  t.equal(confirmation.progress, `0 of 1 consumer have applied revision ${revision}.`)
  await node.post('/tenants/acme/consumers', { name: 'other', revision }, admin)
  confirmation.update([(await node.get('/tenants/acme/consumers', admin)).body], performance.now())
  t.equal(confirmation.isConfirmed, false)
})
