import { test } from 'tap'
import { isSilent, Reports, type Report } from '../../plugins/consumers/reports.ts'

const report = (name: string, fields: Partial<Report> = {}): Report => (
  { tenants: [1], name, instance: '', revision: 1, inherit: false, intervalSeconds: 5, ...fields })

function table (placesMax: number) {
  const clock = { now: 0 }
  const reports = new Reports(placesMax, () => clock.now)
  return {
    clock,
    reports,
    add: (name: string, fields?: Partial<Report>, isAuthorized = () => true) => (
      reports.add(report(name, fields), isAuthorized)),
    states: () => reports.list(0).map((each) => `${each.name} ${isSilent(each) ? 'silent' : 'live'}`).sort(),
  }
}

test('lists a consumer as silent, then forgets it, and stays within its limit', async (t) => {
  const { clock, add, states } = table(2)
  add('a')
  add('b')
  t.throws(() => add('c'), { code: 'TOO_MANY_READERS' })
  clock.now = 15_001
  add('b')
  t.strictSame(states(), ['a silent', 'b live'])
  clock.now += 1000
  add('c')
  t.strictSame(states(), ['b live', 'c live'])
  clock.now += 15 * 60_000 + 15_000
  t.strictSame(states(), ['c silent'])

  const many = table(10_000)
  for (let at = 0; at < 10_000; at++) many.add(`${at}`)
  t.equal(many.reports.intervalSeconds, 50)
  t.strictSame([0, 3000, 30_000].map((arriving) => many.reports.intervalSecondsWith(arriving)), [50, 60, 90], 'in a rush')
})

test('lists a failed or revoked consumer for an hour', async (t) => {
  const { clock, add, states } = table(10)
  let isAuthorized = true
  add('failed', { stopped: true, failed: true })
  add('revoked', { intervalSeconds: 86_400 }, () => isAuthorized)
  t.strictSame(states(), ['failed live', 'revoked live'])
  isAuthorized = false
  t.strictSame(states(), ['failed live', 'revoked silent'])
  clock.now = 3_600_000
  t.strictSame(states(), ['failed silent', 'revoked silent'])
  clock.now += 1000
  t.strictSame(states(), [])
})

test('shares a full table equally, and remembers which tenants lack a report', async (t) => {
  const { clock, reports, add, states } = table(4)
  const greedy = { identity: 'greedy', tenants: [1, 2], intervalSeconds: 86_400 }
  const other = { identity: 'other', tenants: [1, 3], intervalSeconds: 86_400 }
  const incomplete = () => [0, 1, 2, 3].filter((tenant) => reports.gaps(tenant).length > 0)
  for (const name of ['g1', 'g2', 'g3', 'g4']) add(name, greedy)
  t.strictSame(incomplete(), [])
  for (const name of ['o1', 'o2', 'o2']) add(name, other)
  t.strictSame(states(), ['g3 live', 'g4 live', 'o1 live', 'o2 live'])
  t.strictSame(incomplete(), [0, 1, 2])
  t.throws(() => add('g1', greedy), { code: 'TOO_MANY_READERS' })
  t.throws(() => add('o3', other), { code: 'TOO_MANY_READERS' })
  t.strictSame(incomplete(), [0, 1, 2, 3])
  clock.now += 65_000
  t.strictSame(incomplete(), [])
})

test('keeps a failed consumer while another caller fills the table', async (t) => {
  const { clock, add, states } = table(2)
  add('failed', { stopped: true, failed: true })
  clock.now = 60_000
  add('g1', { identity: 'greedy' })
  clock.now += 1000
  t.throws(() => add('g2', { identity: 'greedy' }), { code: 'TOO_MANY_READERS' })
  t.strictSame(states(), ['failed silent', 'g1 live'])
})

test('counts a large report as several', async (t) => {
  const { add, states } = table(4)
  const large = { rejected: { revision: 2, reason: '\u{20000}'.repeat(1000) } }
  add('a', large)
  t.throws(() => add('b', large), { code: 'TOO_MANY_READERS' })
  add('a')
  add('b', large)
  t.strictSame(states(), ['a live', 'b live'])
})
