import { test } from 'tap'
import { FairQueue } from '../../lib/pacing/fair-queue.ts'

test('gives a tenant one turn, however many children and jobs it has', async (t) => {
  const queue = new FairQueue<number[]>()
  for (const path of [[1, 2], [1, 2], [1, 3], [1, 4], [5], [5]]) queue.add(path, path)
  const order = []
  while (queue.size > 0) {
    const path = queue.peek()!
    order.push(path.join(''))
    queue.delete(path, path)
  }
  t.strictSame(order, ['12', '5', '13', '5', '14', '12'])
})

test('keeps the place of an owner whose item leaves without a turn', async (t) => {
  const queue = new FairQueue<string>()
  for (const item of ['a1', 'a2', 'b1']) queue.add([item[0]!], item)
  queue.delete(['a'], 'a1', false)
  t.strictSame([queue.peek(), queue.peek('b'), queue.peek('c')], ['a2', 'b1', undefined])
  queue.delete(['a'], 'a2', false)
  t.strictSame([...queue.owners], ['b'])
})
