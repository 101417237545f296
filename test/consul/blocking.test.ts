import { test } from 'tap'
import { nextTurn } from '../../lib/pacing/slices.ts'
import { convertToNewCluster } from '../support/convert-to-new-cluster.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { Kv, ownPath, parentPath, share, startConsulNode, trimHistory, valuesOf, waitForWaiters } from './kv.ts'

test('the index and blocking queries', async (t) => {
  const node = await startConsulNode(t)
  const kv = new Kv(node.url)
  await share(node, 'config', { 'app/a': 1, 'app/b': 1 })
  const indexOf = async (): Promise<number> => (await kv.get('config/app/?recurse')).index

  await t.test('responds with an index to a missing key, and at once to index=-1', async (t) => {
    const { status, index, headers } = await kv.get('nothing/?recurse&index=-1&wait=55s')
    t.equal(status, 404)
    t.ok(index >= 1)
    t.strictSame([headers.get('x-consul-knownleader'), headers.get('x-consul-lastcontact')], ['true', '0'])
  })

  await t.test('keeps the index and the request waiting after writes elsewhere', async (t) => {
    await kv.put('config/app/a', '2')
    const index = await indexOf()
    const blocked = kv.get(`config/app/?recurse&index=${index}`)
    await waitForWaiters(node)
    await kv.put('config/application/a', '1')
    await kv.delete('config/application/a')
    await kv.put('other/app/a', '1')
    await node.delete(`${ownPath}/other?recursive=true`)
    await node.put(`${parentPath}/config/keys/app%2Fa`, { data: 'overridden' })
    await node.put(`${parentPath}/config/sharing`, undefined)
    await node.post('/tenants', { name: 'acme/staging' })
    t.equal(await indexOf(), index)
    await kv.put('config/app/c', '3')
    t.strictSame(valuesOf(await blocked), { 'config/app/a': '2', 'config/app/b': '1', 'config/app/c': '3' })
  })

  const changes: Array<[name: string, change: () => Promise<unknown>, values: Record<string, string>]> = [
    ['a deletion', () => kv.delete('config/app/c'), { a: '2', b: '1' }],
    ['a write to the parent', () => node.put(`${parentPath}/config/keys/app%2Fb`, { data: 4 }), { a: '2', b: '4' }],
    ['the end of sharing', () => node.delete(`${parentPath}/config/sharing`), { a: '2' }],
    ['the start of sharing', () => node.put(`${parentPath}/config/sharing`, undefined), { a: '2', b: '4' }],
    ['the deletion of an override', () => kv.delete('config/app/a'), { a: 'overridden', b: '4' }],
    ['an override', () => kv.put('config/app/b', '5'), { a: 'overridden', b: '5' }],
    ['the deletion of the own collection', () => node.delete(`${ownPath}/config?recursive=true`), { a: 'overridden', b: '4' }],
    ['the deletion of the shared collection', () => node.delete(`${parentPath}/config?recursive=true`), {}],
    ['a write to a new collection', () => kv.put('config/app/a', '6'), { a: '6' }],
  ]
  for (const [name, change, values] of changes) {
    await t.test(`raises the index and ends the wait after ${name}`, async (t) => {
      const blocked = kv.get(`config/app/?recurse&index=${await indexOf()}`)
      await waitForWaiters(node)
      await change()
      const response = await blocked
      t.strictSame(valuesOf(response), Object.fromEntries(Object.entries(values).map(([key, value]) => [`config/app/${key}`, value])))
      t.equal(response.index, await node.revision())
      await trimHistory(node)
      t.equal(await indexOf(), response.index, 'the index stays when the change is trimmed')
    })
  }

  await t.test('raises the index for a trimmed deletion only if it was below the prefix', async (t) => {
    await kv.put('config/app/b', '1')
    const index = await indexOf()
    await kv.put('config/other', '1')
    await kv.delete('config/other')
    await trimHistory(node)
    t.equal(await indexOf(), index)
    await kv.delete('config/app/a')
    await trimHistory(node)
    t.equal(await indexOf(), await node.revision())
  })

  await t.test('responds with the same index and values after the timeout', async (t) => {
    const index = await indexOf()
    const response = await kv.get(`config/app/?recurse&index=${index}&wait=0m0.02s1ms`)
    t.strictSame([response.index, valuesOf(response)], [index, { 'config/app/b': '1' }])
  })

  await t.test('reports the next change to a client with the index of another cluster', async (t) => {
    const blocked = kv.get('config/app/b?raw&index=99999999')
    await waitForWaiters(node)
    await kv.put('config/app/b', '2')
    t.equal((await blocked).body, '2')
  })

  await t.test('reads nothing while requests wait, and once for all of them after a write', async (t) => {
    const index = await indexOf()
    const blocked = Array.from({ length: 50 }, () => kv.get(`config/app/?recurse&index=${index}`))
    await waitForWaiters(node, 50)
    await indexOf()
    const { store } = node.app.database
    const views = t.capture(store, 'view', store.view)
    await kv.put('config/other', '1')
    await node.post(ownPath, { name: 'unrelated' })
    await nextTurn()
    node.app.feed.recheckAccess()
    await waitForWaiters(node, 50)
    t.equal(views().length, 0)
    await kv.put('config/app/b', '3')
    t.strictSame([...new Set((await Promise.all(blocked)).map((response) => valuesOf(response)['config/app/b']))], ['3'])
    t.equal(views().length, 1)
  })

  await t.test('ends the wait when the client disconnects', async (t) => {
    const abort = new AbortController()
    const blocked = fetch(`${node.url}/v1/kv/config/app/?recurse&index=${await indexOf()}`, { signal: abort.signal })
    await waitForWaiters(node)
    abort.abort()
    await t.rejects(blocked, { name: 'AbortError' })
    await waitForWaiters(node, 0)
  })

  await t.test('responds with 503, not 404, while the tenant is missing', async (t) => {
    const blocked = kv.get(`config/app/?recurse&index=${await indexOf()}`)
    await waitForWaiters(node)
    await node.delete('/tenants/acme?recursive=true')
    for (const response of [await blocked, await kv.get('k?stale'), await kv.send('PUT', 'k', '1'), await kv.send('DELETE', 'k')]) {
      matches(t, response, { status: 503, body: { code: 'CONSUL_TENANT_MISSING' } })
    }
  })
})

