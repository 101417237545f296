import assert from 'node:assert/strict'
import t from 'tap'
import { eventNotice } from '../../cli/commands/data/notices/event-notice.ts'
import { summaryOf } from '../../cli/commands/data/notices/notice.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { commitOf, commitUrlCharactersMax, refBytesMax } from '../../model/commit.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { commitLink, commitText, isPushed } from '../../presentation/commit-text.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { run, start } from '../app/command.ts'
import { withToken } from '../auth/jwt/node.ts'
import type { Credentials } from '../auth/secured.ts'
import { createPart } from '../support/backup/create-part.ts'
import { allRows, streamed } from '../support/database/filled-database.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, write, propose, until } = await startTeam(t)
const { database } = node.app
const issuer = await startIssuer(t)
await node.put('/issuers/ci', issuer.settings, admin)
await node.put('/rules/user:ci:config', { read: ['acme'], write: ['acme'], propose: ['acme'] }, admin)
const firstPart = await createPart(database)
const firstRevision = database.revision

const id = '9fceb02d0ae598e95dc970b74767f19372d61af8'
const url = `https://git.example.com/acme/config/commit/${id}`
const commit = { id, url }
const stated = { commit: id, commitUrl: url }
const confirmed = { ...stated, confirmedRef: 'refs/heads/main' }
const confirmedText = 'commit 9fceb02d0a confirmed by CI on branch main'
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: admin.authorization.split(' ')[1]! }

const jobWith = async (claims: object) => withToken(await issuer.sign({ sub: 'config', sha: id, ...claims }))
const job = await jobWith({ ref: 'refs/heads/main' })
const command = (...args: string[]) => run(t, args, settings)
const linesOf = (text: string) => text.split('\n').slice(0, -1)
let counter = 0

/** Returns the change of a new value. */
async function send (caller: Credentials, fields: object = { commit }, tenant = production): Promise<any> {
  const { status, body, text } = await node.post('/imports', { changes: [put('A', ++counter, tenant)], ...fields }, caller)
  assert.equal(status, 200, text)
  return (await node.get(`/changes/${body.revision}`, admin)).body
}

async function commitsSince (revision: number): Promise<object[]> {
  return (await node.get(`/changes?since=${revision}`, admin)).body.changes.map(commitOf)
}

t.test('records the commit in each change of a write, and not in the next write or its undo', async (t) => {
  const since = database.revision
  const { revision } = (await node.post('/imports', { changes: [put('B', 1), put('C', 1)], commit }, job)).body
  await send(job, {})
  await node.post(`/changes/${revision}/undo`, {}, job)
  await send({ ...admin, 'changewell-emergency': 'fire' } as Credentials, { commit: { id: 'AB'.repeat(32) } })
  t.strictSame(await commitsSince(since), [confirmed, confirmed, {}, {}, {}, { commit: 'ab'.repeat(32) }])
})

t.test('confirms a commit only if the token names it with a usable ref', async (t) => {
  const cases: Array<[claims: object, text: string, isPushed: boolean]> = [
    [{ ref: 'refs/heads/main', sha: id.toUpperCase() }, 'confirmed by CI on branch main', true],
    [{ ref: 'refs/pull/7/merge' }, 'confirmed by CI in pull request 7', false],
    [{ ref: 'main', ref_path: 'refs/tags/main' }, 'confirmed by CI on tag main', true],
    [{ ref: 'main' }, 'confirmed by CI on main', false],
    [{ ref: 'main', ref_path: 'refs/heads/main', pipeline_source: 'merge_request_event' },
      'confirmed by CI in a merge request from branch main', false],
    ...[
      { ref: 'refs/heads/main', sha: 'a'.repeat(40) }, { ref: 'refs/heads/main', sha: undefined }, {}, { ref: ['main'] },
      { ref: 'refs/heads/a\nb' }, { ref: 'refs/heads/\u202eniam' }, { ref: 'é'.repeat(128) },
    ].map((claims): [object, string, boolean] => [claims, 'not verified by CI', false]),
  ]
  for (const [claims, text, expected] of cases) {
    const change = await send(await jobWith(claims))
    t.strictSame([commitText(change), isPushed(change)], [`commit 9fceb02d0a ${text}`, expected], JSON.stringify(claims))
  }
  const { secret } = (await node.post('/tokens', { name: 'stored', read: ['acme'], write: ['acme'] }, admin)).body
  t.strictSame(commitOf(await send(withToken(secret))), stated)
})

