import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { bearer, files, tokenOf } from '../../test/auth/files.ts'
import { authority, leaf, PemFolder } from '../../test/support/certificates.ts'
import { keysPath, startNode, type TestNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { testClients } from './case.ts'
import { FaultProxy, hangUp, problem, respond } from './fault-proxy.ts'
import type { Language } from './languages.ts'
import { relay } from './relay.ts'
import type { OpenOptions, Replica } from './replica.ts'

const ann = bearer('ann')

const hasStream = ({ requests }: FaultProxy): boolean => requests.some(({ url }) => url.startsWith('/changes?'))

/** Starts a cluster that requires authentication. The key `owner` of its tenant `acme` has the given value. */
async function startCluster (t: Test, owner: string, settings: Partial<Config> = {}): Promise<TestNode> {
  const node = await startNode(t, { ...files(t, { tokens: ['ann'], users: ['ann'] }).config, ...settings })
  await node.post('/tenants', { name: 'acme' }, ann)
  await node.post('/tenants/acme/collections', { name: 'settings' }, ann)
  await node.put(`${keysPath}/owner`, { data: owner }, ann)
  return node
}

function tokenFileOf (t: Test): string {
  const path = join(tempDir(t), 'token')
  writeFileSync(path, tokenOf('ann'))
  return path
}

/** Makes the node report another port as its address. */
async function advertise (node: TestNode, port: number | string): Promise<void> {
  const path = `/cluster/members/${node.app.raft.status.nodeId}`
  const { status, text } = await node.request('PUT', path, { apiAddress: `127.0.0.1:${port}` }, ann)
  if (status !== 200) throw new Error(text)
}

interface Setup {
  node: TestNode
  /** The URL in the options of the replica. */
  configured: FaultProxy
  /** The address that the node reports. */
  learnt: FaultProxy
  options: OpenOptions
  replica: Replica
  language: Language
}

/** Opens a replica, and waits until it has used the address that the node reports. The configured URL then fails. */
async function moveToLearntAddress (t: Test, adapter: Adapter, language: Language, credentials = 'token'): Promise<Setup> {
  const node = await startCluster(t, 'own')
  const learnt = await FaultProxy.open(t, node.url)
  await advertise(node, new URL(learnt.url).port)
  const configured = await FaultProxy.open(t, node.url)
  const options = {
    tenant: 'acme',
    folder: tempDir(t),
    ...credentials === 'token'
      ? { urls: [configured.url], tokenFile: tokenFileOf(t) }
      : { urls: [configured.url.replace('//', '//ann:ann@')] },
  }
  const replica = await adapter.open(t, options)
  const writer = { node, replica, language }
  // The stream starts with the members.
  await write(writer, 'before')
  configured.fault = hangUp
  configured.disconnect()
  await write(writer, 'moved')
  await waitFor(() => hasStream(learnt), 'the feed from the learnt address', 60)
  await write(writer, 'moved')
  return { node, configured, learnt, options, replica, language }
}

type Writer = Pick<Setup, 'node' | 'replica' | 'language'>

/** Writes through the library if it can write, and waits until the replica has the change. */
async function write ({ node, replica, language }: Writer, key: string): Promise<void> {
  const { revision } = language.onlyReads
    ? (await node.put(`${keysPath}/${key}`, { data: 1 }, ann)).body
    : await replica.call('put', { collection: 'settings', key, text: '1', timeoutMs: 60_000 })
  await replica.reached(revision)
}

/** A write that was sent to the configured URL has an unknown outcome. Other libraries get time for their attempts. */
async function cannotWrite (
  t: Test, { replica, language, configured }: Setup, code = /^(UNREACHABLE|OUTCOME_UNKNOWN)$/, timeoutMs = 3000
): Promise<void> {
  const { length } = configured.requests
  if (language.onlyReads) await waitFor(() => configured.requests.length >= length + 3, 'three attempts', 60)
  else await t.rejects(replica.call('put', { collection: 'settings', key: 'lost', text: '1', timeoutMs }), { code })
}

async function ownerIn (replica: Replica): Promise<string> {
  return (await replica.call('get', { collection: 'settings', key: 'owner' })).value
}

/** Closes the connections to the learnt address, and checks that it gets only anonymous HEAD requests from then on. */
async function refusesAddress (t: Test, setup: Setup): Promise<void> {
  const { learnt, replica } = setup
  learnt.disconnect()
  learnt.requests.length = 0
  await waitFor(() => learnt.requests.length > 0, 'the replica to try the address', 60)
  await cannotWrite(t, setup)
  t.strictSame(learnt.requests.filter(({ method, authorization }) => method !== 'HEAD' || authorization !== undefined), [])
  t.equal((await replica.status()).state, 'stale')
  t.equal(await ownerIn(replica), 'own')
}

for (const credentials of ['token', 'password']) {
  testClients(`sends no write and no ${credentials} to a learnt address of another cluster`, async (t, adapter, language) => {
    const setup = await moveToLearntAddress(t, adapter, language, credentials)
    const { node, learnt, replica } = setup
    const foreign = await startCluster(t, 'foreign')
    learnt.target = foreign.url
    await refusesAddress(t, setup)
    t.equal(foreign.app.database.revision, 3)

    learnt.target = node.url
    await write(setup, 'back')
    t.equal(await ownerIn(replica), 'own')
  })
}

testClients('asks a node up to 0.4.0 for the members', async (t, adapter, language) => {
  const node = await startCluster(t, 'own')
  const [configured, learnt] = await Promise.all([FaultProxy.open(t, node.url, 'hide'), FaultProxy.open(t, node.url, 'hide')])
  await advertise(node, new URL(learnt.url).port)
  configured.fault = (exchange) => {
    // Without this header, a stream has no members.
    delete exchange.request.headers['changewell-move']
    configured.forward(exchange)
  }
  const replica = await adapter.open(t, { urls: [configured.url], tenant: 'acme', tokenFile: tokenFileOf(t) })
  await waitFor(() => hasStream(configured), 'the stream, which waits for the members')
  configured.fault = hangUp
  configured.disconnect()
  await write({ node, replica, language }, 'moved')
  t.ok(learnt.catchUps > 0)
})

testClients('sends nothing to a learnt address that reports no cluster id', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  setup.learnt.fault = respond(200, '{}')
  await refusesAddress(t, setup)
})