test('never lowers the index after a restart or a recovery', async (t) => {
  const settings = { dataDir: tempDir(t), consulTenant: 'acme/production' }
  let node = await startConsulNode(t, settings)
  let kv = new Kv(node.url)
  const restart = async (): Promise<void> => {
    node = await startNode(t, settings)
    kv = new Kv(node.url)
  }
  for (const key of ['a/kept', 'a/deleted', 'b/kept']) await kv.put(key, '1')
  await kv.delete('a/deleted')
  const [a, b] = [(await kv.get('a/?recurse')).index, (await kv.get('b/?recurse')).index]
  await trimHistory(node)
  t.equal((await kv.get(`b/?recurse&index=${a}&wait=1ms`)).index, a, 'a client keeps the index of a node that has restarted')
  const blocked = kv.get(`b/?recurse&index=${b}`)
  await waitForWaiters(node)
  await node.app.close()
  matches(t, await blocked, { status: 200, index: b }, 'a shutdown ends the wait')

  await restart()
  t.strictSame([(await kv.get('a/?recurse')).index, (await kv.get('b/?recurse')).index], [a, a])
  await node.app.close()

  await convertToNewCluster(settings.dataDir)
  await restart()
  const lost = a + 1000
  t.ok((await kv.get(`b/kept?index=${lost}`)).index > lost, 'a client that has seen lost changes reads again at once')
})

for (const seed of seeds(1)) {
  test(`raises the index whenever the values differ, and never lowers it (seed ${seed})`, async (t) => {
    const node = await startConsulNode(t, { dataDir: tempDir(t, 'memory'), feedTailBytesMax: seed % 2 === 0 ? 2000 : 1e6 })
    const kv = new Kv(node.url)
    const random = new Random(seed)
    const seen = new Map<string, { index: number, text: string }>()
    const faults = []
    for (let step = 0; step < 300; step++) {
      const collection = `${random.pick([ownPath, parentPath])}/${random.pick(['c', 'cd'])}`
      const key = `${collection}/keys/${random.pick(['a', 'ab', 'b'])}`
      await random.weighted<() => Promise<unknown>>([
        [8, () => node.put(key, { data: step })],
        [5, () => node.delete(key)],
        [4, () => node.post(collection.replace(/\/\w+$/, ''), { name: collection.split('/').at(-1) })],
        [1, () => node.delete(`${collection}?recursive=true`)],
        [3, () => node.put(`${collection}/sharing`, undefined)],
        [1, () => node.delete(`${collection}/sharing`)],
        [2, () => trimHistory(node)],
      ])()
      const path = random.pick(['?recurse', 'c/?recurse', 'c/a?recurse', 'c/a', 'cd/b'])
      const { index, bytes } = await kv.get(path)
      const [before, now] = [seen.get(path), { index, text: String(bytes) }]
      const indexMin = before === undefined ? 1 : before.index + Number(before.text !== now.text)
      if (index < indexMin) faults.push({ step, path, before, now })
      seen.set(path, now)
    }
    t.strictSame(faults, [])
  })
}
