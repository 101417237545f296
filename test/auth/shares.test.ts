import { test } from 'tap'
import { fillLeases } from '../support/fill-leases.ts'
import { matches } from '../support/matches.ts'
import { secure } from './secured.ts'

test('reserves the last leases for callers that hold few, and counts tokens for their root', async (t) => {
  const { node, create } = await secure(t)
  const greedy = await create('greedy', { write: ['a'] })
  const child = await create('child', { write: ['a'] }, greedy)
  const modest = await create('modest', { write: ['b'] })
  const lease = { ttlSeconds: 600 }
  fillLeases(node, 89_999, 'token:greedy')
  const last = await node.post('/leases', lease, child)
  t.equal(last.status, 201)
  for (const caller of [greedy, child]) {
    matches(t, (await node.post('/leases', lease, caller)).body, { status: 429, code: 'SHARE_EXCEEDED', resource: 'leases', limit: 90_000 })
  }
  await node.delete(`/leases/${last.body.id}`, child)
  t.equal((await node.post('/leases', lease, greedy)).status, 201, 'a revocation frees a place')
  fillLeases(node, 4999, 'token:modest')
  t.equal((await node.post('/leases', lease, modest)).status, 201)
  matches(t, (await node.post('/leases', lease, modest)).body, { code: 'SHARE_EXCEEDED', limit: 5000 })
})
