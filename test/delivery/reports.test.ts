import { test } from 'tap'
import { isSilent, Reports, type Report } from '../../plugins/features/delivery/consumers/reports.ts'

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
})

type Group = [identity: string | undefined, tenant: number, consumers: number]

function tableWith (groups: Group[]) {
  const { clock, reports, add } = table(20_000)
  for (const [identity, tenant, consumers] of groups) {
    for (let at = 0; at < consumers; at++) add(`${at}`, { tenants: [tenant], ...identity && { identity } })
  }
  const intervals = (arriving = 0): number[] => (
    groups.map(([identity, tenant]) => reports.intervalSecondsOf(tenant, identity, arriving)))
  return { clock, reports, intervals }
}

test('lengthens the interval with the number of consumers, and in a rush', async (t) => {
  const { clock, reports, intervals } = tableWith([[undefined, 1, 10_000], [undefined, 2, 10]])
  t.strictSame([0, 3000, 30_000].map((arriving) => intervals(arriving)), [[51, 5], [60, 5], [90, 5]])
  clock.now = 3_600_000
  reports.list(0)
  t.strictSame(intervals(), [5, 5], 'after the consumers are forgotten')
})

test('counts another caller or tenant at most as much as the own one', async (t) => {
  const { reports, intervals } = tableWith([['greedy', 1, 4000], ['greedy', 2, 100], ['team', 1, 100], ['large', 3, 1000]])
  t.strictSame(intervals(), [26, 5, 5, 11])
  t.equal(reports.intervalSecondsOf(1, 'new'), 5)
  const spread = Array.from({ length: 4000 }, (_, at): Group => ['greedy', at + 2, 1])
  t.strictSame(tableWith([['team', 1, 100], ...spread]).intervals().slice(0, 2), [5, 21], 'beside a caller with many tenants')
})

test('bounds the rate of reports for any sizes of the groups', async (t) => {
  const layouts: Record<string, Group[]> = {
    'one identity for each host': Array.from({ length: 4000 }, (_, at) => [`host-${at}`, 1, 1]),
    'doubling sizes': Array.from({ length: 12 }, (_, at) => [`caller-${at % 3}`, at + 1, 2 ** at]),
    'rising sizes': Array.from({ length: 90 }, (_, at) => [`caller-${at % 9}`, at + 1, at + 1]),
  }
  for (const [name, groups] of Object.entries(layouts)) {
    const consumers = groups.reduce((sum, group) => sum + group[2], 0)
    const rate = tableWith(groups).intervals().reduce((sum, seconds, at) => sum + groups[at]![2] / seconds, 0)
    t.ok(rate <= 200 * (1 + Math.log(consumers / 1000)), `${name}: ${Math.round(rate)} per second`)
  }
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
