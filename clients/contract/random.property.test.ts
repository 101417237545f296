import { join } from 'node:path'
import { startNode } from '../../test/support/node.ts'
import { Random } from '../../test/support/random.ts'
import { seed } from '../../test/support/seed.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { Adapter } from './adapter.ts'
import { hasDataOf, testClients } from './case.ts'
import { cutAfter, FaultProxy } from './fault-proxy.ts'
import type { Replica } from './replica.ts'

const actionsMax = 400

testClients('has the data of the server after random writes, faults and restarts', async (t, _adapter, language) => {
  const random = new Random(seed)
  const dataDir = join(tempDir(t), 'data')
  const folder = tempDir(t)
  let node = await startNode(t, { dataDir })
  const proxy = await FaultProxy.open(t, node.url)
  await node.post('/tenants', { name: 'acme' })
  let adapter = Adapter.start(t, language)
  let replica: Replica
  /** The first copy of the current replica. At the end, the test applies all reported changes to this map. */
  let texts = new Map<string, string | undefined>()
  const open = async (): Promise<void> => {
    replica = await adapter.open(t, { urls: [proxy.url], tenant: 'acme', folder })
    texts = await textsOf(replica)
  }
  await open()

  const collection = (): string => random.pick(['a', 'b', 'c'])
  const pathOf = (name: string): string => `/tenants/acme/collections/${name}`
  const keyPath = (): string => `${pathOf(collection())}/keys/${random.below(20)}`
  const change = (): object => ({ tenant: 'acme', collection: collection(), key: String(random.below(20)), data: random.below(1000) })
  const actions: [weight: number, action: () => unknown][] = [
    [60, () => node.put(keyPath(), { data: 'x'.repeat(random.below(3000)) })],
    [15, () => node.delete(keyPath())],
    [10, () => node.post('/changes', { changes: Array.from({ length: random.between(1, 30) }, change) })],
    [8, () => node.post('/tenants/acme/collections', { name: collection() })],
    [2, () => node.delete(`${pathOf(collection())}?recursive=true`)],
    [1, () => node.put('/cluster/settings', { historyChanges: random.between(1, 50) })],
    [2, () => proxy.disconnect()],
    [3, () => {
      proxy.nextFault = cutAfter(random.below(3000))
      proxy.disconnect()
    }],
    [1, async () => {
      await node.app.close()
      node = await startNode(t, { dataDir })
      proxy.target = node.url
    }],
    [1, async () => {
      await replica.close()
      await open()
    }],
    [1, async () => {
      await adapter.kill()
      adapter = Adapter.start(t, language)
      await open()
    }],
  ]
  for (let n = 0; n < actionsMax; n++) await random.weighted(actions)()

  proxy.nextFault = null
  await hasDataOf(t, replica!, node.url, 'acme')
  for (const { changes } of await replica!.steps()) {
    for (const { type, collection, key, text } of changes) {
      if (type === 'put') texts.set(`${collection}/${key}`, text)
      else texts.delete(`${collection}/${key}`)
    }
  }
  t.strictSame(texts, await textsOf(replica!), 'the steps contain all changes')
})

async function textsOf (replica: Replica): Promise<Map<string, string | undefined>> {
  return new Map((await replica.dump()).map(({ collection, key, text }) => [`${collection}/${key}`, text]))
}
