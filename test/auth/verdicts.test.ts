import { test, type Test } from 'tap'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { bearer, files } from './files.ts'

const identities = { all: { read: ['*'], write: ['*'] }, ann: { read: ['acme/eu', 'globex'] } }
const [all, ann] = [bearer('all'), bearer('ann')]

/** Each tenant has a key, and one write changes all of them. */
async function setUp (t: Test) {
  const node = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  const ids: Record<string, string> = {}
  for (const name of ['acme', 'acme/eu', 'acme/us', 'globex', 'initech']) {
    ids[name] = (await node.post('/tenants', { name }, all)).body.id
    await node.post(`/tenants/${ids[name]}/collections`, { name: 'env' }, all)
  }
  const since = await node.revision()
  await node.post('/changes', { changes: Object.keys(ids).map((tenant) => ({ tenant, collection: 'env', key: 'k', data: 1 })) }, all)
  const until = await node.revision()
  const report = (tenant: string, fields = {}) => node.post(`/tenants/${ids[tenant]}/consumers`, {
    name: 'web', revision: until, intervalSeconds: 3600, ...fields,
  }, all)
  return {
    node,
    ids,
    until,
    report,
    reject: (tenant: string) => report(tenant, { revision: since, rejected: { revision: until, reason: 'invalid' } }),
    judge: (tenants: string[], fields = {}, caller = ann) => node.post('/verdicts', { tenants, since, until, ...fields }, caller),
  }
}

test('refuses a hidden tenant in the same way as one that does not exist', async (t) => {
  const { ids, judge } = await setUp(t)
  async function refusalOf (reference: string): Promise<unknown> {
    const { status, body: { instance, requestId, ...body } } = await judge(['globex', reference])
    t.equal(status, 403, reference)
    return JSON.stringify(body).replaceAll(new RegExp(`"${reference}\\\\?"`, 'g'), 'REFERENCE')
  }
  const missing = await refusalOf('hooli')
  for (const reference of ['initech', 'acme', 'acme/us', 'acme/asia', ids.initech!, '999']) {
    t.equal(await refusalOf(reference), missing)
  }
})

test('gives the same verdict after consumers of hidden tenants reject the write', async (t) => {
  const { ids, report, reject, judge } = await setUp(t)
  for (const tenant of ['acme/eu', 'globex']) await report(tenant)
  // These two have no common ancestor, so the node collects the consumers of all tenants.
  const tenants = ['acme/eu', 'globex']
  const { body: before } = await judge(tenants)
  matches(t, before, { result: 'good', expected: 2 })
  for (const tenant of ['acme', 'acme/us', 'initech']) await reject(tenant)
  matches(t, (await judge(['acme', 'initech'], {}, all)).body, { result: 'bad', suspects: { count: 3 } })
  t.strictSame((await judge(tenants)).body, before)
  const habits = Object.values(ids).filter((id) => !tenants.some((name) => ids[name] === id)).map((id) => ({ program: `${id} web`, unwell: 0 }))
  t.strictSame((await judge(tenants, { habits })).body, before, 'returns no habit of a hidden program')
})

test('refuses a tenant that gets a hidden name while the node asks the others', async (t) => {
  const { node, reject, judge } = await setUp(t)
  await reject('acme/eu')
  const { consumers } = node.app
  const original = consumers.judge
  consumers.judge = async (owner, query) => {
    await node.put('/tenants/acme%2Feu', { name: 'acme/secret' }, all)
    return await original(owner, query)
  }
  const { body: { id } } = await node.get('/tenants/acme%2Feu', ann)
  const { status, text } = await judge([id])
  t.equal(status, 403)
  t.notMatch(text, 'secret')
})

test('refuses a tenant that gives its name to another one while the node asks the others', async (t) => {
  const { node, reject, judge } = await setUp(t)
  await reject('acme/eu')
  const { consumers } = node.app
  const original = consumers.judge
  consumers.judge = async (owner, query) => {
    await node.put('/tenants/acme%2Feu', { name: 'acme/secret' }, all)
    await node.post('/tenants', { name: 'acme/eu' }, all)
    return await original(owner, query)
  }
  const { status, text } = await judge(['acme/eu'])
  t.equal(status, 403)
  t.notMatch(text, 'secret')
})

test('refuses an invalid range of revisions, and a readable tenant that does not exist', async (t) => {
  const { until, judge } = await setUp(t)
  matches(t, await judge(['globex'], { since: until + 1 }), { status: 400, body: { code: 'INVALID_FIELD' } })
  matches(t, await judge(['globex/none']), { status: 404, body: { code: 'TENANT_NOT_FOUND' } })
  t.equal((await judge([])).status, 400)
})
