import './only-store.ts'
import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'

const collection = { tenant: 'acme', collection: 'settings' }
const changes = [{ type: 'put', ...collection, key: 'port', data: 80 }]

test('tries, imports and undoes a write', async (t) => {
  const node = await startNodeWithCollection(t)
  matches(t, await node.post('/imports', { changes, dryRun: true }), { status: 200, body: { revision: 2 } })
  matches(t, await node.post('/imports', { changes }), { status: 200, body: { revision: 3 } })
  matches(t, await node.post('/changes/3/undo', { dryRun: true }), { status: 200, body: { violations: [] } })
  matches(t, await node.post('/changes/3/undo', {}), { status: 200, body: { revision: 4 } })
  t.equal((await node.get(`${keysPath}/port`)).status, 404)
})

test('refuses a write that asks for a feature, instead of making it directly', async (t) => {
  const node = await startNodeWithCollection(t)
  for (const body of [
    { changes, propose: true },
    { changes, rollout: true },
    { changes, stages: [{ ring: '5%', seconds: 60 }] },
    { changes: [{ type: 'collection-update', ...collection, pattern: '*', schema: { type: 'integer' } }] },
  ]) t.match((await node.post('/imports', body)).body.detail, /^Bad request: this node has no (proposals|schemas)/)
  t.equal(await node.revision(), 2)
})
