import t from 'tap'
import { patternCovers } from '../../model/tenant-pattern.ts'
import { noRights, Rights } from '../../plugins/auth/rights/rights.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import fc from '../support/fast-check.ts'
import { matches } from '../support/matches.ts'
import { startNode, type ApiResponse } from '../support/node.ts'
import { bearer, files } from './files.ts'

const root = bearer('root')
const identities = { root: { read: ['*'], write: ['*'], admin: true, metrics: true }, ops: { admin: true }, ann: { read: ['initech'] } }
const node = await startNode(t, files(t, { tokens: ['root', 'ops', 'ann', 'bob', 'corp:eve'], policy: { identities } }).config)
for (const name of ['acme', 'acme/staging', 'acme/staging/eu', 'acme/production', 'acme/production/staging', 'initech', 'staging']) {
  await node.post('/tenants', { name }, root)
}
const set = (subject: string, rights: object, caller = root): Promise<ApiResponse> => node.put(`/rules/${encodeURIComponent(subject)}`, rights, caller)

t.test('adds the rights of a rule to those of the files', async (t) => {
  t.equal((await set('user:ann', { read: ['acme'], metrics: true })).status, 200)
  const both = { identity: 'ann', read: ['acme', 'initech'], write: [], admin: false, metrics: true }
  t.strictSame((await node.get('/whoami', bearer('ann'))).body, both)
  await set('user:only-certificate', { metrics: true })
  const listed = (await node.get('/access', root)).body.identities
  t.strictSame(listed[1], both)
  t.strictSame(listed.map(({ identity }: { identity: string }) => identity), [null, 'ann', 'bob', 'corp:eve', 'only-certificate', 'ops', 'root'])
  t.strictSame((await node.get('/rules', root)).body.rules[0], { subject: 'user:ann', read: ['acme'], write: [], admin: false, metrics: true })
  const stream = await StreamReader.open(t, `${node.url}/changes`, { framing: 'sse', ...bearer('ann') })
  t.equal((await node.delete('/rules/user:ann', root)).status, 204)
  await stream.ended
  t.equal(stream.problem?.code, 'RIGHTS_CHANGED')
  t.strictSame((await node.get('/whoami', bearer('ann'))).body.read, ['initech'])
})

t.test('applies a pattern to reads, writes, lists, feeds and snapshots', async (t) => {
  const bob = bearer('bob')
  await set('user:bob', { read: ['*/staging'], write: ['*/staging'] })
  const statuses = await Promise.all(['acme/staging', 'acme/staging/eu', 'acme', 'staging', 'acme/production/staging'].map(async (tenant) => [
    (await node.get(`/tenants/${encodeURIComponent(tenant)}`, bob)).status, (await node.post('/changes', { tenant, data: 1 }, bob)).status,
  ].join()))
  t.strictSame(statuses, ['200,201', '200,201', '403,403', '403,403', '403,403'])
  for (const path of ['/tenants', '/changes', '/snapshot', '/usage']) {
    const names = (await node.get(path, bob)).text.matchAll(/"(?:name|tenant)":"([^"]+)"/g)
    t.strictSame([...new Set([...names].map(([, name]) => name))].sort(), ['acme/staging', 'acme/staging/eu'], path)
  }
  t.equal((await node.post('/changes', { data: 1 }, bob)).status, 403)
  t.equal((await node.post('/tenants', { name: 'initech/staging' }, bob)).status, 403, 'needs the parent')
  t.equal((await node.post('/tokens', { name: 'one', write: ['initech/staging', '*/staging/eu'] }, bob)).status, 201)
  t.equal((await node.post('/tokens', { name: 'two', write: ['acme/*'] }, bob)).body.code, 'GRANT_REFUSED')
  const stream = await StreamReader.open(t, `${node.url}/changes`, { framing: 'sse', ...bob })
  const { revision } = (await node.put('/tenants/acme', { name: 'globex' }, root)).body
  await stream.ended
  matches(t, stream.problem, { code: 'RIGHTS_CHANGED', revision }, 'the rename of a hidden parent renames visible tenants')
})

t.test('keeps the rule for a caller of an issuer from a file identity with the same text', async (t) => {
  await set('user:corp:eve', { metrics: true })
  t.equal((await node.get('/metrics', bearer('corp:eve'))).status, 403)
  await set('user:corp%3Aeve', { metrics: true })
  t.equal((await node.get('/metrics', bearer('corp:eve'))).status, 200)
})

t.test('refuses invalid subjects, and rights that the administrator does not have', async (t) => {
  for (const subject of ['ann', 'user:', 'group:payments', 'claim:ci:repository', 'token:deploy', 'user:a\u001b']) {
    matches(t, (await set(subject, { admin: true })).body, { code: 'INVALID_FIELD', field: 'subject' }, subject)
  }
  t.equal((await set('claim:ci:sub=repo:acme/web:ref:refs/heads/main', { admin: true }, bearer('ops'))).status, 200)
  t.equal((await set('user:ops', { read: ['*'] }, bearer('ops'))).body.code, 'GRANT_REFUSED')
})

t.test('limits rights to exactly the tenants that two sets of patterns cover', async (t) => {
  const path = (...segments: string[]) => fc.array(fc.constantFrom(...segments), { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/'))
  const patterns = fc.array(path('a', 'b', '*'), { maxLength: 3 })
  const covers = (list: string[], name: string): boolean => list.some((each) => new RegExp(`^${each.replaceAll('*', '[^/]+')}(/|$)`).test(name))
  fc.assert(fc.property(patterns, patterns, path('a', 'b', 'c'), (first, second, name) => {
    const shared = new Rights(new Rights({ ...noRights, read: first }).limit({ ...noRights, read: second }))
    return shared.covers('read', name) === (covers(first, name) && covers(second, name)) &&
      first.some((each) => patternCovers(each, name)) === covers(first, name)
  }), { numRuns: 2000 })
  t.pass('agrees with regular expressions')
})
