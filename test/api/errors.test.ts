import { execFileSync } from 'node:child_process'
import tap, { test, type Test } from 'tap'
import { errors } from '../../app/errors.ts'
import { rulesMax } from '../../model/access.ts'
import { leaseKeysMax } from '../../model/expiry.ts'
import type { ProblemCode } from '../../model/problem.ts'
import { startPodIssuer } from '../auth/jwt/pod.ts'
import { secure } from '../auth/secured.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { configOf, slowSchema, slowValue, startNodeWithSchema } from '../schemas/support.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { pretendHeap } from '../support/pretend-heap.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { checkProblem, checkStandardHeaders } from '../support/responses.ts'
import { convertToNewCluster } from '../support/convert-to-new-cluster.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { hang, refuse, startHook } from '../webhooks/hook.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNodeProcess, type ListeningNodeProcess } from '../support/node-process.ts'
import { buildNode, keysPath, startNode, startNodeWithCollection, TestNode, type ApiResponse } from '../support/node.ts'
import { startWith } from '../extensions/support.ts'
import { sendRaw } from '../support/raw-http.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, keyPair } from '../tls/https.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { newRecipient } from '../sealed/keys.ts'

type Refusal = Pick<ApiResponse, 'status' | 'headers' | 'body'>

// The requests that need no state of their own share these nodes.
const shared = await startNodeWithCollection(tap)
const joinable = await shared.app.raft.listen('127.0.0.1', 0)
const secured = await secure(tap)
const team = await startTeam(tap)
const trimmed = await nodeWithTrimmedHistory(tap)
const diskFull = await startNode(tap, { diskFreeBytesMin: Number.MAX_SAFE_INTEGER })
const limited = await startNode(tap, {
  bodyBytesMax: 1024, leaderWaitSeconds: 1, requestTimeoutSeconds: 1, streamsMax: 0, queueWritesMax: 0, consulTenant: 'acme',
})

