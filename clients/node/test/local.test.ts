import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { localReplica, type View } from '../src/index.ts'

t.test('refuses all calls that need a node', async (t) => {
  const { replica } = await localReplica({ web: { limits: {} } })
  const election = replica.election('web', 'leader')
  for (const call of [
    () => replica.patch('web', 'limits', { max: 1 }), () => replica.delete('web', 'limits'),
    () => replica.transaction({ then: [{ collection: 'web', key: 'a', data: 1 }] }),
    () => replica.lease(), () => replica.leases(), () => replica.lock('web', 'job'),
    () => election.campaign(1), () => election.leader(), () => election.observe().next(),
  ]) await t.rejects(call() as Promise<unknown>, { code: 'LOCAL_REPLICA' })
})

t.test('validates concurrent changes in their order', async (t) => {
  const seen: unknown[] = []
  const validate = async (view: View): Promise<boolean> => {
    await setImmediate()
    seen.push([view.revision, Object.fromEntries(view.collection('web'))])
    return !view.collection('web').has('bad')
  }
  const local = await localReplica({}, { validate })
  const outcomes = await Promise.allSettled([local.set('web', 'a', 1), local.set('web', 'bad', 2), local.delete('web', 'a')])
  t.strictSame(outcomes.map(({ status }) => status), ['fulfilled', 'rejected', 'fulfilled'])
  t.strictSame(seen, [[1, {}], [2, { a: 1 }], [3, { a: 1, bad: 2 }], [3, {}]])
})

t.test('rejects values that no node could have', async (t) => {
  await t.rejects(localReplica({ workers: 4 } as never), /The collection "workers" must be an object/)
  await t.rejects(localReplica({ web: { workers: NaN } }), TypeError)
  await t.rejects(localReplica({ workers: {} }, { collection: 'web' }), /The option "collection" does not exist/)
  const file = join(tempDir(t), 'web.json')
  writeFileSync(file, '{"a": 1, "a": 2}')
  await t.rejects(localReplica(file, { collection: 'web' }), /web\.json: "a" appears twice/)
})

t.test('fails if a listener fails, as a write with --wait would', async (t) => {
  const local = await localReplica({ web: { workers: 4 } })
  local.replica.on('change', async ({ changes: [change] }) => {
    await setImmediate()
    if (change!.key === 'bad') throw new Error('boom')
    if (change!.key === 'workers') await local.set('web', 'threads', 16)
  })
  await t.rejects(local.set('web', 'bad', 1), { code: 'REJECTED', message: 'A listener failed: boom' })
  await local.set('web', 'workers', 8)
  t.equal(local.replica.collection('web').get('threads'), 16)
})