t.test('rejects an invalid id or link, and a confirmation in the request', async (t) => {
  const longest = 'https://example.com/'.padEnd(commitUrlCharactersMax, 'a')
  const urls = [
    'javascript:alert(1)', '//example.com', 'https://ann:secret@example.com/', 'https://secret@example.com/', `${longest}a`,
    'https://example.com\\@example.org', 'https:///secret@example.com', 'https://example.com/a b', 'https://example.com/\n',
    'https://example.com:port/', '',
  ]
  const cases = [
    ...[id.slice(0, 7), `${id}a`, 'g'.repeat(40), `${id}\n`].map((id) => [{ id }, '/commit/id'] as const),
    ...urls.map((url) => [{ id, url }, '/commit/url'] as const),
    [{ id, confirmedRef: 'refs/heads/main' }, '/commit/confirmedRef'] as const,
  ]
  for (const [commit, field] of cases) {
    const { body, text } = await node.post('/imports', { changes: [put('A', 0)], commit }, admin)
    t.strictSame([body.code, body.field, text.includes('secret')], ['INVALID_FIELD', field, false], JSON.stringify(commit))
  }
  t.equal((await send(admin, { commit: { id, url: longest } })).commitUrl, longest)
  t.equal(commitLink({ commit: id, commitUrl: urls[0]! }), undefined)
  t.ok(importChangesMax * (64 + commitUrlCharactersMax + 2 * refBytesMax) < importBytesMax, 'bounds the copies')
})

t.test('treats a request with another commit as another write, but not one with another token', async (t) => {
  const post = async (caller: Credentials, commit: object) => (
    await node.post('/imports', { changes: [put('D', 1)], commit }, { ...caller, 'idempotency-key': 'deploy' })).body
  const first = await post(job, commit)
  t.strictSame(await post(await jobWith({}), commit), first)
  t.equal((await post(job, { id: 'a'.repeat(40) })).code, 'IDEMPOTENCY_KEY_REUSED')
})

t.test('refuses a commit before cluster version 4', async (t) => {
  const old = await startNode(t, { clusterVersionMax: 3 })
  for (const dryRun of [true, false]) {
    const { body } = await old.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'acme' }], commit, dryRun })
    matches(t, body, { code: 'CLUSTER_VERSION_TOO_LOW', required: 4 })
  }
})

t.test('keeps the commit of a proposal, and lets only the new author confirm it in a renewal', async (t) => {
  let proposal = await propose([put('E', 1)], { commit }, job)
  t.match((await command('proposals', 'show', String(proposal))).stdout, new RegExp(`^${confirmedText.replace(' ', ' +')} ${url}$`, 'm'))
  for (const [caller, expected] of [[ann, stated], [job, confirmed]] as const) {
    await node.post(`/proposals/${proposal}/reject`, { reason: 'later' }, bob)
    proposal = (await node.post(`/proposals/${proposal}/renew`, {}, caller)).body.id
    t.strictSame(commitOf(await until(proposal, 'open')), expected)
  }
  const since = database.revision
  const { revision } = (await node.post(`/proposals/${proposal}/approve`, {}, bob)).body
  await node.post(`/changes/${revision}/undo`, {}, ann)
  t.strictSame(await commitsSince(since), [confirmed, {}])
})

t.test('keeps the commit in the stages and the last write of a rollout, but not in an abort', async (t) => {
  const ring = await write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  await node.post(`/tenants/${ring}/consumers`, { name: 'web', inherit: true, intervalSeconds: 3600, revision: ring }, admin)
  for (const [action, expected] of [['finish', [confirmed, confirmed]], ['abort', [{}]]] as const) {
    const since = database.revision
    const stages = [{ ring: 'canary', seconds: 3600 }]
    const rollout = (await node.post('/imports', { changes: [put('A', action)], stages, commit }, job)).body.id
    await until(rollout, ({ stages }) => stages[0].state === 'confirming')
    t.strictSame((await commitsSince(since)).at(-1), confirmed)
    t.strictSame((await node.get(`/tenants/${ring}/rollouts?id=${rollout}`, admin)).body.rollouts.map(commitOf), [confirmed])
    if (action === 'abort') t.match((await command('rollouts', 'show', String(rollout))).stdout, `on branch main ${url}\n`)
    const staged = database.revision
    await node.post(`/rollouts/${rollout}/${action}`, {}, admin)
    t.strictSame(await commitsSince(staged), expected, action)
  }
})