/** For each error code, a request that causes the error. TypeScript reports an error if a code has no request. */
const requests: Record<ProblemCode, (t: Test) => Promise<Refusal>> = {
  BAD_REQUEST: () => shared.get('/%ff'),
  INVALID_FIELD: () => shared.get('/changes?limit=0'),
  INVALID_JSON: () => shared.post('/changes', '{"data":}'),
  INVALID_TEXT: () => shared.put(`${keysPath}/k/text`, Buffer.from([0xfc]), { 'content-type': 'text/plain' }),
  VALUE_TOO_LARGE: () => limited.put(`${keysPath}/k/text`, '\n'.repeat(1000), { 'content-type': 'text/plain' }),
  async VALUE_NOT_TEXT () {
    await shared.put(`${keysPath}/number`, { data: 1 })
    return shared.get(`${keysPath}/number/text`)
  },
  async PATCH_FAILED () {
    await shared.put(`${keysPath}/patched`, { data: {} })
    return shared.request('PATCH', `${keysPath}/patched`, [{ op: 'remove', path: '/a' }], { 'content-type': 'application/json-patch+json' })
  },
  UNSUPPORTED_MEDIA_TYPE: () => shared.post('/changes', '<data/>', { 'content-type': 'text/xml' }),
  NOT_ACCEPTABLE: () => shared.get('/changes', { accept: 'text/xml' }),
  BODY_TOO_LARGE: () => limited.post('/changes', { data: 'x'.repeat(2000) }),
  HEADERS_TOO_LARGE: (t) => raw(t, `GET /changes HTTP/1.1\r\nhost: localhost\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`),
  REQUEST_TIMEOUT: (t) => raw(t, 'POST /changes HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n{'),
  async IDEMPOTENCY_KEY_REUSED () {
    await shared.post('/changes', { data: 1 }, { 'idempotency-key': 'k' })
    return shared.post('/changes', { data: 2 }, { 'idempotency-key': 'k' })
  },

  UNAUTHENTICATED: async (t) => (await startNode(t, files(t, { tokens: ['ann'] }).config)).get('/changes'),
  async FORBIDDEN (t) {
    const policy = { identities: { ann: { read: ['*'], write: ['acme'] } } }
    return (await startNode(t, files(t, { tokens: ['ann'], policy }).config)).post('/tenants', { name: 'initech' }, bearer('ann'))
  },
  async CREDENTIAL_EXPIRED (t) {
    const { node, admin } = await secure(t)
    await node.post('/tokens/admin/rotate', { overlapSeconds: 0 }, admin)
    return node.get('/changes', admin)
  },
  GRANT_REFUSED: () => shared.post('/auth/enable', {}, { origin: 'http://localhost' }),
  AUTH_NOT_ENABLED: () => shared.post('/tokens', { name: 'web', admin: true }),
  AUTH_ALREADY_ENABLED: () => secured.node.post('/auth/enable', {}, secured.admin),
  async ACCESS_CHANGED (t) {
    const { node, admin } = await secure(t)
    const { raft, database } = node.app
    const propose = raft.propose.bind(raft)
    raft.propose = async (proposal) => {
      await propose({ kind: 'access', epoch: database.access.epoch, change: { action: 'rule-delete', subject: 'user:ann' } })
      return propose(proposal)
    }
    return node.post('/tokens', { name: 'web', admin: true }, admin)
  },
  async ACCESS_LIMIT_REACHED (t) {
    const { node, admin } = await secure(t)
    const { access } = node.app.database
    for (let at = 0; at < rulesMax; at++) access.put({ rule: { subject: `user:${at}`, rights: access.tokens.get('admin')!.rights } })
    return node.put('/rules/user:ann', { admin: true }, admin)
  },
  TOKEN_EXISTS: () => secured.node.post('/tokens', { name: 'admin', admin: true }, secured.admin),
  TOKEN_NOT_FOUND: () => secured.node.delete('/tokens/web', secured.admin),
  RULE_NOT_FOUND: () => secured.node.delete('/rules/user:ann', secured.admin),
  PROPOSAL_NOT_FOUND: () => shared.get('/proposals/17'),
  PROPOSAL_REFUSED: async () => approve(await team.propose([put('own', 1)]), {}, team.ann),
  PROPOSAL_CHANGED: async () => approve(await team.propose([put('other', 1)]), { plan: 'other' }),
  async RENEWAL_REFUSED () {
    await team.write(put('edited', { a: 1, b: 1 }))
    const id = await team.propose([put('edited', { a: 2, b: 1 })])
    await team.write(put('edited', { a: 1, b: 2 }))
    return await team.node.post(`/proposals/${id}/renew`, {}, team.ann)
  },
  async PROPOSAL_STATE () {
    const id = await team.propose([put('withdrawn', 1)])
    await team.node.post(`/proposals/${id}/withdraw`, {}, team.ann)
    return await approve(id)
  },
  async PROPOSAL_OUTDATED () {
    const id = await team.propose([put('outdated', 1)])
    await team.write(put('outdated', 2))
    return await approve(id)
  },
  async PROPOSAL_TOO_LARGE () {
    const changes = ['a', 'b', 'c'].map((key) => put(key, 'x'.repeat(800_000)))
    await team.write(...changes)
    return await team.node.post('/imports', { changes, propose: true }, team.ann)
  },
  async PROPOSAL_LIMIT_REACHED () {
    await Promise.all(Array.from({ length: 200 }, (_, at) => team.propose([put('many', at)], {}, team.bob)))
    return await team.node.post('/imports', { changes: [put('many', 200)], propose: true }, team.bob)
  },
  async ROLLOUT_CONFLICT () {
    const { node, admin } = team
    const revision = await team.write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
    await node.post(`/tenants/${revision}/consumers`, { name: 'web', revision, inherit: true }, admin)
    const start = () => node.post('/imports', { changes: [put('staged', 1)], stages: [{ ring: 'canary', seconds: 60 }] }, admin)
    await team.until((await start()).body.id, ({ stages }) => stages[0].state === 'confirming')
    return await start()
  },
  MARK_CHANGED: () => shared.put('/tenants/acme/marks/git', { ifVersion: 7, parts: [] }),
  async MARK_LIMIT_REACHED (t) {
    const node = await startNode(t)
    const parts = Array(32).fill('A'.repeat(64 * 1024))
    for (let at = 0; ; at++) {
      await node.post('/tenants', { name: `t${at}` })
      const response = await node.put(`/tenants/t${at}/marks/git`, { ifVersion: 0, parts })
      if (response.status !== 200) return response
    }
  },
  async STAGES_REQUIRED () {
    await shared.post('/tenants', { name: 'protected' })
    await shared.put('/tenants/protected/protection', { stages: [{ ring: '5%', seconds: 60 }] })
    return await shared.delete('/tenants/protected')
  },
  async TENANT_FROZEN () {
    await team.write({ type: 'tenant-create', tenant: 'frozen' })
    await team.node.put('/tenants/frozen/freeze', { reason: 'Incident 212' }, team.admin)
    return await team.node.delete('/tenants/frozen', team.admin)
  },
  async GUARD_LIMIT_REACHED (t) {
    const node = await startNode(t)
    const names = Array.from({ length: 225 }, (_, at) => `t${at}`)
    await node.post('/imports', { changes: [...names, 'last'].map((tenant) => ({ type: 'tenant-create', tenant })) })
    await Promise.all(names.map((name) => node.put(`/tenants/${name}/freeze`, { reason: 'r' })))
    return await node.put('/tenants/last/freeze', { reason: 'r' })
  },
  RECIPIENT_NOT_FOUND: () => shared.delete('/tenants/acme/recipients/missing'),
  async RECIPIENT_EXISTS () {
    await addRecipient('twice')
    return await addRecipient('twice')
  },
  async RECIPIENT_LIMIT_REACHED () {
    for (let at = 0; at < 16; at++) await addRecipient(`r${at}`)
    return await addRecipient('last')
  },
  ISSUER_NOT_FOUND: () => secured.node.delete('/issuers/corp', secured.admin),
  async ISSUER_READ_ONLY (t) {
    const { node, admin } = await secure(t, (await startPodIssuer(t)).config)
    return node.delete('/issuers/kubernetes', admin)
  },
  async ISSUER_UNAVAILABLE (t) {
    const [{ node, admin }, issuer] = [await secure(t), await startIssuer(t)]
    issuer.isDown = true
    await node.put('/issuers/corp', issuer.settings, admin)
    return node.get('/changes', { authorization: `Bearer ${await issuer.sign()}` })
  },
  async SIGN_IN_FAILED (t) {
    const [{ node, admin }, issuer] = [await secure(t), await startIssuer(t)]
    await node.put('/issuers/corp', { ...issuer.settings, clientId: 'changewell' }, admin)
    return node.post('/auth/sso/corp/device', {})
  },
  async TOO_MANY_ATTEMPTS (t) {
    const client = await startNode(t, { ...files(t, { tokens: ['ann'] }).config, authFailuresMax: 1 })
    t.equal((await client.get('/changes', bearer('bob'))).status, 401)
    return client.get('/changes', bearer('bob'))
  },
  HOST_NOT_ALLOWED: () => shared.get('/changes', { host: 'evil.test' }),
  async RIGHTS_CHANGED (t) {
    const { config, write } = files(t, { tokens: ['ann'] })
    const client = await startNode(t, config)
    const poll = client.get('/changes?block=60', bearer('ann'))
    await waitFor(() => client.app.feed.waiters.size === 1, 'the reader to wait')
    write('tokens', `${tokenOf('bob')} bob\n`)
    await client.app.access.reload()
    return poll
  },

  CONSUL_UNSUPPORTED: () => shared.put('/v1/session/create', {}),
  CONSUL_DISABLED: () => shared.get('/v1/kv/port'),
  CONSUL_TENANT_MISSING: () => limited.get('/v1/kv/port'),
  async CONSUL_KEY_INHERITED (t) {
    const client = await startNodeWithCollection(t, { consulTenant: 'acme/test' })
    await client.post('/tenants', { name: 'acme/test' })
    await client.put(`${keysPath}/k`, { data: 1 })
    await client.put('/tenants/acme/collections/settings/sharing', undefined)
    return client.delete('/v1/kv/settings/k')
  },
  ORIGIN_NOT_ALLOWED: () => shared.get('/v1/kv/port', { origin: 'https://shop.example' }),

  ROUTE_NOT_FOUND: () => shared.get('/nowhere'),
  METHOD_NOT_ALLOWED: () => shared.delete('/changes'),
  TENANT_NOT_FOUND: () => shared.get('/tenants/initech'),
  COLLECTION_NOT_FOUND: () => shared.get('/tenants/acme/collections/x'),
  KEY_NOT_FOUND: () => shared.get(`${keysPath}/k`),
  SCHEMA_NOT_FOUND: () => shared.get('/tenants/acme/collections/settings/schemas/k'),
  INVALID_SCHEMA: () => shared.put('/tenants/acme/collections/settings/schemas/k', { schema: { typ: 'null' } }),
  SCHEMA_VIOLATED: async (t) => (await startNodeWithSchema(t, false)).put(`${configOf('acme')}/keys/k`, { data: 1 }),
  SCHEMA_TOO_SLOW: async (t) => (await startNodeWithSchema(t, { $ref: '#' })).put(`${configOf('acme')}/keys/k`, { data: 1 }),
  async SCHEMA_CHECKS_BUSY (t) {
    const client = await startNodeWithSchema(t, slowSchema, { writeTimeoutSeconds: 2 })
    const checks = [1, 2].map(() => client.post(`${configOf('acme')}/keys/k/check`, { data: slowValue }))
    return (await Promise.all(checks)).find(({ status }) => status === 503)!
  },
  REVISION_NOT_FOUND: () => shared.get('/changes/1000'),
  REVISION_TRIMMED: () => trimmed.get(`${keysPath}?revision=0`),
  TIME_TRIMMED: () => trimmed.get(`${keysPath}?at=2020-01-01T00:00Z`),
  async PLAN_OUTDATED () {
    await shared.put(`${keysPath}/planned`, { data: 1 })
    return shared.post('/tenants/acme/revert', { revision: 2, plan: 'other' })
  },
  async REVERT_TOO_LARGE (t) {
    const client = await startNodeWithCollection(t, { batchChangesMax: 20_001 })
    const changes = Array.from({ length: 20_001 }, (_, at) => ({ tenant: 'acme', collection: 'settings', key: `k${at}` }))
    await client.post('/changes', { changes })
    return client.post('/tenants/acme/revert', { revision: 2 })
  },
  async REVERT_REFUSED (t) {
    const client = await startNodeWithCollection(t)
    return client.post('/imports', { changes: [{ tenant: 'acme', collection: 'settings', key: 'new', data: 1 }], isRevert: true })
  },
  async UNDO_TOO_LARGE (t) {
    const client = await startNodeWithCollection(t)
    for (const key of 'abcdefghi') await client.put(`${keysPath}/${key}`, { data: 'x'.repeat(4_000_000) })
    await client.delete('/tenants/acme?recursive=true')
    return client.post('/changes/12/undo', {})
  },
  async UNDO_CONFLICT () {
    const { revision } = (await shared.put(`${keysPath}/twice`, { data: 1 })).body
    await shared.put(`${keysPath}/twice`, { data: 2 })
    return shared.post(`/changes/${revision}/undo`, {})
  },
  async PROMOTION_TOO_LARGE (t) {
    const client = await startNodeWithCollection(t)
    await client.post('/tenants', { name: 'target' })
    for (const key of 'abcde') await client.put(`/tenants/acme/collections/settings/keys/${key}`, { data: 'x'.repeat(4_000_000) })
    return client.post('/promotions', { from: 'acme', to: 'target' })
  },
  REVISION_AHEAD: () => limited.get('/changes?since=1'),
  HISTORY_GONE: () => trimmed.get('/changes'),
  async INHERITANCE_CHANGED (t) {
    const node = await startNodeWithCollection(t)
    await node.post('/tenants', { name: 'acme/web' })
    await waitFor(() => node.app.database.clusterVersion >= 2, 'cluster version 2')
    await node.put('/tenants/acme/collections/settings/sharing', undefined)
    return node.get('/changes?tenant=acme/web&inherit=true&since=3')
  },
  async REVISION_LOST (t) {
    const dataDir = tempDir(t)
    await (await startNodeWithCollection(t, { dataDir })).app.close()
    await convertToNewCluster(dataDir)
    return (await startNode(t, { dataDir })).get('/changes?since=3')
  },
  async BACKUP_OUTDATED (t) {
    const node = await startNodeWithCollection(t)
    await node.put('/cluster/settings', { historyChanges: 1 })
    for (const data of [1, 2]) await node.put(`${keysPath}/k`, { data })
    await waitFor(() => node.app.database.firstRevision > 1, 'the history to be trimmed')
    return node.get(`/backup?since=0&cluster=${node.app.database.clusterId}`)
  },
  BACKUP_OTHER_CLUSTER: () => shared.get('/backup?since=0&cluster=0123456789abcdef'),

  MEMBER_NOT_FOUND: () => shared.get('/cluster/members/0123456789abcdef'),
  async MEMBER_NAME_AMBIGUOUS (t) {
    const client = await startNode(t)
    for (const id of ['a'.repeat(16), 'b'.repeat(16)]) {
      await client.app.raft.propose({ kind: 'node', id, role: 'replica', peerAddress: 'h:1', apiAddress: 'h:2', name: 'same' })
    }
    return client.delete('/cluster/members/same')
  },
  async NODE_REMOVED (t) {
    const client = await startNode(t)
    const node = { id: '0123456789abcdef', role: 'replica', peerAddress: '127.0.0.1:1', apiAddress: '127.0.0.1:2' }
    t.equal((await client.post('/cluster/members?wait=0', node)).status, 202)
    t.equal((await client.delete('/cluster/members/0123456789abcdef')).status, 204)
    return client.post('/cluster/members?wait=0', node)
  },
  async LAST_VOTER () {
    return shared.delete(`/cluster/members/${(await shared.get('/cluster')).body.id as string}`)
  },
  SETTINGS_CHANGED: () => shared.put('/cluster/settings', {}, { 'if-match': `"${'0'.repeat(32)}"` }),
  NO_SUCCESSOR: () => shared.put('/cluster/leader', {}),
  async CERTIFICATE_REFUSED (t) {
    const pem = new PemFolder(t)
    const servers = authority('Servers')
    const config = { ...pem.server(leaf(servers)), ...pem.clients([authority('Clients')], 'optional') }
    const { port } = await startNode(t, config)
    return ask(port, '/changes', { ca: servers.certificate, ...keyPair(leaf(servers)) })
  },
  async PEER_CERTIFICATE (t) {
    const ca = authority()
    const own = leaf(ca)
    const client = await startNode(t, { ...new PemFolder(t).peers(own, [ca]), peerTlsIdentity: 'host' })
    const [, port] = (await client.app.raft.listen('127.0.0.1', 0)).split(':')
    const body = { id: '0123456789abcdef', role: 'voter', peerAddress: 'elsewhere:1', apiAddress: 'a:2', isEmpty: true }
    return ask(Number(port), '/join', { method: 'POST', ca: ca.certificate, ...keyPair(own), body })
  },
  NODE_LOST_DATA: async () => requestToJoin(joinable, { id: (await shared.get('/cluster')).body.id, isEmpty: true }),
  ADDRESS_UNREACHABLE: () => requestToJoin(joinable, { peerAddress: '127.0.0.1:1' }),
  WRONG_CLUSTER: () => requestToJoin(joinable, { clusterId: '0123456789abcdef' }),
  NODE_TOO_OLD: () => requestToJoin(joinable, { clusterVersionMax: undefined }),
  async CLUSTER_VERSION_TOO_LOW (t) {
    // All routes work with version 1. `test/upgrade/next-release.test.ts` tests a feature that needs a later version.
    const app = await buildNode(t, { clusterVersionMax: 1 })
    app.post('/feature', { config: { role: 'admin' } }, () => app.raft.propose({ kind: 'cluster-version', version: 2 }))
    return new TestNode(app).post('/feature', {})
  },

  TENANT_EXISTS: () => shared.post('/tenants', { name: 'acme' }),
  TENANT_NOT_EMPTY: () => shared.delete('/tenants/acme'),
  async TENANT_RENAMED (t) {
    const policy = { identities: { all: { read: ['*'], write: ['*'], admin: true }, ann: { write: ['acme'] } } }
    const client = await startNode(t, files(t, { tokens: ['all', 'ann'], policy }).config)
    const all = bearer('all')
    const { body: { id } } = await client.post('/tenants', { name: 'acme' }, all)
    const shows = (member: string) => waitFor(async () => (await client.get('/locks', all)).body[member] === 1, member)
    const release = stallDisk(t)
    const rename = client.put('/tenants/acme', { name: 'vault' }, all)
    await shows('held')
    const write = client.post('/changes', { tenant: id, data: 'late' }, bearer('ann'))
    await shows('waiting')
    release()
    t.equal((await rename).status, 200)
    return write
  },
  TENANT_MOVED: () => shared.put('/tenants/acme', { name: 'initech/acme' }),
  async TENANT_NAME_TOO_LONG () {
    let name = 'acme'
    for (let at = 0; at < 4; at++) await shared.post('/tenants', { name: name += `/${'x'.repeat(120)}` })
    return shared.put('/tenants/acme', { name: 'c'.repeat(100) })
  },
  COLLECTION_EXISTS: () => shared.post('/tenants/acme/collections', { name: 'settings' }),
  async COLLECTION_NOT_EMPTY () {
    await shared.put(`${keysPath}/present`, { data: 1 })
    return shared.delete('/tenants/acme/collections/settings')
  },
  PRECONDITION_FAILED: () => shared.put(`${keysPath}/k`, { data: 1 }, { 'if-match': '*' }),

  LEASE_NOT_FOUND: () => shared.get('/leases/0123456789abcdef'),
  async LEASE_LIMIT_REACHED (t) {
    const client = await startNodeWithCollection(t, { batchChangesMax: leaseKeysMax + 1 })
    const { id: lease } = (await client.post('/leases', { ttlSeconds: 600 })).body
    const changes = Array.from({ length: leaseKeysMax + 1 }, (_, at) => ({ tenant: 'acme', collection: 'settings', key: `k${at}`, lease }))
    return client.post('/changes', { changes })
  },
  async SHARE_EXCEEDED (t) {
    pretendHeap(t, 1000)
    return (await startNode(t)).post('/tenants', { name: 'acme' })
  },
  async QUOTA_EXCEEDED (t) {
    const client = await startNodeWithCollection(t)
    await client.put('/cluster/settings', { tenants: [{ tenant: 'acme', keysMax: 0 }] })
    return client.put(`${keysPath}/k`, { data: 1 })
  },
  async WRITE_REJECTED (t) {
    const client = await startNodeWithCollection(t)
    const { url } = await startHook(t, refuse({ reason: 'not today' }))
    await client.put('/cluster/settings', { webhooks: [{ name: 'calendar', url }] })
    return client.put(`${keysPath}/k`, { data: 1 })
  },
  MOVE_REFUSED: () => limited.get('/changes', { accept: 'application/x-ndjson', 'changewell-move': '1' }),
  TOO_MANY_READERS: () => limited.get('/changes', { accept: 'text/event-stream' }),
  async TOO_MANY_WRITES (t) {
    const client = await startNode(t, { writesPendingMax: 1 })
    await client.get('/readyz')
    const release = stallDisk(t)
    const first = client.post('/changes', {})
    const second = await client.post('/changes', {})
    release()
    t.equal((await first).status, 201)
    return second
  },
  QUEUE_FULL: () => limited.post('/changes?ack=queue', {}),
  async TOO_MUCH_UNCOMMITTED (t) {
    const client = await startNode(t, { uncommittedBytesMax: 64 * 1024 })
    await client.get('/readyz')
    const release = stallDisk(t)
    const first = client.post('/changes', { data: 'x'.repeat(64 * 1024) })
    await waitFor(() => client.app.raft.pending === 1, 'the first write to be proposed')
    // Waits for the next iteration of the event loop. Otherwise both writes would be in one batch.
    await client.get('/livez')
    const second = await client.post('/changes', { data: 'x'.repeat(64 * 1024) })
    release()
    t.equal((await first).status, 201)
    return second
  },
  async TOO_MANY_WAITERS (t) {
    const client = await startNodeWithCollection(t, { lockWaitersMax: 0 })
    const release = stallDisk(t)
    const writes = [client.put(`${keysPath}/k`, { data: 1 }), client.put(`${keysPath}/k`, { data: 2 })]
    const first = await Promise.race(writes)
    release()
    t.strictSame((await Promise.all(writes)).map(({ status }) => status).sort(), [201, 503])
    return first
  },
  async LOCK_TIMEOUT (t) {
    const client = await startNodeWithCollection(t, { lockWaitSeconds: 1 })
    const release = stallDisk(t)
    const writes = [client.put(`${keysPath}/k`, { data: 1 }), client.put(`${keysPath}/k`, { data: 2 })]
    const first = await Promise.race(writes)
    release()
    t.strictSame((await Promise.all(writes)).map(({ status }) => status).sort(), [201, 503])
    t.equal((await client.get('/changes')).body.lastRevision, 3, 'the write that timed out was not applied')
    return first
  },
  async HOOK_FAILED (t) {
    const client = await startNodeWithCollection(t)
    await client.put('/cluster/settings', { webhooks: [{ name: 'calendar', url: (await startHook(t, hang)).url, timeoutMs: 10 }] })
    return client.put(`${keysPath}/k`, { data: 1 })
  },
  async WRITE_TIMEOUT (t) {
    const client = await startNode(t, { writeTimeoutSeconds: 1 })
    await client.get('/readyz')
    const send = () => client.post('/changes', { data: 'once' }, { 'idempotency-key': 'k' })
    const release = stallDisk(t)
    const answer = await send()
    release()
    let again = answer
    await waitFor(async () => (again = await send()).status !== 504, 'the outcome')
    t.equal(again.status, 201, 'a retry returns the outcome')
    t.equal(again.body.revision, 1, 'the write was applied once')
    return answer
  },
  async WRITE_EXPIRED (t) {
    const client = await startNode(t)
    await client.get('/readyz')
    const release = stallDisk(t)
    // The clock is an hour ahead for the first write. The database time never goes back, so the second write expires.
    const { now } = Date
    Date.now = () => now() + 3_600_000
    t.teardown(() => { Date.now = now })
    const first = client.post('/changes', {})
    await waitFor(() => client.app.raft.status.lastIndex > client.app.raft.status.appliedIndex, 'the first write to reach the log')
    Date.now = now
    const { lastIndex } = client.app.raft.status
    const second = client.post('/changes', {})
    await waitFor(() => client.app.raft.status.lastIndex > lastIndex, 'the second write to reach the log')
    release()
    t.equal((await first).status, 201)
    return second
  },
  OUTCOME_UNKNOWN: failLog,
  RECEIPT_NOT_FOUND: () => shared.get('/receipts/mistyped'),
  async RECEIPT_GONE (t) {
    const client = await startNode(t, { receiptSeconds: 1, writeTimeoutSeconds: 1 })
    const { body: { receipt } } = await client.post('/changes?ack=leader', {})
    let answer = await client.get(`/receipts/${receipt}`)
    await waitFor(async () => {
      // The database stores several outcomes in one row. The node deletes a row only if all its outcomes have expired
      // and newer outcomes are in another row. A row has room for about a hundred outcomes.
      for (let n = 0; n < 20; n++) await client.post('/changes', {})
      answer = await client.get(`/receipts/${receipt}`)
      return answer.status === 410
    }, 'the outcome to be removed')
    return answer
  },
  async CLOCK_JUMP (t) {
    const client = await startNode(t)
    Object.defineProperty(client.app.raft.clock, 'now', { value: Date.now() + 3650 * 86_400_000 })
    return client.post('/changes', {})
  },
  DISK_FULL: () => diskFull.post('/changes', {}),
  NO_LEADER: async (t) => (await startNode(t, { join: '127.0.0.1:1' })).post('/changes', {}),
  async NO_MAJORITY (t) {
    const cluster = await Cluster.start(t, 2, { CHANGEWELL_LEADER_WAIT_SECONDS: '1' })
    const [lost, left] = cluster.nodes as [ClusterNode, ClusterNode]
    await lost.kill()
    await waitFor(async () => (await left.view()).leader === null, 'the leader to step down')
    const { headers, ...answer } = await left.call('DELETE', `/cluster/members/${lost.id}`)
    return { ...answer, headers: Object.fromEntries(headers) }
  },
  async MAJORITY_AT_RISK (t) {
    const cluster = await Cluster.start(t, 3)
    const leader = await cluster.leader()
    const [lost, needed] = await cluster.followers() as [ClusterNode, ClusterNode]
    await lost.kill()
    await waitFor(async () => (await leader.get(`/cluster/members/${lost.id}`)).body.reachable === false, 'the lost connection')
    const { headers, ...answer } = await leader.call('DELETE', `/cluster/members/${needed.id}`)
    return { ...answer, headers: Object.fromEntries(headers) }
  },
  REVISION_TIMEOUT: () => limited.get('/changes', { 'changewell-min-revision': '1' }),
  async OVERLOADED (t) {
    const client = await startNode(t, { eventLoopDelayMsMax: 1 })
    await waitFor(async () => {
      const started = performance.now()
      while (performance.now() - started < 50);
      return (await client.get('/changes')).status === 503
    }, 'the node to detect the event loop delay')
    t.equal((await client.get('/livez')).status, 200, 'the liveness probe succeeds')
    return client.get('/changes')
  },
  async DRAINING (t) {
    const client = await startNode(t)
    await client.put('/health', { up: false })
    return client.get('/readyz')
  },
  NODE_STALE: async (t) => (await startNode(t, { join: '127.0.0.1:1' })).get('/changes?block=30'),
  NOT_READY: () => diskFull.get('/readyz'),
  STORAGE_FAILED: failStorage,
  async PLUGIN_ERROR (t) {
    const { node } = await startWith(t, [async (app) => { app.get('/fails', () => { throw new Error('unexpected') }) }])
    return node.get('/fails')
  },
  async INTERNAL (t) {
    const client = await startNode(t)
    // Injects an unexpected error, because each known error has its own code.
    client.app.raft.readBarrier = () => Promise.reject(new Error('unexpected'))
    return client.get('/tenants')
  },
}

