import { test } from 'tap'
import { files, tokenOf } from '../../auth/files.ts'
import { matches } from '../../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection } from '../../support/node.ts'
import { commandsOf, run } from '../command.ts'

test('accepts ls for list and rm for delete, and the reverse', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  for (const key of ['delete', 'list']) await node.put(`${keysPath}/${key}`, { data: 1 })
  matches(t, await changewell('delete', 'acme/settings', 'delete'), { code: 0 })
  matches(t, await changewell('list', 'acme/settings'), { code: 0, stdout: /^list\n$/ })
  matches(t, await changewell('tenants', 'ls'), { code: 0, stdout: /^acme\n$/ })
  matches(t, await changewell('collections', '--yes', 'rm', 'acme/settings'), { code: 0 })
  t.strictSame(await changewell('collections', 'ls', 'acme'), { code: 0, stdout: '', stderr: '' })
  matches(t, await changewell('member', 'help', 'rm'), { code: 0, stdout: /^Usage: changewell member remove / })
})

test('still takes ls and rm as the names of tenants', async (t) => {
  const node = await startNode(t)
  for (const name of ['ls', 'ls/a', 'rm', 'rm/b']) await node.post('/tenants', { name })
  for (const [name, stdout] of [['ls', 'ls/a\n'], ['rm', 'rm/b\n']] as const) {
    t.strictSame(await commandsOf(t, node)('tenants', name), { code: 0, stdout, stderr: '' })
  }
})

test('lists all visible tenants for a caller who cannot see the tenant ls', async (t) => {
  const policy = { identities: { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme'] } } }
  const { url, app } = await startNode(t, files(t, { tokens: ['ann', 'bob'], policy }).config)
  const headers = { authorization: `Bearer ${tokenOf('ann')}` }
  for (const name of ['acme', 'ls']) await app.inject({ method: 'POST', url: '/tenants', headers, payload: { name } })
  t.strictSame(await run(t, ['tenants', 'ls', '--url', url, '--token', tokenOf('bob')]), { code: 0, stdout: 'acme\n', stderr: '' })
})