t.test('shows the commit of an inherited change in the history, but not in the feed', async (t) => {
  const env = { tenant: 'acme', collection: 'env' }
  const since = await write({ type: 'collection-create', ...env }, { type: 'collection-update', ...env, shared: true })
  await node.post('/imports', { changes: [put('REGION', 'eu', 'acme')], commit }, job)
  const [local, tenant] = [await create('local', { read: ['acme/staging'] }), 'acme%2Fstaging']
  const read = async (path: string) => (
    await node.get(`${path}inherit=true&since=${since}`, local)).body.changes.map(commitOf)
  t.strictSame([await read(`/tenants/${tenant}/history?`), await read(`/changes?tenant=${tenant}&`)], [[confirmed], [{}]])
})

t.test('tells a confirmed commit, a pull request, a stated commit and a direct write apart', async (t) => {
  const since = String(database.revision)
  await send(admin, {})
  await send(admin)
  await send(await jobWith({ ref: 'refs/pull/7/merge' }))
  await send(job)
  const [text, json, history, log] = await Promise.all([
    command('audit', production, '--since', since),
    command('audit', production, '--since', since, '--json'),
    command('history', `${production}/env`, 'A', '--limit', '1'),
    command('history', production, '--limit', '1'),
  ])
  t.strictSame(linesOf(text.stdout).map((line) => line.split('\t')[3]), [
    `${confirmedText} ${url}`,
    `NOT APPROVED (commit 9fceb02d0a confirmed by CI in pull request 7) ${url}`,
    `NOT APPROVED (commit 9fceb02d0a not verified by CI) ${url}`,
    'NOT APPROVED',
  ])
  t.strictSame([text.code, ...linesOf(text.stderr)], [
    0,
    '4 changes: 1 from a confirmed commit, 3 without approval.',
    '1 change with a commit that CI confirms on branch main.',
    '1 change with a commit that CI confirms in pull request 7.',
    '1 change with a commit that only the author states.',
  ])
  const changes = linesOf(json.stdout).map((line) => JSON.parse(line))
  t.strictSame(changes.map((change) => [change.approval, commitOf(change)]), [
    ['commit', confirmed], ['none', { ...stated, confirmedRef: 'refs/pull/7/merge' }], ['none', stated], ['none', {}],
  ])
  t.equal(history.stdout.split('\t')[3], `(${confirmedText}) ${url}`)
  t.match(log.stdout, new RegExp(` {2}${confirmedText} .*\n${url}\n`))
})

t.test('names the commit in the messages about a write and a proposal', async (t) => {
  const { output } = start(t, ['watch', '--writes', '--json', production], settings)
  await waitFor(() => output.stderr.includes('Watching'), 'the start of the watch')
  await send(job)
  await waitFor(() => linesOf(output.stdout).length === 1, 'the write')
  await propose([put('F', 1)], { commit })
  await waitFor(() => linesOf(output.stdout).length === 2, 'the proposal')
  const [written, proposed] = linesOf(output.stdout).map((line) => JSON.parse(line))
  t.strictSame([written, proposed].map(commitOf), [confirmed, stated])
  t.match(written.summary, `by ci:config (${confirmedText})\n${url}\n`)
  t.match(proposed.summary, `\ncommit 9fceb02d0a not verified by CI ${url}\n`)
})

t.test('keeps a summary with a commit below 3,000 characters', async (t) => {
  const long = 'x'.repeat(300)
  const proposal = { id: 1, tenants: [long], message: long, commit: id, commitUrl: `${url}${long}` }
  const changes = Array(50).fill({ type: 'delete', tenant: long, collection: 'env', key: 'A' })
  const { length } = summaryOf(eventNotice({ type: 'started', reason: long, proposal } as never, changes))
  t.ok(length > 2700 && length < 3000, `${length} characters`)
})

t.test('keeps commits in full and incremental backups', async (t) => {
  const expected = (await commitsSince(0)).filter((fields) => 'confirmedRef' in fields).length
  const later = await createPart(database, { continued: { clusterId: database.clusterId, revision: firstRevision } })
  for (const parts of [[await createPart(database)], [firstPart, later]]) {
    const restored = new MemoryStore()
    await restoreBackup(restored, readBackup(streamed(parts)))
    const fields = Buffer.from(`${JSON.stringify(stated).slice(1, -1)},"confirmedRef":`).toString('hex')
    const rows = (await allRows(restored)).filter((row) => row.includes(fields))
    t.strictSame(['changes ', 'catalog '].map((family) => rows.filter((row) => row.startsWith(family)).length), [expected, 4])
  }
  t.ok(expected > 10)
})
