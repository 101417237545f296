import t from 'tap'
import { ratioOf, type Figure } from '../../bench/measure/figure.ts'
import { median, quantile } from '../../bench/measure/quantile.ts'
import { inRounds } from '../../bench/measure/rounds.ts'
import { renderMarkdown } from '../../bench/report/markdown.ts'

const rate: Figure = {
  title: 'writes & more',
  unit: 'per second',
  better: 'higher',
  subject: [100, 300, 200],
  baselines: [{ name: 'bare', values: [200, 400, 1000] }, { name: 'etcd', values: [50, 100, 100] }],
}

t.test('calculates the median of the ratios of all rounds', async (t) => {
  t.strictSame(ratioOf(rate, [200, 400, 1000]), { median: 0.5, min: 0.2, max: 0.75 })
})

t.test('treats a lower time as better', async (t) => {
  t.equal(ratioOf({ better: 'lower', subject: [2] }, [8]).median, 4)
})

t.test('calculates quantiles and medians', async (t) => {
  t.equal(quantile([1, 2, 3, 4], 0.99), 4)
  t.equal(quantile([1, 2, 3, 4], 0), 1)
  t.ok(Number.isNaN(quantile([], 0.5)))
  t.equal(median([3, 1, 2]), 2)
  t.equal(median([4, 1, 3, 2]), 2.5)
})

t.test('runs measurements in turn, and starts each round with a different measurement', async (t) => {
  const order: string[] = []
  const measurements = ['a', 'b', 'c'].map((name) => ({
    name,
    measure: async () => order.push(name),
  }))
  const samples = await inRounds(measurements, 3)
  t.equal(order.join(''), 'abcbcacab')
  t.strictSame(samples.get('a'), [1, 6, 8])
})

t.test('reports which measurement failed', async (t) => {
  const broken = { name: 'broken', measure: async () => { throw new Error('no') } }
  await t.rejects(inRounds([broken], 1), { message: 'cannot measure broken' })
})

t.test('renders a row with medians and ratios for each figure', async (t) => {
  const page = renderMarkdown({
    title: 'Title',
    introduction: ['About.'],
    machine: ['two cores'],
    sections: [{ title: 'Writes', about: 'How.', figures: [rate] }],
  })
  t.match(page, '| writes & more, per second | 200 | 400 | 100 | **0.5×** (0.2 to 0.75) | **2×** (2 to 3) |')
})
