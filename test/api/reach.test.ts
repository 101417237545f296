import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { startNode, type TestNode } from '../support/node.ts'

const tenant = (name: string): object => ({ type: 'tenant-create', tenant: name })
const collection = (name: string, ...keys: string[]): object[] => [
  { type: 'collection-create', tenant: name, collection: 'c' }, ...keys.map((key) => ({ tenant: name, collection: 'c', key, data: 1 })),
]
const share = (node: TestNode, name: string) => node.request('PUT', `/tenants/${encodeURIComponent(name)}/collections/c/sharing`)
const reachOf = async (node: TestNode, name: string, keys: string[]): Promise<any> => (
  await node.post(`/tenants/${encodeURIComponent(name)}/collections/c/reach`, { keys })).body

test('reach', async (t) => {
  const node = await startNode(t)

  t.test('lists the tenants that get a key, and those that override it', async (t) => {
    const tenants = ['a', 'a/plain', 'a/private', 'a/private/child', 'a/sharing', 'a/sharing/child', 'a/sharing/own', 'a/was', 'b']
    await node.post('/imports', {
      changes: [
        ...tenants.map(tenant),
        ...['a', 'a/private', 'a/sharing', 'a/sharing/own', 'a/was'].flatMap((name) => collection(name, 'k')),
        { type: 'delete', tenant: 'a/was', collection: 'c', key: 'k' },
      ],
    })
    const nobody = { shared: false, keys: [{ key: 'k', reaches: [], reachesCount: 0, overriddenBy: [], overriddenByCount: 0 }] }
    t.strictSame(await reachOf(node, 'a', ['k']), nobody)
    for (const name of ['a', 'a/sharing']) await share(node, name)
    t.strictSame(await reachOf(node, 'a', ['k', 'new']), {
      shared: true,
      keys: [
        { key: 'k', reaches: ['a/plain', 'a/private/child', 'a/was'], reachesCount: 3, overriddenBy: ['a/private', 'a/sharing'], overriddenByCount: 2 },
        { key: 'new', reaches: tenants.slice(1, -1), reachesCount: 7, overriddenBy: [], overriddenByCount: 0 },
      ],
    })
    t.strictSame(await reachOf(node, 'a/plain', ['k']), nobody, 'the collection is only inherited')
    matches(t, await reachOf(node, 'b', ['k']), { code: 'COLLECTION_NOT_FOUND' })
    matches(t, await reachOf(node, 'a', Array(101).fill('k')), { code: 'INVALID_FIELD', field: '/keys' })
  })

  t.test('limits its lists and its reads with 10,000 descendants', async (t) => {
    const names = Array.from({ length: 10_000 }, (_, number) => `big/t${number}`)
    await node.post('/imports', { changes: [tenant('big'), ...collection('big')] })
    await node.post('/imports', { changes: names.map(tenant) })
    await share(node, 'big')
    const keys = Array.from({ length: 100 }, (_, number) => `k${number}`)
    const sizesOf = async (): Promise<number[][]> => (await reachOf(node, 'big', keys)).keys.map((key: any) => (
      [key.reaches.length, key.reachesCount, key.overriddenBy.length, key.overriddenByCount]))
    t.strictSame(await sizesOf(), Array(100).fill([100, 10_000, 0, 0]))
    await node.post('/imports', { changes: names.slice(0, 5000).flatMap((name) => collection(name, 'k0')) })
    t.strictSame(await sizesOf(), [[100, 5000, 100, 5000], ...Array(9).fill([100, 10_000, 0, 0])])
  })
})
