import { setImmediate } from 'node:timers/promises'
import { test } from 'tap'
import { asSharedWork } from '../../lib/pacing/own-time.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import { Rounds } from '../../plugins/features/delivery/proposals/rounds.ts'

const recordOf = (owner: string): ProposalRecord => ({ author: { roots: [owner] } } as ProposalRecord)

/** The clock advances only when code calls `spend`. */
function setUp () {
  let now = 0
  const rounds = new Rounds({ now: () => now })
  const spend = (ms: number): void => { now += ms }
  return {
    rounds,
    spend,
    /** Returns the time until the owner gets its next round. */
    async restOf (owner: string): Promise<number> {
      for (let restMs = 0; ; restMs++) {
        let hasRun = false
        await rounds.run([recordOf(owner)], async () => { hasRun = true })
        if (hasRun) return restMs
        spend(1)
      }
    },
  }
}

test('lets an owner rest for its work, and not for its waiting', async (t) => {
  const { rounds, spend, restOf } = setUp()
  const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(() => resolve(spend(ms))))
  async function step (): Promise<void> {
    await wait(1000)
    spend(3)
  }
  await rounds.run([recordOf('ann')], async () => {
    spend(4)
    await step()
    await Promise.all([step()])
  })
  t.equal(await restOf('ann'), 40)
})

test('does not let an owner rest for the work of others', async (t) => {
  const { rounds, spend, restOf } = setUp()
  async function work (stepMs: number, steps: number): Promise<void> {
    for (let at = 0; at < steps; at++) {
      await setImmediate()
      spend(stepMs)
    }
  }
  const request = work(100, 5)
  await rounds.run([recordOf('ann'), recordOf('bob')], async ({ author }) => {
    if (author.roots[0] === 'bob') return await work(200, 5)
    await asSharedWork(() => work(100, 2))
    await work(1, 10)
  })
  await request
  t.equal(await restOf('ann'), 40)
})

test('lets an owner rest for the work of a task that fails', async (t) => {
  const { rounds, spend, restOf } = setUp()
  await t.rejects(rounds.run([recordOf('ann')], async () => {
    await setImmediate()
    spend(5)
    throw new Error('no leader')
  }), /no leader/)
  t.equal(await restOf('ann'), 20)
})
