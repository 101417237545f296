import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'

test('reverts and promotions', async (t) => {
  const node = await startNodeWithCollection(t)
  const post = async (path: string, body: object) => JSON.parse((await node.post(path, body)).text)
  const state = async (keys: string) => Object.fromEntries(JSON.parse((await node.get(keys)).text).keys.map(
    ({ key, data, ttlSeconds, lease }: Record<string, unknown>) => [key, [data, ttlSeconds ?? lease]]))
  const { id: lease } = await post('/leases', { ttlSeconds: 3600 })

  await t.test('a revert restores times, and leaves keys with a lease alone', async (t) => {
    await node.put(`${keysPath}/deleted`, { data: 1, ttlSeconds: 600 })
    await node.put(`${keysPath}/permanent`, { data: 1 })
    await node.put(`${keysPath}/released`, { data: 1, lease })
    await node.put(`${keysPath}/same`, { data: 1, ttlSeconds: 600 })
    const { revision } = node.app.database
    await node.delete(`${keysPath}/deleted`)
    await node.put(`${keysPath}/permanent`, { data: 1, ttlSeconds: 600 })
    await node.delete(`${keysPath}/released`)
    await node.put(`${keysPath}/held`, { data: 1, lease })
    matches(t, await post('/tenants/acme/revert', { revision }), { changes: [{ key: 'deleted', ttlSeconds: 600 }, { key: 'permanent' }] })
    t.strictSame(await state(keysPath), {
      deleted: [1, 600], held: [1, lease], permanent: [1, undefined], same: [1, 600],
    })
  })

  await t.test('a promotion copies only permanent values', async (t) => {
    const target = keysPath.replace('acme', 'live')
    await node.post('/tenants', { name: 'live' })
    await node.post('/tenants/live/collections', { name: 'settings' })
    await node.put(`${target}/lock`, { data: 2, lease })
    await node.put(`${target}/permanent`, { data: 1, ttlSeconds: 600 })
    await node.put(`${target}/same`, { data: 2 })
    matches(t, await post('/promotions', { from: 'acme', to: 'live', delete: true }), {
      skippedCount: 4, skipped: ['deleted', 'held', 'lock', 'same'].map((key) => ({ key })),
    })
    t.strictSame(await state(target), { lock: [2, lease], permanent: [1, undefined], same: [2, undefined] })
  })
})
