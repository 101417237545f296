import t from 'tap'
import { emptyConfiguration } from '../../../plugins/raft/core/index.ts'
import { Cluster } from './cluster.ts'
import type { Tuning } from './node.ts'

const configuration = { ...emptyConfiguration, voters: ['1', '2', '3'], learners: ['4', '5'] }

function start (tuning: Tuning = {}): Cluster {
  const cluster = new Cluster([], { learnerAppendsMax: 0, ...tuning })
  for (const id of ['1', '2', '3', '4', '5']) cluster.add(id, { configuration })
  cluster.elect('1')
  cluster.advance(2)
  return cluster
}

function write (cluster: Cluster, ...texts: string[]): void {
  for (const text of texts) {
    cluster.propose('1', text)
    cluster.settle()
  }
}

function learned (cluster: Cluster): string[] {
  return configuration.learners.map((id) => cluster.node(id).texts.join(''))
}

t.test('sends the first write at once, and later ones in place of the heartbeat', async (t) => {
  const cluster = start({ learnerAppendsMax: 2 })
  write(cluster, 'a', 'b', 'c')
  t.strictSame(learned(cluster), ['a', 'a'])
  t.strictSame(cluster.node('3').texts, ['a', 'b', 'c'], 'voters do not wait')
  cluster.tick('1')
  t.strictSame(cluster.sent('1', '4').map(({ type }) => type), ['append'])
  write(cluster, 'd')
  t.strictSame(learned(cluster), ['abc', 'abc'], 'the batches count towards the limit')
  cluster.advance(2)
  write(cluster, 'e')
  t.strictSame(learned(cluster), ['abcde', 'abcde'])
})

t.test('repeats a lost batch', async (t) => {
  const cluster = start()
  write(cluster, 'a')
  cluster.tick('1')
  cluster.drop('1', '4')
  cluster.advance(1)
  t.strictSame(learned(cluster), ['a', 'a'])
})

t.test('serves the read of a learner without a tick, and without other learners', async (t) => {
  const cluster = start()
  write(cluster, 'a')
  const context = cluster.read('4')
  cluster.deliver('4', '1')
  t.strictSame(cluster.sent('1', '5'), [])
  cluster.settle()
  t.strictSame(cluster.node('4').reads, [{ context, index: cluster.status('4').applied }])
  write(cluster, 'b')
  t.strictSame(learned(cluster), ['a', ''], 'one read does not end the batching')
  cluster.read('4')
  write(cluster, 'c', 'd')
  t.strictSame(learned(cluster), ['abcd', ''], 'a second read does')
})

t.test('defers nothing while a learner forwards writes', async (t) => {
  const cluster = start()
  write(cluster, 'a')
  cluster.node('1').run((core) => core.reportBusy('4'))
  write(cluster, 'b')
  t.strictSame(learned(cluster), ['ab', ''])
  cluster.advance(3)
  write(cluster, 'c')
  t.strictSame(learned(cluster), ['ab', 'ab'])
})

for (const inflightMessagesMax of [1, 256]) {
  t.test(`lets a learner catch up in one tick, with ${inflightMessagesMax} in flight`, async (t) => {
    const cluster = start({ appendBytesMax: 1, inflightMessagesMax })
    write(cluster, ...'abcdef')
    cluster.advance(1)
    t.strictSame(learned(cluster), ['abcdef', 'abcdef'])
  })
}

t.test('tells a learner of its removal', async (t) => {
  const cluster = start()
  cluster.change('1', [{ type: 'remove', node: '4' }])
  cluster.settle()
  t.strictSame(cluster.status('4').configuration.learners, ['5'])
})
