import { test } from 'tap'
import { Staleness, type Condition } from '../../plugins/feed/health/staleness.ts'

const unready = { notReadyReason: 'no leader', isOnlyVoter: false, electionMs: 1000 }
const ready = { ...unready, notReadyReason: null }

function reasonsAt (condition: Condition, ...times: number[]) {
  const staleness = new Staleness()
  return times.map((time) => staleness.check(condition, time))
}

test('calls a node stale after five seconds, or five election timeouts', async (t) => {
  t.strictSame(reasonsAt(unready, 0, 4999, 5000), [null, null, 'no leader'])
  t.strictSame(reasonsAt({ ...unready, electionMs: 100 }, 0, 4999, 5000), [null, null, 'no leader'])
  t.strictSame(reasonsAt({ ...unready, electionMs: 3000 }, 0, 14_999, 15_000), [null, null, 'no leader'])
})

test('never calls the only voter stale', async (t) => {
  t.strictSame(reasonsAt({ ...unready, isOnlyVoter: true }, 0, 60_000), [null, null])
})

test('does not add up the times of separate elections', async (t) => {
  const staleness = new Staleness()
  const conditions = [unready, unready, ready, unready, unready, unready, ready]
  t.strictSame(conditions.map((each, at) => staleness.check(each, at * 3000)),
    [null, null, null, null, null, 'no leader', null])
})
