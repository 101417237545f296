import { readdirSync, readFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { join } from 'node:path'
import pino from 'pino'
import t from 'tap'
import type { CommandDraft } from '../../model/types.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, type ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { bearer, files, tokenOf } from './files.ts'
import { secure, withSecret, type Credentials } from './secured.ts'

const log: string[] = []
const { node, admin, create } = await secure(t, { authFailuresMax: 1000 }, { logger: pino({ level: 'trace' }, { write: (line) => log.push(line) }) })
for (const name of ['acme', 'acme/staging', 'initech']) await node.post('/tenants', { name }, admin)
await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
await node.put(`${keysPath}/k`, { data: 1 }, admin)

const acme = { read: ['acme'], write: ['acme'] }
const codeOf = async (response: Promise<ApiResponse>): Promise<string | number> => (
  response.then(({ body, status }) => body.code ?? status))
const whoami = (caller: Credentials): Promise<string | number> => codeOf(node.get('/whoami', caller))
const rotate = (name: string, body: object, caller: Credentials): Promise<ApiResponse> => node.post(`/tokens/${name}/rotate`, body, caller)
const namesOf = async (caller: Credentials): Promise<string[]> => (await node.get('/tokens', caller)).body.tokens.map(({ name }: { name: string }) => name)
const follow = (caller: Credentials): Promise<StreamReader> => StreamReader.open(t, `${node.url}/changes`, { framing: 'ndjson', ...caller })

t.test('creates a token with its own identity, rights and expiry', async (t) => {
  const { status, body } = await node.post('/tokens', { name: 'deploy', read: ['acme'], write: ['acme/staging'], expiresSeconds: 600 }, admin)
  t.equal(status, 201)
  t.match(body.secret, /^cw_[\w-]{43}$/)
  t.equal(Date.parse(body.expiresAt) - Date.parse(body.createdAt), 600_000)
  matches(t, body, { name: 'deploy', creator: 'token:admin', lastUsedAt: null })
  const deploy = withSecret(body.secret)
  t.strictSame((await node.get('/whoami', deploy)).body, { identity: 'token:deploy', read: ['acme'], write: ['acme/staging'], admin: false, metrics: false })
  t.equal(await codeOf(node.put(`${keysPath}/k`, { data: 2 }, deploy)), 'FORBIDDEN')
  await node.post('/changes', { tenant: 'acme/staging', data: 1 }, deploy)
  t.equal((await node.get(`/changes/${node.app.database.revision}`, admin)).body.author, 'token:deploy')
})

t.test('rejects invalid names, rights and lifetimes', async (t) => {
  for (const [field, body] of Object.entries({
    '/name': { name: 'a b', admin: true },
    '/read': { name: 'a' },
    '/write/1': { name: 'a', write: ['acme', 'ac*'] },
    '/read/0': { name: 'a', read: ['acme/'] },
    '/expiresSeconds': { name: 'a', admin: true, expiresSeconds: 0 },
  })) matches(t, (await node.post('/tokens', body, admin)).body, { code: 'INVALID_FIELD', field })
})

t.test('lets a team grant only its own rights, for no longer than it has them', async (t) => {
  const team = await create('team', { ...acme, expiresSeconds: 1000 })
  for (const more of [{ read: ['initech'] }, { write: ['*'] }, { read: ['*/staging'] }, { admin: true }, { metrics: true }, { ...acme, expiresSeconds: 2000 }]) {
    t.equal(await codeOf(node.post('/tokens', { name: 'more', ...more }, team)), 'GRANT_REFUSED', JSON.stringify(more))
  }
  const reader = await create('team-reader', { read: ['acme/staging'] }, team)
  const [own, created] = (await node.get('/tokens?after=te&limit=2', team)).body.tokens
  t.equal(created.expiresAt, own.expiresAt, 'the default is the expiry of the creator')
  t.equal(await codeOf(node.post('/tokens', { name: 'more', read: ['acme/staging'] }, reader)), 'GRANT_REFUSED', 'a reader creates no tokens')
  t.equal(await codeOf(rotate('team', { expiresSeconds: 2000 }, team)), 'GRANT_REFUSED', 'a token cannot extend itself')
  t.strictSame(await namesOf(reader), ['team-reader'])
})

t.test('keeps stronger tokens and their names from a team', async (t) => {
  const team = await create('short', { ...acme, expiresSeconds: 100 })
  const wide = await create('wide', { write: ['acme', 'initech'] })
  await create('lasting', acme)
  t.strictSame((await namesOf(team)).filter((name) => ['admin', 'wide', 'lasting'].includes(name)), ['lasting'])
  t.equal(await codeOf(rotate('wide', {}, team)), 'TOKEN_NOT_FOUND')
  t.equal(await codeOf(node.delete('/tokens/wide', team)), 'TOKEN_NOT_FOUND')
  t.equal(await codeOf(node.post('/tokens', { name: 'wide', ...acme }, team)), 'TOKEN_EXISTS')
  t.equal(await codeOf(rotate('lasting', {}, team)), 'GRANT_REFUSED', 'the secret would outlast the team')
  const child = await create('short-child', acme, team)
  t.equal(await codeOf(rotate('short', {}, child)), 'TOKEN_NOT_FOUND', 'a token cannot take over its creator')
  t.equal(await codeOf(rotate('wide', {}, await create('ops', { admin: true }))), 'GRANT_REFUSED', 'an administrator needs the rights too')
  t.equal(await whoami(wide), 200)
  t.equal(await codeOf(node.delete('/tokens/lasting', team)), 200)
})

t.test('revokes a token with its descendants, and ends their streams', async (t) => {
  const first = await create('first', acme)
  const third = await create('third', acme, await create('second', acme, first))
  const stream = await follow(third)
  t.strictSame((await node.delete('/tokens/first?dryRun=true', admin)).body, { revoked: ['first', 'second', 'third'] })
  t.equal(await whoami(third), 200)
  t.strictSame((await node.delete('/tokens/first', admin)).body, { revoked: ['first', 'second', 'third'] })
  await stream.ended
  t.equal(stream.problem?.code, 'RIGHTS_CHANGED')
  await create('first', acme)
  t.strictSame([await whoami(first), await whoami(third)], ['UNAUTHENTICATED', 'UNAUTHENTICATED'], 'a new token with the name revives nothing')
})

t.test('limits the length of a chain of tokens', async (t) => {
  let last = admin
  for (let length = 2; length <= 8; length++) last = await create(`chain-${length}`, acme, last)
  t.match((await node.post('/tokens', { name: 'chain-9', ...acme }, last)).body.detail, /at most 8 tokens/)
})

t.test('refuses a grant if its author is revoked between the check and the commit', async (t) => {
  const team = await create('racing', acme)
  const { raft } = node.app
  const propose = raft.propose.bind(raft)
  raft.propose = async (draft: CommandDraft) => {
    if (draft.kind !== 'access') return propose(draft)
    raft.propose = propose
    await node.delete('/tokens/racing', admin)
    return propose(draft)
  }
  t.equal(await codeOf(node.post('/tokens', { name: 'late', ...acme }, team)), 'UNAUTHENTICATED')
  t.equal(node.app.database.access.tokens.has('late'), false)
})

t.test('completes concurrent changes, and gives a name to only one of them', async (t) => {
  const names = Array.from({ length: 30 }, (_, at) => `many-${at}`)
  await Promise.all(names.map((name) => create(name, acme)))
  t.strictSame(new Set(await Promise.all(names.map((name) => codeOf(node.delete(`/tokens/${name}`, admin))))), new Set([200]))
  const twice = await Promise.all([1, 2].map(() => codeOf(node.post('/tokens', { name: 'once', ...acme }, admin))))
  t.strictSame(twice.sort(), [201, 'TOKEN_EXISTS'])
})

t.test('accepts the previous secret until the overlap of a rotation ends', async (t) => {
  const old = await create('rotated', acme)
  const child = await create('rotated-child', acme, old)
  const stream = await follow(old)
  const current = withSecret((await rotate('rotated', { overlapSeconds: 600 }, old)).body.secret)
  t.strictSame([await whoami(old), await whoami(current), stream.problem], [200, 200, null])
  t.equal(await codeOf(rotate('rotated', { expiresSeconds: 5 }, old)), 'GRANT_REFUSED', 'the previous secret cannot take the token back')
  t.equal(await codeOf(node.post('/tokens', { name: 'escape', ...acme, expiresSeconds: 700 }, old)), 'GRANT_REFUSED')
  const second = await follow(current)
  const newest = withSecret((await rotate('rotated', { overlapSeconds: 1 }, admin)).body.secret)
  await second.ended
  t.equal(second.problem?.code, 'CREDENTIAL_EXPIRED')
  t.strictSame(await Promise.all([old, current, newest, child].map(whoami)), ['UNAUTHENTICATED', 'CREDENTIAL_EXPIRED', 200, 200])
})

t.test('moves a token to the caller that rotates it', async (t) => {
  const [leaver, stayer] = [await create('leaver', acme), await create('stayer', acme)]
  await create('service', acme, leaver)
  const { body } = await rotate('service', {}, stayer)
  t.equal(body.creator, 'token:stayer')
  await node.delete('/tokens/leaver', admin)
  t.equal(await whoami(withSecret(body.secret)), 200)
  await node.delete('/tokens/stayer', admin)
  t.equal(await whoami(withSecret(body.secret)), 'UNAUTHENTICATED')
})

t.test('honours expiry and revocation on a connection that uses the fast path', async (t) => {
  let routed = 0
  node.app.server.on('request', () => { routed++ })
  for (const [name, code] of [['revoked', 'UNAUTHENTICATED'], ['expiring', 'CREDENTIAL_EXPIRED']] as const) {
    const headers = await create(name, acme)
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.teardown(() => agent.destroy())
    const read = (): Promise<string> => new Promise((resolve) => {
      get(`${node.url}${keysPath}/k`, { agent, headers }, (response) => response.toArray().then((chunks) => resolve(chunks.join(''))))
    })
    await read()
    // The secret then ends by time alone, without a change of the records.
    if (name === 'expiring') await rotate(name, { overlapSeconds: 600 }, admin)
    const before = routed
    t.match(await read(), /"data":1/)
    t.equal(routed, before, 'uses the fast path')
    if (name === 'revoked') await node.delete(`/tokens/${name}`, admin)
    else t.teardown(moveClock(601_000))
    t.equal(JSON.parse(await read()).code, code)
  }
})

/** Returns a function that undoes the change. */
function moveClock (ms: number): () => void {
  const { clock } = node.app.raft
  Object.defineProperty(clock, 'now', { get: () => Date.now() + ms, configurable: true })
  return () => Reflect.deleteProperty(clock, 'now')
}

t.test('ends idle streams and long polls when their token expires', async (t) => {
  const caller = await create('brief', { ...acme, expiresSeconds: 3 })
  const poll = node.get('/changes?since=now&block=60', caller)
  const stream = await follow(caller)
  await stream.ended
  t.strictSame([stream.problem?.code, await codeOf(poll)], ['CREDENTIAL_EXPIRED', 'CREDENTIAL_EXPIRED'])
  t.match((await rotate('brief', {}, admin)).body.detail, /needs a new lifetime/)
  const renewed = withSecret((await rotate('brief', { expiresSeconds: 60 }, admin)).body.secret)
  t.strictSame([await whoami(caller), await whoami(renewed)], ['CREDENTIAL_EXPIRED', 200])
})

t.test('stores the last use without a write for each use', async (t) => {
  const caller = await create('used', acme)
  const { database } = node.app
  const before = database.applied.index
  for (let count = 0; count < 100; count++) await whoami(caller)
  t.ok(database.applied.index - before < 10)
  t.type((await node.get('/tokens?after=u&limit=1', admin)).body.tokens[0].lastUsedAt, 'string')
  await waitFor(() => database.access.tokens.get('used')!.lastUsedAt !== undefined, 'the report')
  t.strictSame(node.app.access.uses.due(database.access).filter(({ name }) => name === 'used'), [])
})

t.test('lists tokens in pages', async (t) => {
  const all = await namesOf(admin)
  const { tokens, next } = (await node.get('/tokens?limit=2', admin)).body
  t.strictSame([tokens.length, next], [2, all[1]])
  t.equal((await node.get(`/tokens?after=${next}`, admin)).body.tokens.length, all.length - 2)
  t.strictSame(all, all.toSorted())
})

t.test('keeps secrets out of files, logs and responses, and tokens out of the data', async (t) => {
  const secret = admin.authorization.slice('Bearer '.length)
  const { dataDir } = node.app.config
  await node.app.database.flush()
  const stored = readdirSync(join(dataDir, 'log')).map((name) => readFileSync(join(dataDir, 'log', name), 'latin1')).join()
  const { hash } = node.app.database.access.tokens.get('admin')!
  t.strictSame([stored.includes(hash), stored.includes(secret)], [true, false])
  t.notMatch(log.join(), /cw_[\w-]{43}/)
  for (const path of ['/tokens', '/audit?limit=1000', '/snapshot', '/changes']) {
    const { text } = await node.get(path, admin)
    t.strictSame([secret, hash].filter((part) => text.includes(part)), [], path)
    t.equal(text.includes('stayer'), path.startsWith('/audit'), path)
  }
})

t.test('limits the tokens of a person to the rights that the person still has', async (t) => {
  const identities = { ann: acme, ops: { read: ['*'], write: ['*'], admin: true, metrics: true } }
  const { config, write } = files(t, { tokens: ['ann', 'ops', 'token:taken'], policy: { identities } })
  const node = await startNode(t, config)
  const issue = async (name: string, creator: string): Promise<Credentials> => withSecret((await node.post('/tokens', { name, ...acme }, bearer(creator))).body.secret)
  const [ofAnn, ofOps] = [await issue('of-ann', 'ann'), await issue('of-ops', 'ops')]
  t.equal(await codeOf(node.post('/tokens', { name: 'taken', ...acme }, bearer('ann'))), 'TOKEN_EXISTS', 'identities do not collide')
  write('policy', JSON.stringify({ identities: { ...identities, ann: { read: ['acme/staging'] } } }))
  await node.app.access.reload()
  matches(t, (await node.get('/whoami', ofAnn)).body, { read: ['acme/staging'], write: [] })
  matches(t, (await node.get('/tokens', ofAnn)).body.tokens, [{ name: 'of-ann', read: ['acme/staging'], write: [] }])
  write('tokens', `${tokenOf('bob')} bob\n`)
  await node.app.access.reload()
  t.equal(await codeOf(node.get('/whoami', ofAnn)), 'FORBIDDEN')
  t.equal(await codeOf(node.get('/whoami', ofOps)), 200, 'the token of an administrator belongs to the cluster')
})
