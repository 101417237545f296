import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { openReplica, type View } from '../src/index.ts'

t.test('waits for an async validation, and keeps its rejection after a confirmation', async (t) => {
  const node = await startNodeWithCollection(t)
  const validate = async (view: View): Promise<boolean> => {
    await setImmediate()
    return await view.unseal('settings', 'port') !== 0
  }
  await using acme = await openReplica({ url: node.url, tenant: 'acme', validate, consumer: { manual: true } })
  const accepted = acme.status.revision
  const [[status]] = await Promise.all([once(acme, 'status'), node.put(`${keysPath}/port`, { data: 0 })])
  matches(t, status, { state: 'stale', problem: { code: 'REJECTED', message: /returned false$/ } })
  t.equal(acme.collection('settings').size, 0)

  acme.confirm(accepted + 1)
  const consumers = async (): Promise<Array<{ revision: number }>> => (await node.get('/tenants/acme/consumers')).body.consumers
  await waitFor(async () => (await consumers()).some(({ revision }) => revision > 0), 'the report')
  matches(t, await consumers(), [{ state: 'rejected', revision: accepted }])
})

t.test('holds back the deletion of a collection', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/old`, { data: 1 })
  await using acme = await openReplica({ url: node.url, tenant: 'acme', validate: (view) => view.collection('settings').size === 1 })
  await Promise.all([once(acme, 'status'), node.request('DELETE', '/tenants/acme/collections/settings?recursive=true')])
  t.strictSame(acme.collection('settings').toJSON(), { old: 1 })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  await acme.reached((await acme.put('settings', 'new', 2)).revision)
  t.strictSame(acme.collection('settings').toJSON(), { new: 2 })
})
