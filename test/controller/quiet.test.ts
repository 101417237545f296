import t from 'tap'
import { Consumer, type ConsumerOptions } from '../../clients/node/src/consumer.ts'

let now = 1000
t.capture(performance, 'now', () => now)

function readyConsumer (controlled?: ConsumerOptions['controlled']): Consumer {
  const consumer = new Consumer({ manual: true, controlled }, true, { copyRevision: () => 5, requestReport: () => {} })
  consumer.start(5)
  consumer.confirm(5)
  consumer.setReadiness({ state: 'ready' })
  return consumer
}

function intervalAfter (seconds: number, consumer: Consumer): number | undefined {
  now += 1000 * seconds
  return consumer.report(10).intervalSeconds
}

t.test('reports rarely for a workload only while nothing has happened for longer than a watch', async (t) => {
  const workload = readyConsumer({ id: 'a'.repeat(16), role: 'workload' })
  t.equal(intervalAfter(60, workload), undefined)
  t.equal(intervalAfter(60, workload), 30)
  workload.start(6)
  t.equal(intervalAfter(1, workload), undefined, 'after a write')
  workload.setReadiness({ state: 'starting' })
  t.equal(intervalAfter(600, workload), undefined, 'during a rolling update')
  workload.setReadiness({ state: 'ready' })
  t.equal(intervalAfter(60, workload), undefined, 'during the watch')
})

t.test('reports often again for a workload that is compared with its extra pod', async (t) => {
  const workload = readyConsumer({ id: 'a'.repeat(16), role: 'workload' })
  t.equal(intervalAfter(600, workload), 30)
  t.equal(workload.stayActive(), true, 'a report is due')
  t.equal(intervalAfter(60, workload), undefined)
  t.equal(workload.stayActive(), false)
  t.equal(intervalAfter(600, workload), 30)
})

t.test('keeps the usual interval for a spare with a trial, and for other consumers', async (t) => {
  const spare = readyConsumer({ id: 'a'.repeat(16), role: 'spare' })
  spare.trials.add(5, '1.5')
  t.equal(intervalAfter(600, spare), undefined)
  t.equal(intervalAfter(600, readyConsumer()), undefined)
})