function addRecipient (name: string): Promise<Refusal> {
  return shared.put(`/tenants/acme/recipients/${name}`, { publicKey: newRecipient(name).publicKey })
}

async function nodeWithTrimmedHistory (t: Test): Promise<TestNode> {
  const client = await startNodeWithCollection(t, { feedTailBytesMax: 1 })
  await client.put('/cluster/settings', { historyChanges: 1 })
  await waitFor(async () => (await client.get('/changes')).status === 410, 'the history to be trimmed')
  return client
}

/** Sends an invalid request and returns the response. The node waits one second for a complete request. */
async function raw (t: Test, bytes: string): Promise<Refusal> {
  const answer = await sendRaw(limited.url, bytes)
  const seen = { ...answer!, body: JSON.parse(answer!.text) }
  checkStandardHeaders(seen, 'GET')
  matches(t, seen.headers, { 'changewell-cluster-id': /^[0-9a-f]{16}$/ })
  return seen
}

/** Returns the response to a write when the node cannot append to its Raft log because of a file size limit. */
async function failLog (t: Test): Promise<Refusal> {
  const { node, send } = await limitedNode(t)
  await send(30_000)
  t.equal((await fetch(`${node.url}/snapshot`).then((response) => response.text())).includes('"revision":1'), true)
  limitFiles(node, 20_000)
  return await send(1)
}

