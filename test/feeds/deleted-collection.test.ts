import { test } from 'tap'
import { leftoverMarkerKey } from '../../storage/rows/leftovers.ts'
import { verifyStore } from '../support/database/verify.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

test('hides the keys of a large deleted collection at once, and removes their rows later', async (t) => {
  const node = await startNodeWithCollection(t)
  const { database } = node.app
  await waitFor(() => database.clusterVersion >= 3, 'cluster version 3')
  const [collection] = database.catalog.tenant('acme')!.collections.keys()
  for (const prefix of ['a', 'b']) {
    const changes = Array.from({ length: 600 }, (_, at) => ({ tenant: 'acme', collection, key: prefix + at, data: at }))
    await node.post('/changes', { changes })
  }
  await node.delete(`/tenants/acme/collections/${collection}?recursive=true`)
  await node.post('/tenants/acme/collections', { name: collection })
  await node.put(`${keysPath}/a0`, { data: 'new' })

  const { body } = await node.get('/tenants/acme/changes?since=0&limit=4')
  t.strictSame(body.changes.map(({ revision }: { revision: number }) => revision), [1, 1203, 1204, 1205])
  await waitFor(async () => await database.store.get('history', leftoverMarkerKey(1, 2)) === null, 'the removal')
  await verifyStore(database.store)
})
