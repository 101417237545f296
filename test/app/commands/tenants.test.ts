import { test } from 'tap'
import { matches } from '../../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../../support/node.ts'
import { commandsOf, run } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('creates, lists, renames and deletes tenants and collections', async (t) => {
  const node = await startNode(t)
  const changewell = commandsOf(t, node)
  matches(t, await changewell('tenants', 'create', 'acme'), { code: 0, stdout: 'revision 1\n' })
  matches(t, await changewell('tenants', 'create', 'acme/web', '--json'), { code: 0, stdout: '{"id":"2","name":"acme/web","revision":2}\n' })
  matches(t, await changewell('collections', 'create', 'acme/web/a%2Fb'), { code: 0, stdout: 'revision 3\n' })
  t.equal((await changewell('tenants')).stdout, 'acme\nacme/web\n')
  t.equal((await changewell('tenants', 'acme')).stdout, 'acme/web\n')
  t.equal((await changewell('collections', 'acme/web')).stdout, 'a/b\n')
  matches(t, JSON.parse((await changewell('collections', 'acme/web', '--json')).stdout), { collections: [{ id: '3', name: 'a/b' }] })
  matches(t, await changewell('tenants', 'rename', 'acme/web', 'acme/site'), { code: 0, stdout: 'revision 4\n' })
  matches(t, await changewell('collections', 'delete', 'acme/site/a%2Fb'), { code: 2, stderr: 'changewell: add --yes to confirm the deletion without a terminal\n' })
  matches(t, await changewell('collections', 'delete', 'acme/site/a%2Fb', '--yes'), { code: 0, stdout: 'revision 5\n' })
  matches(t, await changewell('tenants', 'delete', 'acme', '--yes'), { code: 0, stdout: 'revision 7\n' })
  t.strictSame(await changewell('tenants'), { code: 0, stdout: '', stderr: '' })
})

test('creates missing parents only with --parents, and all or none of them', async (t) => {
  const changewell = commandsOf(t, await startNode(t))
  matches(t, await changewell('tenants', 'create', 'acme/production/web'), { code: 1, stderr: /create acme\/production --parents\n$/ })
  matches(t, await changewell('tenants', 'create', `acme/production/${'x'.repeat(2000)}`, '--parents'), { code: 1 })
  t.equal((await changewell('tenants')).stdout, '')
  t.strictSame(await changewell('tenants', 'create', 'acme/production', '--parents', '--json'), {
    code: 0, stdout: '{"id":"2","name":"acme/production","revision":2}\n', stderr: 'Created the tenants acme, acme/production.\n',
  })
  t.strictSame(await changewell('collections', 'create', 'acme/production/web/env', '-p'), {
    code: 0, stdout: 'revision 4\n', stderr: 'Created the tenant acme/production/web and the collection acme/production/web/env.\n',
  })
  matches(t, await changewell('collections', 'create', 'acme/production/web/env', '-p'), { code: 1, stderr: /already/ })
})

test('creates parents below a tenant whose parent the caller cannot read', async (t) => {
  const { url } = await startNode(t)
  const as = (token: string, line: string) => run(t, line.split(' '), { CHANGEWELL_URL: url, CHANGEWELL_TOKEN: token.trim() })
  await as('', 'tenants create acme/staging --parents')
  const admin = (await as('', 'auth enable')).stdout
  const team = (await as(admin, 'tokens create team --expires 1d --read acme/staging --write acme/staging')).stdout
  matches(t, await as(team, 'collections create acme/staging/web/eu/env --parents'), { code: 0 })
  matches(t, await as(team, 'tenants create acme/production/web --parents'), { code: 1, stderr: /acme\/production/ })
  t.equal((await as(admin, 'tenants')).stdout, 'acme\nacme/staging\nacme/staging/web\nacme/staging/web/eu\n')
})

test('shows the number of keys and asks for confirmation before it deletes a tenant', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/k`, { data: 1 })
  const args = ['tenants', 'delete', 'acme', '--url', node.url]
  matches(t, await runInTerminal(t, args, [['[y/N] ', 'n\r']]), { code: 1, output: /^Delete the tenant acme with 0 child tenants and 1 key\? \[y\/N\] / })
  matches(t, await runInTerminal(t, args, [['[y/N] ', 'y\r']]), { code: 0, output: /revision 4\r\n$/ })

  await commandsOf(t, node)('collections', 'create', 'acme/env', '--parents')
  await node.put('/tenants/acme/collections/env/keys/k', { data: 1 })
  await node.put('/tenants/acme/protection', { stages: [{ ring: '5%', seconds: 60 }] })
  const staged = await runInTerminal(t, args, [['[y/N] ', 'y\r'], ['deletions? [y/N] ', 'n\r']])
  matches(t, staged, { code: 0, output: /Rollout \d+ has started/ }, 'asks only once in a protected tenant')
})
