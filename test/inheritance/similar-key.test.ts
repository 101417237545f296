import { test } from 'tap'
import { areSimilar, findSimilarKey, type NamePage } from '../../model/similar-key.ts'

test('finds differences in case and separators, and one typing error', async (t) => {
  for (const key of ['timeoutMS', 'timeout_ms', 'TIMEOUT-MS', 'timeoutM', 'timoutMs', 'tiemoutMs', 'timeoutsMs', 'timeautMs']) {
    t.ok(areSimilar(key, 'timeoutMs'), key)
  }
  t.ok(areSimilar('Host1', 'host1'))
})

test('ignores siblings and other words', async (t) => {
  const pairs = ['host1 host2', 'host1 host10', 'host host1', 'hosts host1', 'v1.10 v11.0', 'shard-a shard-b', 'zoneA zoneB',
    'title.de title.da', 'minSize maxSize', 'a b', 'db1.host db2.host']
  for (const pair of pairs) t.notOk(areSimilar(...pair.split(' ') as [string, string]), pair)
})

test('reads a few pages of a large collection, and accepts a key that exists', async (t) => {
  const names = [...Array.from({ length: 5000 }, (_, at) => `item${at}`), 'timeoutMS', 'timeoutMs']
  let pages = 0
  const readPage = async (prefix: string): Promise<NamePage> => {
    pages++
    const found = names.filter((name) => name.startsWith(prefix))
    return { keys: found.slice(0, 100).map((key) => ({ key })), next: found.length > 100 ? found[99]! : null }
  }
  t.equal(await findSimilarKey('item', readPage), undefined)
  t.ok(pages <= 4)
  t.equal(await findSimilarKey('timeout_ms', readPage), 'timeoutMS')
  t.equal(await findSimilarKey('timeoutMs', readPage), undefined)
})
