import { test } from 'tap'
import { assertProblem } from '../support/responses.ts'
import { waitFor } from '../support/wait-for.ts'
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

test('gives no new lifetime to the tokens that an expired token has created', async (t) => {
  const { node, admin, create } = await secure(t)
  const laptop = await create('laptop', { write: ['acme'] }, await create('ci', { write: ['acme'] }))
  await node.post('/tokens/ci/rotate', { expiresSeconds: 1 }, admin)
  await waitFor(async () => (await node.get('/whoami', laptop)).status === 401, 'the expiry')
  const extend = () => node.post('/tokens/ci/rotate', { expiresSeconds: 600 }, admin)
  assertProblem(t, await extend(), 403, 'GRANT_REFUSED')
  assertProblem(t, await node.get('/whoami', laptop), 401, 'CREDENTIAL_EXPIRED')
  await node.delete('/tokens/laptop', admin)
  t.equal((await extend()).status, 200)
})
