import t from 'tap'
import { DiskWatch } from '../../../plugins/raft/runtime/disk-watch.ts'
import fc, { holds } from '../../support/fast-check.ts'

const ticksMax = 25

/** Returns the tick function of a disk that writes all waiting entries together. It returns the durable index. */
function disk (writeTicks: number, busyUntil = 0): (tick: number, lastIndex: number) => number {
  let [durable, writing] = [0, 0]
  return (tick, lastIndex) => {
    if (tick < busyUntil) return durable
    durable = writing
    writing = lastIndex
    if (writing > durable) busyUntil = tick + writeTicks
    return durable
  }
}

/** Returns the first tick at which the disk of the leader counts as hanging, or null. */
function alarmAt (own: ReturnType<typeof disk>, others: ReturnType<typeof disk>, entryTicks: number): number | null {
  const watch = new DiskWatch()
  for (let tick = 0; tick < 500; tick++) {
    const lastIndex = 1 + Math.floor(tick / entryTicks)
    const ends = { lastIndex, durableIndex: own(tick, lastIndex), commit: others(tick, lastIndex) }
    if (watch.tick(ends, ticksMax)) return tick
  }
  return null
}

const ticks = (min: number, max: number): fc.Arbitrary<number> => fc.integer({ min, max })

t.test('reports a hanging disk after one write and under load', async (t) => {
  t.equal(alarmAt(disk(Infinity), disk(1), Infinity), ticksMax)
  t.equal(alarmAt(disk(Infinity), disk(5), 1), ticksMax)
})

t.test('ignores a slow disk, although an entry can wait for two writes', async (t) => {
  await holds(t, fc.property(ticks(1, ticksMax), ticks(1, 60), (writeTicks, entryTicks) => (
    alarmAt(disk(writeTicks), disk(1), entryTicks) === null)))
})

t.test('ignores equally slow disks, also if their writes start at different times', async (t) => {
  await holds(t, fc.property(ticks(1, 60), ticks(0, 60), ticks(1, 60), (writeTicks, offset, entryTicks) => (
    alarmAt(disk(writeTicks), disk(writeTicks, offset), entryTicks) === null)))
})