testClients('does not trust a new connection because an earlier one had the right cluster id', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  setup.learnt.fault = problem(404, 'ROUTE_NOT_FOUND', setup.node.app.database.clusterId!, { connection: 'close' })
  await refusesAddress(t, setup)
})

testClients('follows no redirect, from a configured URL or from a learnt address', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  const { configured, learnt, replica } = setup
  const elsewhere = await FaultProxy.open(t, setup.node.url)
  // A request can still arrive when this proxy has closed, and has no URL.
  const { url } = elsewhere
  configured.fault = learnt.fault = (exchange) => respond(307, '', { location: url + exchange.request.url })(exchange)
  learnt.disconnect()
  await cannotWrite(t, setup, /^(INVALID_RESPONSE|OUTCOME_UNKNOWN)$/, 60_000)
  await waitFor(async () => (await replica.status()).problem?.code === 'INVALID_RESPONSE', 'the problem in the status', 60)
  t.strictSame(elsewhere.requests, [])
})

testClients('keeps no learnt address in the copy on disk', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  const { learnt, options, replica } = setup
  await replica.close()
  // On a busy machine, the goodbye can still be on its way.
  learnt.disconnect()
  learnt.requests.length = 0
  const reopened = await adapter.open(t, options)
  await cannotWrite(t, { ...setup, replica: reopened })
  t.strictSame(learnt.requests, [])
  t.equal(await ownerIn(reopened), 'own')
})

