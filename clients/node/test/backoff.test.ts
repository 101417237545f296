import { test } from 'tap'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { FaultProxy, silence } from '../../contract/fault-proxy.ts'
import { Backoff } from '../src/backoff.ts'
import { openReplica } from '../src/index.ts'

test('tries its URL at the last chance, although a learnt address is next', async (t) => {
  const node = await startNodeWithCollection(t)
  const [configured, learnt] = [await FaultProxy.open(t, node.url), await FaultProxy.open(t, node.url)]
  learnt.fault = silence
  await node.put(`/cluster/members/${node.app.raft.status.nodeId}`, { apiAddress: new URL(learnt.url).host })
  const replica = await openReplica({ url: configured.url, tenant: 'acme' })
  t.teardown(() => replica.close())
  await replica.reached((await node.put(`${keysPath}/streamed`, { data: 1 })).body.revision)
  // This random number would make the first pause last for hours.
  const numbers = [10_000]
  const { random } = Math
  const { pause } = Backoff.prototype
  t.teardown(() => { Backoff.prototype.pause = pause })
  Backoff.prototype.pause = function (...args) {
    Math.random = () => numbers.shift() ?? 0
    const paused = pause.apply(this, args)
    Math.random = random
    return paused
  }
  configured.disconnect()
  await waitFor(() => configured.positions.length > 2, 'the next attempt')
  t.strictSame([numbers, learnt.requests], [[], []])
})
