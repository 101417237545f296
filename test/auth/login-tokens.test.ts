import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { createLoginToken } from '../../plugins/auth/credentials/login-token.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { basic, bearer, files } from './files.ts'
import { withSecret } from './secured.ts'

test('a login token has the rights of its user until it expires, and cannot be extended or forged', async (t) => {
  const policy = { identities: { ann: { read: ['acme'] }, bob: { admin: true }, ci: { admin: true } } }
  const config = { ...files(t, { users: ['ann', 'bob'], tokens: ['ci'], policy }).config, dataDir: tempDir(t) }
  const first = await startNode(t, config)
  const logins = await Promise.all([1, 2].map(() => first.post('/auth/login', { expiresSeconds: 600 }, basic('ann'))))
  t.equal(first.app.access.isReplicated, false, 'the files still decide whether authentication is on')
  await first.app.close()

  const node = await startNode(t, config)
  for (const { body } of logins) matches(t, (await node.get('/whoami', withSecret(body.token))).body, { identity: 'ann', read: ['acme'], admin: false })
  const token: string = logins[0]!.body.token
  for (const caller of [withSecret(token), bearer('ci')]) matches(t, (await node.post('/auth/login', {}, caller)).body, { code: 'GRANT_REFUSED' })
  const hash = /^bob:(.*)$/m.exec(readFileSync(config.authHtpasswd!, 'utf8'))![1]!
  const forged = [
    token.replace(/\.\d+\./, '..'), token.replace('YW5u', 'Ym9i'), token.slice(0, -1), 'cwl_', createLoginToken({ user: 'bob', expiresAt: null }, hash, ''),
  ]
  for (const each of forged) matches(t, (await node.get('/whoami', withSecret(each))).body, { code: 'UNAUTHENTICATED' })
  const { trust } = node.app.access.permissions
  t.intercept(trust, 'now', { value: trust.now + 600_000 })
  matches(t, (await node.get('/whoami', withSecret(token))).body, { code: 'CREDENTIAL_EXPIRED' })
})
