import t from 'tap'
import { bearer, files } from '../auth/files.ts'
import { withSecret, type Credentials } from '../auth/secured.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const settings = { CHANGEWELL_AUTH_STALE_SECONDS: '6', CHANGEWELL_AUTH_FAILURES_MAX: '100000' }
const local = '/tenants?consistency=local'

async function issue (node: ClusterNode, path: string, body: object, caller?: Credentials): Promise<Credentials> {
  return withSecret((await node.call('POST', path, body, caller)).body.secret as string)
}

async function codeAt (node: ClusterNode, caller?: Credentials, path = local): Promise<unknown> {
  const { status, body } = await node.get(path, caller)
  return body.code ?? status
}

const follow = (node: ClusterNode, caller: Credentials): Promise<StreamReader> => StreamReader.open(t, `${node.url}/changes`, { framing: 'ndjson', ...caller })

t.test('revokes a token on every node, during a partition and after a change of the leader', async (t) => {
  // The helpers of the cluster call the nodes without credentials.
  const policy = { anonymous: { admin: true }, identities: { root: { read: ['*'], write: ['*'] }, ann: { read: ['acme'] } } }
  const { authTokens = '', authPolicy = '' } = files(t, { tokens: ['root', 'ann'], policy }).config
  const cluster = await Cluster.start(t, 3, {
    ...settings, CHANGEWELL_AUTH_TOKENS: authTokens, CHANGEWELL_AUTH_POLICY: authPolicy,
  })
  const root = bearer('root')
  const old = await cluster.leader()
  const others = await cluster.followers()
  // The node must stop trusting its tokens before it is stale, which takes five election timeouts.
  t.equal((await old.call('PUT', '/cluster/settings', { electionMs: 2000 })).status, 200)
  await old.call('POST', '/tenants', { name: 'acme' }, root)
  await old.call('PUT', '/rules/user:ann', { read: ['initech'] }, root)
  const [leaked, kept] = [await issue(old, '/tokens', { name: 'leaked', read: ['*'] }, root), await issue(others[0]!, '/tokens', { name: 'kept', read: ['*'] }, root)]
  t.strictSame(await Promise.all(cluster.nodes.map((node) => codeAt(node, kept))), [200, 200, 200], 'a new token works at once')
  const streams = await Promise.all([old, ...others].map((node) => follow(node, leaked)))
  const ofFile = await follow(old, root)

  cluster.isolate(old)
  t.equal(await codeAt(old, leaked), 200, 'the node uses its copy at first')
  const leader = await cluster.leader(others)
  await waitFor(async () => (await leader.call('DELETE', '/tokens/leaked', undefined, root)).status < 500, 'the revocation')
  await Promise.all(streams.map(({ ended }) => ended))
  t.strictSame(streams.map(({ problem }) => problem?.code), ['NOT_READY', 'RIGHTS_CHANGED', 'RIGHTS_CHANGED'])
  t.strictSame(await Promise.all([
    codeAt(old, leaked), codeAt(old, kept), codeAt(old, root), codeAt(old, bearer('ann'), '/tenants/acme?consistency=local'),
    codeAt(old, bearer('ann'), '/tenants/initech?consistency=local'), codeAt(old, bearer('ann')),
  ]), ['NOT_READY', 'NOT_READY', 200, 200, 'NOT_READY', 'NOT_READY'], 'only the rights in the files remain')
  await ofFile.ended
  t.equal(ofFile.problem?.code, 'NODE_STALE', 'a stream with these rights lasts until the node is stale')

  await old.kill()
  await old.start()
  t.equal(await codeAt(old, leaked), 'NOT_READY', 'a restart does not extend the time')
  cluster.healAll()
  await waitFor(async () => await codeAt(old, kept) === 200, 'the node to catch up')
  t.strictSame(await Promise.all(cluster.nodes.map((node) => codeAt(node, leaked))), Array(3).fill('UNAUTHENTICATED'))
  t.ok(await cluster.checksum())
})
