import t from 'tap'
import { bearer, files, tokenOf } from '../../auth/files.ts'
import { secure, withSecret } from '../../auth/secured.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { run, type CommandResult } from '../command.ts'

const node = await startNode(t)
const enabled = await run(t, ['auth', 'enable', '--url', node.url])
const as = (secret: string, line: string, url = node.url): Promise<CommandResult> => run(t, line.split(' '), { CHANGEWELL_URL: url, CHANGEWELL_TOKEN: secret.trim() })
const admin = enabled.stdout
const onlySecret = /^cw_[\w-]{43}\n$/

t.test('prints the first token once', async (t) => {
  matches(t, admin, onlySecret)
  matches(t, await run(t, ['auth', 'enable', '--url', node.url]), { code: 1, stdout: '', stderr: /already on/ })
})

t.test('creates, lists, rotates and revokes a token', async (t) => {
  const created = await as(admin, 'tokens create deploy --write acme/staging --read acme --expires 90d')
  matches(t, created, { code: 0, stdout: onlySecret, stderr: /expires at 20/ })
  const { createdAt, expiresAt } = node.app.database.access.tokens.get('deploy')!
  t.equal(expiresAt! - createdAt, 90 * 86_400_000)
  t.match((await as(created.stdout, 'tokens')).stdout, /^deploy\ttoken:admin\t20\S+Z\t20\S+Z\tread acme; write acme\/staging\n$/)
  matches(t, await as(admin, 'tokens rotate deploy --overlap 1d'), { stdout: onlySecret, stderr: /previous secret works until/ })
  matches(t, await as(admin, 'tokens revoke deploy'), { code: 0, stdout: 'revoked deploy\n' })
})

t.test('explains missing rights and invalid durations', async (t) => {
  matches(t, await as(admin, 'tokens create two --read a,b'), { code: 0, stderr: /"a,b" is the name of one tenant/ })
  matches(t, await as(admin, 'tokens create web'), { code: 2, stderr: /at least one of --read/ })
  matches(t, await as(admin, 'tokens create web --admin --expires 90'), { code: 2, stderr: /such as 30m, 12h or 90d/ })
})

t.test('changes rules, and shows the audit log', async (t) => {
  const row = 'group:corp:developers\tread *; write */staging\n'
  matches(t, await as(admin, 'rules set group:corp:developers --read * --write */staging'), { stdout: row, stderr: /no issuer corp yet/ })
  t.equal((await as(admin, 'rules')).stdout, row)
  t.equal((await as(admin, 'rules delete group:corp:developers')).code, 0)
  t.match((await as(admin, 'audit --limit 2')).stdout, /^20\S+Z\ttoken:admin\trule-delete\tgroup:corp:developers\t\{.*\}\n.*\trule-set\t.*\n$/)
})

t.test('warns about a right on a collection, unless this reveals the collection', async (t) => {
  const root = withSecret(admin.trim())
  for (const name of ['shop', 'shop/production']) await node.post('/tenants', { name }, root)
  await node.post('/tenants/shop%2Fproduction/collections', { name: 'flags' }, root)
  const stderr = /warning: "shop\/production\/flags" is not a tenant, .* collection "flags" of "shop\/production"/
  const created = await as(admin, 'tokens create flags --write shop/production/flags')
  matches(t, created, { code: 0, stdout: onlySecret, stderr })
  matches(t, await as(admin, 'rules set user:flags --read shop/production/flags'), { code: 0, stderr })
  const warningsOf = async (name: string, path: string, caller = root) => (
    (await node.post('/tokens', { name, write: [path] }, caller)).body.warnings)
  t.equal((await warningsOf('key', 'shop/production/flags/beta')).length, 1)
  t.equal((await warningsOf('star', '*/*/flags')).length, 1)
  t.equal(await warningsOf('stars', 'shop/*'), undefined)
  t.equal(await warningsOf('tenant', 'shop/production'), undefined)
  t.equal(await warningsOf('future', 'shop/production/eu'), undefined)
  t.equal(await warningsOf('hidden', 'shop/production/flags', withSecret(created.stdout.trim())), undefined)
})

t.test('prints the rights that a new rule removes', async (t) => {
  t.equal((await as(admin, 'rules set user:ann --read a/b --read c --write c --metrics')).stderr, '')
  matches(t, await as(admin, 'rules set user:ann --read a'), {
    stdout: 'user:ann\tread a\n', stderr: 'Removed from the rule: read c; write c; metrics\n',
  })
})

t.test('names the tokens that lose and regain their rights with a rule', async (t) => {
  const policy = { identities: { root: { admin: true, metrics: true, read: ['*'], write: ['*'] } } }
  const { node, admin } = await secure(t, files(t, { tokens: ['root', 'bob'], policy }).config, { caller: bearer('root') })
  await node.put('/rules/user:bob', { write: ['acme'] }, admin)
  t.equal((await node.post('/tokens', { name: 'ci', write: ['acme'] }, bearer('bob'))).status, 201)
  const stderr = /warning: bob has created the tokens ci\. .*changewell tokens revoke/
  matches(t, await as(tokenOf('root'), 'rules delete user:bob', node.url), { code: 0, stderr })
  matches(t, await as(tokenOf('root'), 'rules set user:bob --write acme', node.url), { code: 0, stderr })

  await node.put('/rules/user:bob', { admin: true, write: ['acme'] }, admin)
  const { secret } = (await node.post('/tokens', { name: 'last', admin: true }, admin)).body
  const propose = node.app.raft.propose.bind(node.app.raft)
  t.capture(node.app.raft, 'propose', async (...args: Parameters<typeof propose>) => {
    const outcome = await propose(...args)
    const [proposal] = args
    if (proposal.kind === 'access' && proposal.change.action === 'rule-delete') await node.delete('/tokens/last', admin)
    return outcome
  })
  matches(t, await as(secret, 'rules delete user:bob', node.url), { code: 0, stderr: /cannot list the tokens/ }, 'a later failure')
})

t.test('replaces a lost token with the help of a token file', async (t) => {
  const { dataDir } = node.app.config
  const service = (await node.post('/tokens', { name: 'service', read: ['*'] }, withSecret(admin.trim()))).body.secret
  await node.app.close()
  const withFile = await startNode(t, { dataDir, ...files(t, { tokens: ['rescue'] }).config })
  const { stdout } = await as(tokenOf('rescue'), 'tokens rotate admin --overlap 0', withFile.url)
  await withFile.app.close()
  const restarted = await startNode(t, { dataDir })
  const statuses = [stdout, service, admin, tokenOf('rescue')].map(async (secret) => (await restarted.get('/tenants', withSecret(secret.trim()))).status)
  t.strictSame(await Promise.all(statuses), [200, 200, 401, 401])
})
