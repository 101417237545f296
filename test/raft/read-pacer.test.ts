import { setImmediate } from 'node:timers/promises'
import { test } from 'tap'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { buildNode } from '../support/node.ts'

test('spreads a backlog of reads over several turns while the only voter writes', async (t) => {
  const app = await buildNode(t)
  await app.ready()
  const { raft } = app
  const createTenant = (tenant: string): Promise<unknown> => raft.propose({ kind: 'write', compare: [], then: [{ type: 'tenant-create', tenant }] })

  /** Returns the number of reads that each turn has served. */
  async function readsPerTurn (count: number): Promise<number[]> {
    const served: number[] = []
    const order = Array.from({ length: count }, (_, at) => at)
    for (const at of order) raft.pacedReadBarrier().then(() => served.push(at))
    const turns: number[] = []
    // The barriers get their place in the queue before this turn ends.
    await new Promise((resolve) => { process.nextTick(resolve) })
    for (let before = 0; before < count; before = served.length) {
      await setImmediate()
      turns.push(served.length - before)
    }
    t.strictSame(served, order)
    return turns
  }

  await createTenant('first')
  t.strictSame([raft.canReadNow, await readsPerTurn(64)], [true, [64]])
  const release = stallDisk(t)
  const written = createTenant('second')
  t.strictSame([raft.canReadNow, await readsPerTurn(64), await readsPerTurn(8)], [false, [16, 12, 9, 8, 8, 8, 3], [8]])
  Object.defineProperty(raft, 'isCurrent', { value: false })
  t.strictSame(await readsPerTurn(64), [64], 'not if reads need a quorum')
  release()
  await written
})
