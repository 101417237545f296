import { join } from 'node:path'
import { test, type Test } from 'tap'
import { commandsOf, run } from '../app/command.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { inSeconds, startIssuer } from '../support/issuer.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { bearer, files } from './files.ts'
import { withSecret } from './secured.ts'

async function startPermissive (t: Test) {
  const node = await startNode(t)
  for (const name of ['shop', 'pay']) await node.post('/tenants', { name })
  const admin = withSecret((await node.post('/auth/enable', { permissive: true })).body.secret)
  const shop = withSecret((await node.post('/tokens', { name: 'shop', read: ['shop'], write: ['shop'] }, admin)).body.secret)
  const missing = async (): Promise<string[]> => (await node.get('/auth', admin)).body.missingRoles
    .map(({ identity, role, tenant }: Record<string, string>) => `${identity} ${role} ${tenant}`)
  return { node, admin, shop, missing }
}

test('lets no caller use permissive mode to prepare its later access', async (t) => {
  const { node, admin, shop } = await startPermissive(t)
  for (const [caller, status] of [[{}, 401], [shop, 403]] as const) {
    matches(t, (await node.get('/whoami', caller)).body, { admin: true, permissive: true })
    t.equal((await node.put('/rules/user:me', { read: ['shop'] }, caller)).status, status)
    t.equal((await node.post('/tokens', { name: 'mine', read: ['pay'] }, caller)).status, status)
    t.equal((await node.post('/auth/enforce', {}, caller)).status, status)
  }
  t.equal((await node.post('/tokens/admin/rotate', {}, shop)).status, 404)
  t.strictSame((await node.get('/tokens')).body.tokens, [])
  for (const attempt of ['first', 'repeated']) t.equal((await node.post('/auth/enforce', {}, admin)).status, 204, attempt)
  t.equal((await node.post('/auth/enable', { permissive: true }, admin)).body.code, 'AUTH_ALREADY_ENABLED')
})

test('continues only the streams whose callers can read them under roles', async (t) => {
  const { node, admin, shop, missing } = await startPermissive(t)
  const open = (path: string, caller = {}) => StreamReader.open(t, node.url + path, { framing: 'ndjson', ...caller })
  const own = await open('/changes?tenant=shop', shop)
  const others = [await open('/tenants/pay/changes', shop), await open('/changes', shop), await open('/tenants/shop/changes')]
  t.strictSame(await missing(), ['token:shop read *', 'token:shop read pay', 'null read shop'])
  await node.post('/auth/enforce', {}, admin)
  for (const stream of others) t.equal(await stream.ended.then(() => stream.problem?.code), 'RIGHTS_CHANGED')
  const { revision } = (await node.post('/tenants/shop/collections', { name: 'c' }, shop)).body
  await waitFor(() => own.revisions.includes(revision), 'the change')
  await node.put('/tenants/shop', { name: 'hidden' }, admin)
  await own.ended
  t.strictSame([own.problem?.code, own.revisions.at(-1)], ['RIGHTS_CHANGED', revision], 'the roles apply to it from now on')
})

test('lists the roles for a body and for invalid credentials, with a limit for each caller', async (t) => {
  const { node, admin, shop, missing } = await startPermissive(t)
  t.equal((await node.post('/changes', { changes: [{ tenant: 'pay', data: 1 }] }, shop)).status, 201)
  t.equal((await node.get('/metrics', withSecret('ignored-so-far'))).status, 200)
  t.strictSame(await missing(), ['token:shop write pay', 'null metrics null'])
  for (let n = 0; n < 25; n++) await node.get(`/tenants/t${n}`)
  const list = await missing()
  t.strictSame([list[0], list.length, (await node.get('/auth', admin)).body.truncated], ['token:shop write pay', 21, true])
})

test('takes the user of an issuer to enforced roles without a failed request', async (t) => {
  const { node, admin, missing } = await startPermissive(t)
  const issuer = await startIssuer(t)
  const [ann, expired] = [await issuer.sign(), await issuer.sign({ exp: inSeconds(-3600) })]
  const read = async (token: string, tenant = 'shop') => (await node.get(`/tenants/${tenant}`, withSecret(token))).status
  t.equal(await read(ann), 200, 'before the cluster knows the issuer')
  await node.put('/issuers/corp', issuer.settings, admin)
  t.strictSame([await read(ann), await read(expired)], [200, 200])
  t.strictSame(await missing(), ['corp:ann read shop', 'null read shop'])
  await node.put('/rules/user:corp:ann', { read: ['shop'] }, admin)
  t.strictSame(await missing(), ['null read shop'])
  t.equal((await node.put('/issuers/own', issuer.settings, withSecret(ann))).status, 403)
  await node.post('/auth/enforce', {}, admin)
  t.strictSame([await read(ann), await read(ann, 'pay'), await read(expired)], [200, 403, 401])
})

test('names permissive mode in status until the roles are enforced', async (t) => {
  const node = await startNode(t)
  const { secret } = (await node.post('/auth/enable', { permissive: true })).body
  const status = (...options: string[]) => run(t, ['status', '--url', node.url, ...options])
  matches(t, await status(), { code: 0, stderr: containing('is in permissive mode') })
  t.equal(JSON.parse((await status('--json')).stdout).permissive, true)
  await node.post('/auth/enforce', {}, withSecret(secret))
  matches(t, await status('--token', secret), { code: 0, stderr: '' })
})

test('keeps permissive mode in a backup, and says so at the restore', async (t) => {
  const { node, admin } = await startPermissive(t)
  const [file, dataDir] = [join(tempDir(t), 'file.backup'), tempDir(t)]
  await commandsOf(t, node)('backup', file)
  t.match((await run(t, ['restore', file, '--data-dir', dataDir])).stdout, 'changewell auth enforce')
  const restored = await startNode(t, { dataDir })
  t.equal((await restored.get('/tenants')).status, 200)
  await restored.post('/auth/enforce', {}, admin)
  await restored.app.close()
  t.equal((await (await startNode(t, { dataDir })).get('/tenants')).status, 401)
})

test('refuses permissive mode before cluster version 6, and with files', async (t) => {
  const old = await startNode(t, { clusterVersionMax: 5 })
  t.equal((await old.post('/auth/enable', { permissive: true })).body.code, 'CLUSTER_VERSION_TOO_LOW')
  const node = await startNode(t, files(t, { tokens: ['ann'] }).config)
  t.equal((await node.post('/auth/enable', { permissive: true }, bearer('ann'))).body.code, 'GRANT_REFUSED')
})

test('warns that certificates lose their access without permissive mode', async (t) => {
  const [issuer, pem] = [authority('CA'), new PemFolder(t)]
  const { port, app } = await startNode(t, { ...pem.server(leaf(issuer)), ...pem.clients([issuer], 'optional') })
  const settings = { CHANGEWELL_URL: `https://127.0.0.1:${port}`, CHANGEWELL_CALL_CA: app.config.clientCa }
  matches(t, await run(t, ['auth', 'enable'], settings), { code: 0, stdout: /^cw_\S+\n$/, stderr: containing('each client certificate loses') })
})