/**
 * Returns the response to a write after RocksDB failed because of a file size limit. The Raft log still contains the
 * writes that RocksDB could not store.
 */
async function failStorage (t: Test): Promise<Refusal> {
  const { node, send } = await limitedNode(t)
  limitFiles(node, 1_000_000)
  // RocksDB writes in the background. A request that is open when it fails has an unknown outcome.
  await waitFor(async () => {
    await send(300_000)
    return (await (await fetch(`${node.url}/readyz`)).text()).includes('storage failed')
  }, 'the failure of RocksDB')
  const failed = await send(300_000)
  t.equal((await fetch(`${node.url}/readyz`)).status, 503, 'the node is not ready')
  t.equal((await fetch(`${node.url}/changes?limit=1`)).status, 200, 'reads from memory still work')
  const read: Refusal['body'] = await fetch(`${node.url}/snapshot`).then((response) => response.json())
  t.equal(read.code, 'STORAGE_FAILED', 'reads are rejected if they need writes that RocksDB could not store')
  return failed
}

interface LimitedNode {
  node: ListeningNodeProcess
  send: (bytes: number) => Promise<Refusal>
}

async function limitedNode (t: Test): Promise<LimitedNode> {
  // A process that exceeds its file size limit gets SIGXFSZ, which kills the process by default. With a handler for
  // this signal, the process continues and the write fails.
  const nodeArgs = ['--import', 'data:text/javascript,process.on("SIGXFSZ", () => {})']
  const node = await startNodeProcess(t, { CHANGEWELL_LOG_SEGMENT_BYTES: '65536' }, { nodeArgs })
  const headers = { 'content-type': 'application/json' }
  const send = async (bytes: number): Promise<Refusal> => {
    const body = JSON.stringify({ data: 'x'.repeat(bytes) })
    const response = await fetch(`${node.url}/changes`, { method: 'POST', headers, body })
    return { status: response.status, headers: Object.fromEntries(response.headers), body: await response.json() }
  }
  return { node, send }
}

