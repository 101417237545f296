import { test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { Reports, isSilent, type Report } from '../../plugins/consumers/reports.ts'
import { run } from '../app/command.ts'
import { bearer, files } from '../auth/files.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const summary = (consumers: Consumer[]): string[] => consumers.map(({ name, state, lag }) => `${name} ${state} ${lag}`)

test('counts only the changes that concern a consumer as its lag', async (t) => {
  const site = await Site.start(t)
  const { node } = site
  await node.post(`${production}/collections`, { name: 'other' })
  const revision = await site.write({ overridden: 1 })
  const consumers = { all: {}, inherits: { inherit: true }, other: { collections: ['other'], inherit: true } }
  for (const [name, fields] of Object.entries(consumers)) {
    t.strictSame((await node.post(`${production}/consumers`, { name, revision, ...fields })).body, { reportSeconds: 5 })
  }
  const { applied } = node.app.database
  await node.post(`${production}/consumers`, { name: 'all', revision })
  t.strictSame(node.app.database.applied, applied, 'a report writes nothing')

  const shadowed = await site.write({ overridden: 2 }, 'acme')
  await node.post('/changes', { tenant: 'acme/production', data: 'an event' })
  t.strictSame(summary(await site.consumers()), ['all current 0', 'inherits current 0', 'other current 0'])
  const shared = await site.write({ a: 1, b: 2 }, 'acme')
  const own = await site.write({ c: 3 })
  t.strictSame(summary(await site.consumers()), ['all late 1', 'inherits late 3', 'other current 0'])
  t.strictSame(summary(await site.consumers(`&since=${revision}&until=${shadowed}`)), [])
  t.strictSame(summary(await site.consumers(`&since=${shadowed}&until=${shared}`)), ['inherits late 2'])

  await node.post(`${production}/consumers`, { name: 'inherits', inherit: true, revision: shared, rejected: { revision: own, reason: 'no' } })
  t.strictSame(summary(await site.consumers()), ['inherits rejected 1', 'all late 1', 'other current 0'])
  const later = await site.write({ c: 4 })
  t.strictSame(summary(await site.consumers(`&since=${own}&until=${later}`)), ['all late 1', 'inherits late 1'])
  t.strictSame((await node.get('/tenants/acme/consumers')).body.consumers, [], 'omits descendants by default')

  const { text } = await node.get('/metrics')
  t.match(text, /^changewell_consumers\{state="rejected"\} 1\nchangewell_consumers\{state="late"\} 1$/m)
  await waitFor(async () => /^changewell_consumers_lag_seconds [1-9]/m.test((await node.get('/metrics')).text), 'the lag')
})

test('limits the lag, and counts a consumer as late after sharing has changed', async (t) => {
  const site = await Site.start(t)
  const first = await site.node.revision()
  for (const part of [0, 1, 2]) await site.write(Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`${part}.${at}`, 1])))
  for (const [name, applied] of Object.entries({ a: 0, b: 499, c: 501, d: 1499, e: 1500 })) {
    await site.node.post(`${production}/consumers`, { name, revision: first + applied, inherit: true })
  }
  t.strictSame(summary(await site.consumers()), ['a late 1000', 'b late 1000', 'c late 999', 'd late 1', 'e current 0'])
  await site.node.delete('/tenants/acme/collections/config/sharing')
  t.strictSame(summary(await site.consumers()).at(-1), 'e late 1')
})

test('keeps the reports of different identities apart', async (t) => {
  const policy = { anonymous: { read: ['*'], write: ['*'] }, identities: { ann: {} } }
  const site = await Site.start(t, files(t, { tokens: ['ann'], policy }).config)
  await site.node.post(`${production}/consumers`, { name: 'web', revision: 1 }, bearer('ann'))
  await site.node.post(`${production}/consumers`, { name: 'web', revision: 2, stopped: true })
  matches(t, await site.consumers(), [{ name: 'web', identity: 'ann', revision: 1 }])
})

test('lists a consumer as silent, then forgets it, and stays within its limit', async (t) => {
  let now = 0
  const reports = new Reports(2, () => now)
  const report = (name: string): Report => ({ tenants: [1], name, instance: '', revision: 1, inherit: false, intervalSeconds: 5 })
  const states = () => reports.list(1).map((each) => `${each.name} ${isSilent(each) ? 'silent' : 'live'}`)
  reports.add(report('a'))
  reports.add(report('b'))
  t.throws(() => reports.add(report('c')), { code: 'TOO_MANY_READERS' })
  now = 15_001
  reports.add(report('b'))
  t.strictSame(states(), ['a silent', 'b live'])
  now += 1000
  reports.add(report('c'))
  t.strictSame(states(), ['b live', 'c live'])
  now += 15 * 60_000 + 15_000
  t.strictSame(states(), ['c silent'])

  const many = new Reports(10_000)
  for (let at = 0; at < 10_000; at++) many.add(report(`${at}`))
  t.equal(many.intervalSeconds, 50)
})

test('combines the reports of all nodes, and names a node that does not respond', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  const [first, second] = cluster.nodes.filter((node) => node !== leader)
  await leader.call('POST', '/tenants', { name: 'acme' })
  const report = async (node: typeof leader, fields: object) => (
    waitFor(async () => (await node.call('POST', '/tenants/acme/consumers', { intervalSeconds: 600, ...fields })).status === 200, 'a report'))
  await report(first!, { name: 'moved', revision: 1 })
  await report(first!, { name: 'ended', revision: 1 })
  await report(second!, { name: 'bad', instance: 'b-1', revision: 1, rejected: { revision: 2, reason: 'line 1\n\x1b[2Jline 2' } })
  await report(leader, { name: 'moved', revision: 7 })
  await report(leader, { name: 'ended', revision: 1, stopped: true })
  const list = () => run(t, ['consumers', 'acme', '--url', first!.url])
  t.equal((await list()).stdout.replaceAll(/\d{4}-\S+Z/g, 'TIME'),
    'acme\tbad\tb-1\trejected\t1\t0\tTIME\t2: line 1\\n\\u001b[2Jline 2\nacme\tmoved\t\tcurrent\t7\t0\tTIME\t\n')
  await second!.kill()
  const { code, stdout, stderr } = await list()
  t.equal(code, 0)
  t.match(stdout, /^acme\tmoved[^\n]*\n$/)
  t.match(stderr, new RegExp(`no response from ${second!.name}\\.`))
})
