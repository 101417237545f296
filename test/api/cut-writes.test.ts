import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

test('refuses the removed start of a write only for the tenants that its rest changes', async (t) => {
  const node = await startNodeWithCollection(t)
  for (const name of ['busy', 'quiet', 'acme/eu']) await node.post('/tenants', { name })
  await node.post('/tenants/busy/collections', { name: 'settings' })
  const previous = (await node.put(`${keysPath}/old`, { data: 1 })).body.revision
  const [revision, end] = [previous + 1, previous + 2]
  const put = (tenant: string) => ({ tenant, collection: 'settings', key: 'live', data: 1 })
  await node.post('/changes', { changes: [put('busy'), put('acme')] })
  for (let count = 0; count < 2; count++) await node.post('/changes', put('busy'))
  await node.put('/cluster/settings', { tenants: [{ tenant: 'busy', historyChanges: 1 }] })
  await waitFor(() => node.app.database.gaps.size > 0, 'the trim')

  const refusal = { code: 'REVISION_TRIMMED', revision, previous, oldest: end }
  const reads = [
    `${keysPath}?revision=`, `${keysPath}/live?revision=`, '/snapshot?tenant=acme&revision=',
    '/snapshot?tenant=acme/eu&inherit=true&revision=', '/tenants/acme/history?write=',
  ]
  for (const path of reads) matches(t, (await node.get(path + revision)).body, refusal, path)
  matches(t, (await node.post('/tenants/acme/revert', { revision })).body, refusal)
  for (const inside of [revision, end]) t.equal((await node.post(`/changes/${inside}/undo`, {})).status, 410)
  t.equal((await node.get(`${keysPath}/live`)).status, 200)

  t.equal((await node.get(`/snapshot?tenant=quiet&revision=${revision}`)).status, 200)
  t.equal((await node.get(`${keysPath}/live?revision=${end}`)).status, 200)
  t.equal((await node.get('/tenants/acme/history')).body.changes[0].previous, previous)
  const { body } = await node.post('/tenants/acme/revert', { revision: previous })
  matches(t, body.changes, [{ type: 'delete', key: 'live' }])
})
