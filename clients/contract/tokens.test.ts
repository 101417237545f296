import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { bearer, files, tokenOf } from '../../test/auth/files.ts'
import { inSeconds, startIssuer } from '../../test/support/issuer.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { ClientError } from './adapter.ts'
import { testClients, testWriters } from './case.ts'
import { FaultProxy } from './fault-proxy.ts'
import type { Replica } from './replica.ts'

const policy = { identities: { admin: { read: ['*'], write: ['*'], admin: true } } }
const node = await startNode(t, files(t, { tokens: ['admin'], policy }).config)
const admin = bearer('admin')
const issuer = await startIssuer(t)
await node.post('/tenants', { name: 'acme' }, admin)
await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
await node.put('/issuers/test', issuer.settings, admin)
await node.put('/rules/user:test:app', { read: ['acme'], write: ['acme'] }, admin)

const write = { collection: 'settings', key: 'key', text: '1' }

/** A replica opens before its stream does. Until then, a lost connection can be repeated with the same token. */
async function waitForStream (replica: Replica): Promise<void> {
  await replica.reached((await node.put('/tenants/acme/collections/settings/keys/key', { data: 1 }, admin)).body.revision)
}

/** Returns a token file that changes like a projected volume of Kubernetes, which replaces a link to a folder. */
function projectedFile (t: Test): { tokenFile: string, replace: (text: string) => void } {
  const root = tempDir(t)
  let versions = 0
  symlinkSync('..data/token', join(root, 'token'))
  return {
    tokenFile: join(root, 'token'),
    replace (text) {
      const folder = `..${++versions}`
      mkdirSync(join(root, folder))
      writeFileSync(join(root, folder, 'token'), text)
      symlinkSync(folder, join(root, '..data_tmp'))
      renameSync(join(root, '..data_tmp'), join(root, '..data'))
      rmSync(join(root, `..${versions - 1}`), { recursive: true, force: true })
    },
  }
}

testClients('runs through many token renewals without loading its data again', async (t, adapter, { name }) => {
  const { tokenFile, replace } = projectedFile(t)
  const proxy = await FaultProxy.open(t, node.url)
  const renew = async (): Promise<void> => replace(`${await issuer.sign({ sub: 'app', exp: inSeconds(2) })}\n`)
  const streams = (): number => new Set(
    proxy.requests.filter(({ url }) => url.startsWith('/changes?')).map(({ authorization }) => authorization)).size
  // The first token must outlast the start of the adapter.
  replace(await issuer.sign({ sub: 'app' }))
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: 'acme', tokenFile })
  await waitForStream(replica)
  await renew()
  proxy.disconnect()
  const written: string[] = []
  let revision = 0
  await waitFor(async () => {
    await sleep(100)
    await renew()
    const key = `${name}-${written.length}`
    written.push(key)
    revision = (await node.put(`/tenants/acme/collections/settings/keys/${key}`, { data: 1 }, admin)).body.revision
    return streams() > 5
  }, 'four expired streams', 120)
  replace(await issuer.sign({ sub: 'app' }))
  await replica.reached(revision)
  const received = (await replica.steps()).flatMap(({ changes }) => changes.map(({ key }) => key))
  t.strictSame(received.filter((key) => key.startsWith(name)).sort(), written.sort())
  t.equal(proxy.positions.filter((since) => since === 0).length, 1, 'only the first request loads all data')
})

testClients('is stale while its token is expired, and resumes with a new one', async (t, adapter, { onlyReads }) => {
  const { tokenFile, replace } = projectedFile(t)
  const proxy = await FaultProxy.open(t, node.url)
  replace(await issuer.sign({ sub: 'app' }))
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: 'acme', tokenFile })
  await waitForStream(replica)
  const expired = await issuer.sign({ sub: 'app', exp: inSeconds(-1) })
  replace(expired)
  proxy.disconnect()
  await waitFor(async () => (await replica.status()).problem?.code === 'CREDENTIAL_EXPIRED', 'the problem')
  const status = await replica.status()
  const error: ClientError = onlyReads ? status.problem : await replica.call('put', write).catch((error) => error)
  matches(t, [status.state, error.code], ['stale', 'CREDENTIAL_EXPIRED'])
  t.notOk(`${JSON.stringify(status)} ${error.message} ${adapter.log}`.includes(expired.split('.')[2]!))
  replace(await issuer.sign({ sub: 'app' }))
  await waitFor(async () => (await replica.status()).state === 'current', 'the new token')
  t.equal(proxy.positions.filter((since) => since === 0).length, 1, 'only the first request loads all data')
})

testWriters('repeats a write if the token was renewed during the request', async (t, adapter) => {
  const { tokenFile, replace } = projectedFile(t)
  const proxy = await FaultProxy.open(t, node.url)
  replace(tokenOf('admin'))
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: 'acme', tokenFile, consumer: false })
  await replica.close()
  proxy.fault = (exchange) => {
    if (exchange.request.method !== 'GET') replace(tokenOf('admin'))
    proxy.forward(exchange)
  }
  for (const [call, text] of [['put', '{}'], ['patch', '{"a":1}']] as const) {
    replace(tokenOf('revoked'))
    matches(t, await replica.call(call, { ...write, key: 'object', text }), { revision: Number }, call)
  }
})

testClients('keeps the last token while the file is missing or empty', async (t, adapter, { onlyReads }) => {
  const proxy = await FaultProxy.open(t, node.url)
  const tokenFile = join(tempDir(t), 'token')
  const opening = adapter.open(t, { urls: [proxy.url], tenant: 'acme', tokenFile })
  writeFileSync(tokenFile, `\uFEFF${tokenOf('admin')}\r\n`)
  const replica = await opening
  for (const damage of [() => writeFileSync(tokenFile, ''), () => rmSync(tokenFile)]) {
    damage()
    proxy.disconnect()
    await t.resolves(waitForStream(replica))
    if (onlyReads) continue
    const { revision } = await replica.call('put', write)
    matches(t, await replica.reached(revision), { state: 'current' })
  }
})

testClients('names a token file that it cannot use, but not its content', async (t, adapter) => {
  const secret = tokenOf('admin')
  const contents = [null, '\n', `${secret} admin\n`, `${secret}\n${secret}`, Buffer.from(`\uFEFF${secret}`, 'utf16le')]
  await Promise.all(contents.map(async (content) => {
    const tokenFile = join(tempDir(t), 'token')
    if (content !== null) writeFileSync(tokenFile, content)
    const { message } = await adapter.open(t, { urls: [node.url], tenant: 'acme', tokenFile, timeoutMs: 3000 }).catch((error) => error)
    t.ok(message.includes(tokenFile), message)
    t.notOk(`${message} ${adapter.log}`.includes(secret))
  }))
})
