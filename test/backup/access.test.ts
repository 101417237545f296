import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { run } from '../app/command.ts'
import { secure, withSecret } from '../auth/secured.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { startHook } from '../webhooks/hook.ts'

const { node, admin, create } = await secure(t)
const hook = await startHook(t)
const file = join(tempDir(t), 'all.backup')
const backUp = (...args: string[]): Promise<unknown> => run(t, ['backup', '--url', node.url, '--token', admin.authorization.slice(7), ...args])
await node.post('/tenants', { name: 'acme' }, admin)
const [revoked, kept] = [await create('revoked', { read: ['acme'] }), await create('kept', { read: ['acme'] })]
await backUp(file)
// The second part has no changes of the data.
await node.delete('/tokens/revoked', admin)
await node.put('/rules/user:ann', { read: ['acme'] }, admin)
await node.put('/cluster/settings', {
  webhooks: [{ name: 'check', url: `${hook.url}/secret` }], healthChecks: [{ name: 'errors', url: `${hook.url}/secret` }],
}, admin)
await node.app.raft.propose({ kind: 'access', epoch: node.app.database.access.epoch, change: { action: 'login-key-create', key: 'key' } })
await backUp('--since', file)

async function restore (
  t: Test, path: string, ...flags: string[]
): Promise<{ copy: TestNode, stdout: string, stderr: string }> {
  const dataDir = join(tempDir(t), 'data')
  const { stdout, stderr } = await run(t, ['restore', path, '--data-dir', dataDir, ...flags])
  return { copy: await startNode(t, { dataDir }), stdout, stderr }
}

const statusesAt = (copy: TestNode): Promise<number[]> => Promise.all([kept, revoked, {}].map(async (caller) => (await copy.get('/tenants', caller)).status))

t.test('restores the tokens, rules and audit log of the last part, and names what it took over', async (t) => {
  const { copy, stdout, stderr } = await restore(t, file)
  t.match(stdout, /Took over 2 tokens: admin, kept\.\nTook over 1 rule: user:ann\.\n.* after this state work again/)
  t.match(stdout, /Took over 2 hooks: check \(http:\/\/127\.0\.0\.1:\d+\), errors \(http:\/\/127\.0\.0\.1:\d+\)\./)
  t.equal(stderr, '')
  t.equal(copy.app.database.access.loginKey, 'key')
  t.equal(copy.app.database.clusterVersion, supportedClusterVersion)
  t.strictSame(await statusesAt(copy), [200, 401, 401])
  // The last record is that of the new member.
  const [, newest, ...earlier] = (await copy.get('/audit', admin)).body.records
  t.strictSame([newest.action, newest.details.tokens], ['cluster-restore', ['admin', 'kept']])
  t.strictSame(earlier, (await node.get('/audit', admin)).body.records)
  t.notMatch(gunzipSync(readFileSync(file)).toString(), /cw_/)
})

async function checkCleanCopy (t: Test, copy: TestNode, stdout: string): Promise<void> {
  t.match(stdout, /Removed 2 tokens: admin, kept\.[^]*Removed 2 hooks: check/)
  t.equal(copy.app.database.settings.healthChecks, undefined)
  t.strictSame(await statusesAt(copy), [401, 401, 401])
  t.equal((await copy.get('/tenants', admin)).status, 401)
  t.equal((await copy.post('/tenants', { name: 'copy' }, withSecret(/cw_\S+/.exec(stdout)![0]))).status, 201)
  t.strictSame([hook.calls, copy.app.database.access.loginKey], [[], null])
}

t.test('restores a copy without tokens and hooks, which is still closed', async (t) => {
  const { copy, stdout } = await restore(t, file, '--without-tokens', '--without-hooks')
  await checkCleanCopy(t, copy, stdout)
})

t.test('leaves access out of the backup of a tenant, and warns that its restore is open', async (t) => {
  const path = join(tempDir(t), 'acme.backup')
  await backUp(path, '--tenant', 'acme')
  t.notMatch(gunzipSync(readFileSync(path)).toString(), /^\{"(access|token|rule|audit)"/m)
  const { copy, stderr } = await restore(t, path)
  t.match(stderr, /Every caller has all permissions/)
  t.equal(copy.app.database.clusterVersion, supportedClusterVersion)
})

t.test('salvages and recovers the data of a node, with or without its tokens and hooks', async (t) => {
  const { dataDir } = node.app.config
  await node.app.close()
  const dump = join(tempDir(t), 'salvaged')
  t.match((await run(t, ['recover', '--data-dir', dataDir, '--salvage', dump])).stdout, /contains no tokens.*changewell auth enable/)
  t.notMatch(readFileSync(dump, 'utf8'), /kept/)
  t.match((await run(t, ['recover', '--data-dir', dataDir, '--yes'])).stdout, /Took over 2 tokens[^]*Took over 2 hooks/)
  const recovered = await startNode(t, { dataDir })
  t.strictSame(await statusesAt(recovered), [200, 401, 401])
  await recovered.app.close()
  const { stdout } = await run(t, ['recover', '--data-dir', dataDir, '--yes', '--without-tokens', '--without-hooks'])
  await checkCleanCopy(t, await startNode(t, { dataDir }), stdout)
})
