import { once } from 'node:events'
import t from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { readCounts } from '../src/request-counts.ts'

t.test('completes, rounds and limits the counters', async (t) => {
  t.strictSame(readCounts(() => ({ total: 7.9 })), { total: 7, failed: 0, refused: 0, slow: 0 })
  t.strictSame(readCounts(() => ({ total: 2, failed: 3, slow: 1.5 })), { total: 2, failed: 2, refused: 0, slow: 1 })
})

t.test('names the cause of an invalid result in a warning', async (t) => {
  const cases: Array<[() => unknown, RegExp]> = [
    [async () => { throw new Error('late') }, /returned a promise\. Remove "async"/],
    [() => '12', /It returned '12'/],
    [() => ({ failed: 1 }), /"total" must be a number .* it is undefined/],
    [() => ({ total: 1, slow: NaN }), /"slow" must be a number .* it is NaN/],
    [() => ({ total: '1' }), /"total" must be a number .* it is '1'/],
  ]
  for (const [count, cause] of cases) {
    const warned = once(process, 'warning')
    t.equal(readCounts(count as never), undefined)
    matches(t, (await warned)[0].message, cause)
  }
})
