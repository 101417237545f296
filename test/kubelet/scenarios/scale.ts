import { test, type Test } from 'tap'
import { attempt, until } from '../support/commands.ts'
import { Installation } from '../support/installation.ts'
import { membersOf, replaceVolumes, voters } from '../support/members.ts'
import { isReady } from '../support/namespace.ts'
import { withWrites } from '../support/traffic.ts'
import { matches } from '../../support/matches.ts'

const store = await Installation.install('scale')
const extraPods = ['changewell-4', 'changewell-3']

async function scale (replicas: number): Promise<string> {
  const output = await store.upgrade({ replicas })
  await store.ready()
  return output
}

async function assertScales (t: Test, voterCount: number, action: () => Promise<unknown>): Promise<void> {
  const { failures, lost } = await withWrites(store, action)
  t.strictSame(lost, [], 'loses no write')
  t.strictSame(failures, [], 'fails no request')
  matches(t, await membersOf(store), voters(voterCount))
}

test('grows from three pods to five', async (t) => {
  await assertScales(t, 5, () => scale(5))
})

test('shrinks to three pods after one command has removed two members', async (t) => {
  // The leader is the hardest member to remove.
  await store.changewell('member', 'lead', 'changewell-4')
  await assertScales(t, 3, async () => {
    await store.changewell('member', 'remove', ...extraPods)
    t.match(await scale(3), /NOTES:\nChangewell continues with 3 nodes[^\n]+\n\nGoing from 5 pods to 3 /)
  })
})

test('says what to do if a pod starts with the volume of a removed member', async (t) => {
  await assertScales(t, 3, async () => {
    await store.upgrade({ replicas: 5 })
    for (const pod of extraPods) {
      await until(async () => {
        const { stdout } = await attempt('kubectl', ['--namespace', store.name, 'logs', pod])
        return /removed.*(empty data directory|PersistentVolumeClaim)/.test(stdout)
      }, `the advice in the log of ${pod}`, 120)
    }
  })
  t.strictSame((await store.nodes()).map(isReady), [true, true, true, false, false])
})

test('lets these pods join after their claims are deleted', async (t) => {
  await assertScales(t, 5, () => replaceVolumes(store, ...extraPods))
})

test('shrinks to three pods if the members are removed after their pods', async (t) => {
  await assertScales(t, 3, async () => {
    await scale(3)
    await store.changewell('member', 'remove', ...extraPods)
  })
})
