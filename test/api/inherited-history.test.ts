import { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'

const policy = { identities: { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme/eu/prod'] } } }

test('the history of a tenant with inherited changes', async (t) => {
  const node = await startNode(t, { ...files(t, { tokens: ['ann', 'bob'], policy }).config, pageScanMax: 3 })
  const ann = bearer('ann')
  const config = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections/config`
  const put = (tenant: string, key: string, data: unknown) => node.put(`${config(tenant)}/keys/${key}`, { data, message: 'why', tags: ['t'] }, ann)
  const share = (tenant: string) => node.put(`${config(tenant)}/sharing`, undefined, ann)
  const readAll = async (query: string, user = 'bob'): Promise<any[]> => {
    const changes = []
    for (let before = ''; ;) {
      const { body } = await node.get(`/tenants/acme%2Feu%2Fprod/history?${query}${before}`, bearer(user))
      changes.push(...body.changes)
      if (body.next === null) return changes.reverse()
      before = `&before=${body.next}`
    }
  }
  const summaryOf = (changes: any[]): unknown[] => (
    changes.map(({ type, from, key, before, data }) => [type, from, key, before, data]))

  for (const name of ['acme', 'acme/eu', 'acme/eu/prod', 'acme/us']) await node.post('/tenants', { name }, ann)
  for (const tenant of ['acme', 'acme%2Feu']) await node.post(`/tenants/${tenant}/collections`, { name: 'config' }, ann)
  await put('acme', 'k', 'secret')
  await put('acme', 'k', 1)
  await share('acme')
  await put('acme', 'k', 2)
  await put('acme/us', 'k', 'sibling')
  await node.put(`${config('acme')}/schemas/other`, { schema: true }, ann)
  await share('acme/eu')
  await put('acme/eu', 'k', 3)
  await put('acme', 'k', 4)
  await node.delete(`${config('acme/eu')}/keys/k`, ann)
  await node.delete(`${config('acme/eu')}?recursive=true`, ann)
  await node.delete(`${config('acme')}/sharing`, ann)
  const { body: { revision: unshared } } = await put('acme', 'k', 'secret')
  const inherited = [
    ['collection-update', 'acme', undefined, undefined, { shared: true }],
    ['put', 'acme', 'k', 1, 2],
    ['collection-update', 'acme/eu', undefined, undefined, { shared: true }],
    ['put', 'acme/eu', 'k', 2, 3],
    ['put', 'acme', 'k', 3, 4],
    ['collection-update', 'acme/eu', undefined, undefined, { shared: false }],
    ['collection-update', 'acme', undefined, undefined, { shared: false }],
  ]

  await t.test('has only the changes that reached the tenant, also for a collection that it has lost', async (t) => {
    t.strictSame(summaryOf(await readAll('inherit=true&own=false')), inherited)
    t.strictSame(summaryOf(await readAll('inherit=true&collection=config')), inherited)
    t.strictSame((await readAll('')).map(({ type }) => type), ['tenant-create'])
    matches(t, await node.get('/tenants/acme%2Feu%2Fprod/history?inherit=true&collection=x', ann), { status: 404 })
  })

  await t.test('shows authors and messages to all readers, and tags only to those of the ancestor', async (t) => {
    const [[, hidden], [, shown]] = await Promise.all([readAll('inherit=true&own=false'), readAll('inherit=true&own=false', 'ann')])
    t.strictSame([hidden.author, hidden.message, hidden.tags, shown.tags], ['ann', 'why', undefined, ['t']])
  })

  await t.test('hides a value that is replaced by the write that starts the sharing', async (t) => {
    await put('acme', 'k', 'newer secret')
    const { body } = await node.post('/tenants/acme/revert', { revision: unshared - 2, collection: 'config' }, ann)
    t.strictSame(body.changes.map(({ type }: any) => type).sort(), ['collection-update', 'put'])
    t.strictSame(summaryOf(await readAll('inherit=true&own=false')), [...inherited, inherited[0]])
  })

  await t.test('merges own and inherited changes in order, with any page size', async (t) => {
    for (let data = 0; data < 40; data++) await put(data % 3 === 0 ? 'acme/eu/prod' : 'acme', `k${data % 3}`, data)
    await put('acme', 'k0', 'overridden')
    const [own, reached] = [await readAll(''), await readAll('inherit=true&own=false')]
    t.equal(reached.length, inherited.length + 1 + 26)
    const expected = [...own, ...reached].sort((a, b) => a.revision - b.revision)
    for (const limit of [1, 7, 100]) t.strictSame(await readAll(`inherit=true&limit=${limit}`), expected)
  })
})
