import { test } from 'tap'
import { assertProblem } from '../support/responses.ts'
import { bearer, files } from './files.ts'
import { secure, withSecret } from './secured.ts'

test('gives no rights back to the tokens that a rotated token has created', async (t) => {
  const policy = { identities: { root: { read: ['*'], write: ['*'], admin: true, metrics: true } } }
  const { node, admin, create } = await secure(t, files(t, { tokens: ['root', 'ann'], policy }).config, { caller: bearer('root') })
  const rights = { read: ['acme'], write: ['acme'] }
  await node.put('/rules/user:ann', rights, admin)
  const laptop = await create('laptop', rights, await create('ci', rights, bearer('ann')))
  await node.delete('/rules/user:ann', admin)
  assertProblem(t, await node.post('/tokens/ci/rotate', {}, admin), 403, 'GRANT_REFUSED')
  assertProblem(t, await node.get('/whoami', laptop), 403, 'FORBIDDEN')
  await node.delete('/tokens/laptop', admin)
  const { secret } = (await node.post('/tokens/ci/rotate', {}, admin)).body
  t.strictSame((await node.get('/whoami', withSecret(secret))).body.write, ['acme'])
})

test('keeps the name of a revoked token until its leases have ended', async (t) => {
  const { node, admin, create } = await secure(t)
  const { id } = (await node.post('/leases', { ttlSeconds: 600 }, await create('deploy', { write: ['a'] }))).body
  await node.delete('/tokens/deploy', admin)
  const namesake = { name: 'deploy', write: ['b'] }
  assertProblem(t, await node.post('/tokens', namesake, admin), 409, 'TOKEN_EXISTS', { hasLeases: true })
  await node.delete(`/leases/${id}`, admin)
  t.equal((await node.post('/tokens', namesake, admin)).status, 201)
})
