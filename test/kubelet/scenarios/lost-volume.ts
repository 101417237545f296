import { test, type Test } from 'tap'
import { Installation } from '../support/installation.ts'
import { leaderOf, membersOf, replaceVolumes, voters } from '../support/members.ts'
import { assertAvailable } from '../support/traffic.ts'
import { matches } from '../../support/matches.ts'

const store = await Installation.install('lost-volume')

async function assertReplaces (t: Test, pod: string): Promise<void> {
  const before = await membersOf(store)
  await assertAvailable(t, store, async () => {
    await replaceVolumes(store, pod)
    // Kubernetes stops the next pod as soon as this one is ready, so nothing may be left to do.
    const after = await membersOf(store)
    matches(t, after, voters(3))
    t.strictSame(after.filter(({ id }) => !before.some((old) => old.id === id)).map(({ name }) => name), [pod], 'has one new id')
  })
  t.equal((await store.request('GET', '/cluster')).faultTolerance, 1)
}

test('replaces the old member when a pod has lost its volume', async (t) => {
  await assertReplaces(t, 'changewell-0')
})

test('stays available when another pod then restarts', async (t) => {
  await assertAvailable(t, store, () => store.kubectl('delete', 'pod', 'changewell-1'))
})

test('stays available when the leader then loses its volume too', async (t) => {
  await store.changewell('member', 'lead', 'changewell-2')
  t.equal(await leaderOf(store), 'changewell-2')
  await assertReplaces(t, 'changewell-2')
})