function limitFiles (node: ListeningNodeProcess, bytes: number): void {
  execFileSync('prlimit', ['--pid', String(node.child.pid), `--fsize=${bytes}`])
}

for (const [code, { status, example }] of Object.entries(errors)) {
  test(`returns ${status} with an explanation and parameters for ${code}`, async (t) => {
    const answer = await requests[code as ProblemCode](t)
    t.equal(answer.body.code, code)
    t.equal(answer.status, status)
    checkProblem(answer.status, answer.headers, answer.body)
    t.notMatch(answer.body.detail, /undefined|NaN|\[object/)
    for (const [member, value] of Object.entries(example)) t.type(answer.body[member], typeof value, member)
  })
}

function approve (id: number, body = {}, caller = team.bob): Promise<Refusal> {
  return team.node.post(`/proposals/${id}/approve`, body, caller)
}

/** Sends a join request to the peer port of a node, and returns the response. */
async function requestToJoin (address: string, what: object): Promise<Refusal> {
  const { clusterVersionMax } = shared.app.config
  const request = { id: 'fedcba9876543210', role: 'voter', peerAddress: 'a:1', apiAddress: 'a:2', isEmpty: true, clusterVersionMax }
  const response = await fetch(`http://${address}/join`, {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ ...request, ...what }),
  })
  return { status: response.status, headers: Object.fromEntries(response.headers), body: await response.json() }
}
