import { createHash } from 'node:crypto'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { bearer, files, tokenOf } from '../../test/auth/files.ts'
import { authority, leaf, PemFolder } from '../../test/support/certificates.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { testClients } from './case.ts'
import { FaultProxy, hangUp } from './fault-proxy.ts'
import type { Replica } from './replica.ts'

const policy = { identities: { admin: { read: ['*'], write: ['*'], admin: true }, app: { read: ['*'] } } }
const node = await startNode(t, files(t, { tokens: ['admin', 'app'], users: ['app'], policy }).config)
const admin = bearer('admin')
await node.post('/tenants', { name: 'acme' }, admin)
await node.post('/tenants', { name: 'acme/production' }, admin)
await node.post('/tenants/acme/collections', { name: 'web' }, admin)
await node.request('PUT', '/tenants/acme/collections/web/sharing', undefined, admin)
await node.put('/tenants/acme/collections/web/keys/workers', { data: 4 }, admin)

const token = tokenOf('app')
const inherited = [{ collection: 'web', key: 'workers', text: '4' }]
/** An empty variable counts as unset. */
const unset = Object.fromEntries([
  ...['TOKEN', 'TOKEN_FILE', 'USER', 'CALL_CA', 'CALL_CERT', 'CALL_KEY', 'CACHE'].map((name) => `CHANGEWELL_${name}`),
  'HOME', 'USERPROFILE', 'XDG_CACHE_HOME',
].map((name) => [name, '']))

async function connect (t: Test, adapter: Adapter, variables: object, timeoutMs = 60_000): Promise<Replica> {
  const replica = adapter.replica(t)
  const environment = { ...unset, CHANGEWELL_URL: node.url, HOME: tempDir(t), ...variables }
  await replica.call('connect', { tenant: 'acme/production', environment, timeoutMs })
  return replica
}

testClients('connect takes its credentials from the environment, and inherits', async (t, adapter) => {
  const tokenFile = join(tempDir(t), 'token')
  writeFileSync(tokenFile, `${token}\n`)
  for (const variables of [{ CHANGEWELL_TOKEN: token }, { CHANGEWELL_TOKEN_FILE: tokenFile }, { CHANGEWELL_USER: 'app:app' }]) {
    matches(t, await (await connect(t, adapter, variables)).dump(), inherited, Object.keys(variables)[0])
  }
  await t.rejects(connect(t, adapter, {}), { code: 'UNAUTHENTICATED' })
})

testClients('connect takes its certificates from the environment', async (t, adapter) => {
  const [pem, ca] = [new PemFolder(t), authority()]
  const secure = await startNode(t, { ...files(t, { tokens: ['app'] }).config, ...pem.server(leaf(ca)), ...pem.clients([ca], 'required') })
  for (const name of ['acme', 'acme/production']) await secure.post('/tenants', { name }, bearer('app'))
  const { certificate, key } = leaf(ca)
  const replica = await connect(t, adapter, {
    CHANGEWELL_URL: `https://127.0.0.1:${secure.port}`,
    CHANGEWELL_CALL_CA: pem.write('ca.pem', ca.certificate),
    CHANGEWELL_CALL_CERT: pem.write('own.pem', certificate),
    CHANGEWELL_CALL_KEY: pem.write('own.key', key),
  })
  matches(t, await replica.status(), { state: 'current' })
})

testClients('connect keeps one copy for each list of URLs', async (t, adapter) => {
  const [proxy, other] = [await FaultProxy.open(t, node.url), await FaultProxy.open(t, node.url)]
  other.fault = hangUp
  const variables = { CHANGEWELL_URL: `${proxy.url},${other.url}`, CHANGEWELL_TOKEN: token, HOME: tempDir(t) }
  await (await connect(t, adapter, variables)).close()
  proxy.fault = hangUp
  const offline = await connect(t, adapter, { ...variables, CHANGEWELL_URL: `${other.url}/,${proxy.url}` })
  matches(t, [await offline.status(), await offline.dump()], [{ state: 'stale' }, inherited])
  const otherCluster = connect(t, adapter, { ...variables, CHANGEWELL_URL: other.url }, 500)
  await t.rejects(otherCluster, { code: /^(UNREACHABLE|INVALID_RESPONSE)$/ })
})

testClients('connect keeps its copy if a password or a slash in the URL changes', async (t, adapter) => {
  const variables = { CHANGEWELL_CACHE: tempDir(t), CHANGEWELL_TOKEN: token }
  for (const url of [`${node.url}/`, node.url.replace('//', '//app:app@')]) {
    await (await connect(t, adapter, { ...variables, CHANGEWELL_URL: url })).close()
  }
  t.strictSame(readdirSync(variables.CHANGEWELL_CACHE), [createHash('sha256').update(node.url).digest('hex').slice(0, 16)])
})

testClients('connect stores its copy in the cache folder', async (t, adapter) => {
  for (const [name, path] of [['HOME', '.cache/changewell'], ['XDG_CACHE_HOME', 'changewell'], ['CHANGEWELL_CACHE', '']] as const) {
    const folder = tempDir(t)
    await (await connect(t, adapter, { CHANGEWELL_TOKEN: token, [name]: folder })).close()
    t.match(readdirSync(join(folder, path), { recursive: true }).join('\n'), /^[^/]+\/replica-[0-9a-f]{16}$/m, name)
  }
  matches(t, await (await connect(t, adapter, { CHANGEWELL_TOKEN: token, HOME: '' })).dump(), inherited)
  await waitFor(() => adapter.log.includes('CHANGEWELL_CACHE'), 'the warning that there is no copy on disk')
})

testClients('connect names a wrong variable, but no secret', async (t, adapter) => {
  const [missing, present] = [join(tempDir(t), 'missing'), join(tempDir(t), 'present')]
  writeFileSync(present, token)
  const certificate = new PemFolder(t).write('own.pem', authority().certificate)
  for (const [name, variables] of [
    ['CHANGEWELL_USER', { CHANGEWELL_TOKEN: token, CHANGEWELL_USER: `app:${token}` }],
    ['CHANGEWELL_TOKEN_FILE', { CHANGEWELL_TOKEN: token, CHANGEWELL_TOKEN_FILE: present }],
    ['CHANGEWELL_USER', { CHANGEWELL_USER: token }],
    ['CHANGEWELL_TOKEN_FILE', { CHANGEWELL_TOKEN_FILE: missing }],
    ['CHANGEWELL_TOKEN_FILE', { CHANGEWELL_TOKEN_FILE: token }],
    ['CHANGEWELL_CALL_KEY', { CHANGEWELL_CALL_CERT: certificate, CHANGEWELL_CALL_KEY: `-----BEGIN PRIVATE KEY-----\n${token}` }],
    ['CHANGEWELL_CALL_CA', { CHANGEWELL_CALL_CA: missing }],
    ['CHANGEWELL_CALL_KEY', { CHANGEWELL_CALL_CERT: present }],
    ['CHANGEWELL_URL', { CHANGEWELL_URL: node.url.replace('http://', `ftp://app:${token}@`) }],
  ] as const) {
    const { message } = await connect(t, adapter, variables, 2000).then(() => ({ message: 'no error' }), (error) => error)
    t.ok(message.includes(name), message)
    t.notOk(`${message} ${adapter.log}`.includes(token))
  }
})
