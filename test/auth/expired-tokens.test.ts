import { mock } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { test } from 'tap'
import { allRights } from '../../model/access.ts'
import { accessKey } from '../../storage/rows/access.ts'
import { inSeconds, startIssuer } from '../support/issuer.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { secure } from './secured.ts'

const expiredDaysAgo = (name: string, days: number) => (
  { name, rights: allRights, hash: name, expiresAt: Date.now() - days * 86_400_000, creator: null, createdAt: 0 })

test('deletes a token from the list and the disk seven days after its expiry', async (t) => {
  const { node: { app }, admin } = await secure(t)
  const tokens = [expiredDaysAgo('old', 7.1), expiredDaysAgo('recent', 6.9)]
  for (const token of tokens) {
    await app.raft.propose({ kind: 'access', epoch: app.database.access.epoch, change: { action: 'token-create', token } })
  }
  // A leader searches at its start, and then once an hour.
  await app.close()
  const node = await startNode(t, { dataDir: app.config.dataDir })
  const names = async () => (await node.get('/tokens', admin)).body.tokens.map(({ name }: { name: string }) => name)
  await waitFor(async () => (await names()).length < 3, 'the deletion')
  t.strictSame(await names(), ['admin', 'recent'])
  const rows = await Promise.all(tokens.map((token) => node.app.database.store.get('catalog', accessKey({ token }))))
  t.strictSame(rows.map(Boolean), [false, true])
})

test('frees the cached results for expired tokens and JWTs without a further request', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const timers = mock.method(globalThis, 'setInterval')
  const { node, admin, create } = await secure(t)
  const eachMinute = timers.mock.calls.flatMap(({ arguments: [task, ms] }) => ms === 60_000 ? [task as () => void] : [])
  timers.mock.restore()
  const { jwt, access, database } = node.app
  const issuer = await startIssuer(t)
  await node.put('/issuers/corp', issuer.settings, admin)
  const lasting = await issuer.sign()
  await jwt.verify(lasting)
  await create('job', { read: ['acme'], expiresSeconds: 1 })
  const { hash } = database.access.tokens.get('job')!
  const results = [
    new WeakRef(access.permissions.standingOf({ kind: 'token', identity: 'token:job', hash })!),
    new WeakRef(await jwt.verify(await issuer.sign({ exp: inSeconds(3) }))),
  ]
  await waitFor(() => jwt.now > Math.max(...results.map((result) => result.deref()?.expiresAt ?? 0)), 'the expiry')
  for (const task of eachMinute) task()
  await waitFor(() => {
    collectGarbage()
    return results.every((result) => result.deref() === undefined)
  }, 'the release')
  t.not(jwt.cached(lasting), null, 'keeps a valid token')
})