testClients('replaces its learnt addresses if the configured URL gets a new cluster id', async (t, adapter, language) => {
  const { node, configured, learnt, replica } = await moveToLearntAddress(t, adapter, language)
  const restored = await startCluster(t, 'restored')
  await advertise(restored, restored.port)
  configured.target = restored.url
  configured.fault = null
  configured.requests.length = 0
  learnt.disconnect()
  await waitFor(async () => await ownerIn(replica) === 'restored', 'the data of the new cluster', 60)
  await waitFor(() => hasStream(configured), 'the stream with the members')
  const writer = { node: restored, replica, language }
  await write(writer, 'restored')

  // The old cluster still runs at its address.
  const { revision } = node.app.database
  configured.fault = hangUp
  configured.disconnect()
  await write(writer, 'after')
  t.equal((await restored.get(`${keysPath}/after`, ann)).status, 200)
  t.equal(node.app.database.revision, revision)
  t.equal(await ownerIn(replica), 'restored')
})

testClients('forgets the addresses of the old cluster even if the new one reports none', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  const { node, configured, learnt, replica } = setup
  const restored = await startCluster(t, 'restored')
  configured.target = restored.url
  configured.upgrades = 'hide'
  configured.fault = (exchange) => exchange.request.url === '/cluster' ? hangUp(exchange) : configured.forward(exchange)
  learnt.disconnect()
  await waitFor(async () => await ownerIn(replica) === 'restored', 'the data of the new cluster', 60)
  const { revision } = node.app.database
  configured.fault = hangUp
  configured.disconnect()
  await cannotWrite(t, setup)
  t.equal(node.app.database.revision, revision)
  t.equal(await ownerIn(replica), 'restored')
})

testClients('uses a learnt address of a node that requires client certificates', async (t, adapter, language) => {
  const [pem, ca] = [new PemFolder(t), authority()]
  const node = await startCluster(t, 'own', { ...pem.server(leaf(ca)), ...pem.clients([ca], 'required') })
  const [configured, learnt] = await Promise.all([relay(t, node.port), relay(t, node.port)])
  await advertise(node, learnt.port)
  const { certificate, key } = leaf(ca)
  const replica = await adapter.open(t, {
    urls: [`https://127.0.0.1:${configured.port}`],
    tenant: 'acme',
    ca: pem.write('ca.pem', ca.certificate),
    cert: pem.write('own.pem', certificate),
    key: pem.write('own.key', key),
  })
  const writer = { node, replica, language }
  await write(writer, 'before')
  configured.close()
  await write(writer, 'after')
  t.ok(learnt.connections > 0)
})

testClients('returns to a configured URL that works after the end of its stream', async (t, adapter) => {
  const node = await startCluster(t, 'own')
  const [configured, learnt] = await Promise.all([FaultProxy.open(t, node.url), FaultProxy.open(t, node.url)])
  await advertise(node, new URL(learnt.url).port)
  const replica = await adapter.open(t, { urls: [configured.url], tenant: 'acme', tokenFile: tokenFileOf(t) })
  for (const key of ['first', 'second', 'third']) {
    await replica.reached((await node.put(`${keysPath}/${key}`, { data: 1 }, ann)).body.revision)
    await waitFor(() => node.app.feed.streams === 1 && node.app.feed.finiteStreams === 0, 'the stream')
    configured.disconnect()
  }
  t.strictSame(learnt.requests, [])
})

testClients('leaves a learnt address when the configured URL works again', async (t, adapter, language) => {
  const setup = await moveToLearntAddress(t, adapter, language)
  const { node, configured, learnt, replica } = setup
  configured.fault = null
  const { length } = configured.positions
  await waitFor(() => {
    for (const stream of node.app.feed.listStreams()) stream.sendHeartbeat()
    return configured.positions.length > length && node.app.feed.streams === 1
  }, 'the return', 60)
  learnt.freeze()
  learnt.requests.length = 0
  await write(setup, 'after')
  t.equal((await replica.status()).state, 'current')
  t.strictSame(learnt.positions, [])
})
