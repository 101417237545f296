import { Counter, Gauge, Histogram, Summary } from 'prom-client'
import t from 'tap'
import { matches } from '../support/matches.ts'
import { named, startWith } from './support.ts'

let collect = (): unknown => null
const { node, logs } = await startWith(t, [named('shop', async (app) => {
  const common = { help: 'Example', registers: [app.changewell.registry] }
  const faulty = { ...common, collect: () => collect() as void }
  new Counter({ ...common, name: 'shop_orders' }).inc(3)
  new Gauge({ ...faulty, name: 'shop_stock' }).set(4)
  new Histogram({ ...faulty, name: 'shop_price', buckets: [] }).observe(5)
  new Summary({ ...faulty, name: 'shop_size', percentiles: [] }).observe(6)
})])

const scrape = async () => (await node.get('/metrics')).text.match(/^(changewell_http_connections|shop_[a-z]+(_sum)?) .*/gm)
const healthy = ['changewell_http_connections 0', 'shop_orders 3']

const faults = {
  throws: [() => { throw new Error('no stock') }, 'no stock'],
  hangs: [() => new Promise(() => {}), 'timeout after 2000 ms'],
} as const

for (const [fault, [faultyCollect, message]] of Object.entries(faults)) {
  t.test(`serves the other metrics while one of a plugin ${fault}, and logs that once`, async (t) => {
    logs.length = 0
    collect = faultyCollect
    t.strictSame(await Promise.all([scrape(), scrape()]), [healthy, healthy])
    matches(t, logs.filter(({ metric }) => metric === 'shop_stock'), [{ plugin: 'shop', err: { message } }])
    collect = () => null
    t.strictSame(await scrape(), [...healthy, 'shop_stock 4', 'shop_price_sum 5', 'shop_size_sum 6'])
  })
}

t.test('logs the fault of a shared metric on the node that serves it', async (t) => {
  const stock = node.app.metrics.registry.getSingleMetric('shop_stock')!
  const second = await startWith(t, [named('second', async (app) => app.changewell.registry.registerMetric(stock))])
  logs.length = 0
  collect = faults.throws[0]
  await second.node.get('/metrics')
  matches(t, [...logs, ...second.logs].filter(({ err }) => err?.message === 'no stock'), [{ plugin: 'second' }])
})
