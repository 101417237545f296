import { test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { run } from '../app/command.ts'
import { bearer, files } from '../auth/files.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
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

test('refuses a report that confirms or rejects a revision in advance', async (t) => {
  const site = await Site.start(t)
  const revision = await site.node.revision()
  const responses = await Promise.all([
    { revision: revision + 1 },
    { revision, rejected: { revision: revision + 1, reason: 'no' } },
    { revision, failed: true },
  ].map((fields) => site.node.post(`${production}/consumers`, { name: 'web', ...fields })))
  t.strictSame(responses.map(({ body }) => body.code), ['REVISION_AHEAD', 'REVISION_AHEAD', 'INVALID_FIELD'])
  t.strictSame(await site.consumers(), [])
})

test('blames a write only if the rejected state has no other new write', async (t) => {
  const site = await Site.start(t)
  const start = await site.write({ a: 0, b: 0 })
  const [good, bad, other] = [await site.write({ a: 1 }), await site.write({ b: 800 }), await site.write({ c: 1 })]
  const worse = await site.write({ b: 900 })
  const report = (name: string, revision: number, rejected: number) => (
    site.node.post(`${production}/consumers`, { name, revision, rejected: { revision: rejected, reason: 'no' } }))
  const states = async (write: number) => Object.fromEntries(
    (await site.consumers(`&since=${write - 1}&until=${write}`)).map(({ name, state }) => [name, state]))
  await report('stepwise', good, bad)
  await report('stepwise', good, other)
  await report('combined', start, bad)
  await report('skipping', other, worse)
  t.strictSame(await states(good), { combined: 'late', skipping: 'current', stepwise: 'current' })
  t.strictSame(await states(bad), { stepwise: 'rejected', combined: 'late', skipping: 'current' })
  t.strictSame(await states(other), { combined: 'late', stepwise: 'late', skipping: 'current' })
  t.strictSame(await states(worse), { skipping: 'rejected', combined: 'late', stepwise: 'late' })

  const [first, second] = [await site.write({ d: 800 }), await site.write({ d: 900 })]
  await report('replacing', first - 1, second)
  t.equal((await states(second)).replacing, 'rejected', 'the first write is not part of the rejected state')

  const unrelated = await site.write({ e: 1 }, 'acme')
  await report('broken', unrelated - 1, unrelated)
  const innocent = await site.write({ f: 1 })
  await report('broken', unrelated - 1, innocent)
  t.equal((await states(innocent)).broken, 'late', 'the consumer was already rejecting')
})

test('marks a consumer that may have skipped the value of a write', async (t) => {
  const site = await Site.start(t)
  const write = await site.write({ a: 1 }, 'acme')
  const seen = async (revision: number) => {
    await site.node.post(`${production}/consumers`, { name: 'web', revision, inherit: true })
    const [consumer] = await site.consumers(`&since=${write - 1}&until=${write}`)
    return consumer!.replaced ? 'replaced' : consumer!.state
  }
  const unrelated = await site.write({ b: 1 })
  t.equal(await seen(unrelated), 'current')
  const override = await site.write({ a: 2 })
  t.equal(await seen(write), 'current', 'the consumer still has the value')
  t.equal(await seen(override), 'replaced')
  await site.write({ a: undefined })
  const rewritten = await site.write({ a: 1 }, 'acme')
  t.equal(await seen(override), 'late', 'the value has returned')
  t.equal(await seen(rewritten), 'current')
  t.equal(await seen(await site.write({ a: undefined }, 'acme')), 'replaced')
})

test('shows failed, rejecting and revoked consumers in status and in the metrics', async (t) => {
  const site = await Site.start(t)
  const revision = await site.write({ a: 1 })
  const CHANGEWELL_TOKEN = (await site.run(['auth', 'enable'])).stdout.trim()
  const admin = (...args: string[]) => site.run(args, { CHANGEWELL_TOKEN })
  const reader = (await admin('tokens', 'create', 'laptop', '--read', 'acme/production')).stdout.trim()
  const report = (token: string, name: string, fields: object) => site.node.post(`${production}/consumers`, {
    name, revision: revision - 1, intervalSeconds: 86_400, rejected: { revision, reason: 'no' }, ...fields,
  }, { authorization: `Bearer ${token}` })
  await report(reader, 'script', {})
  await report(CHANGEWELL_TOKEN, 'proxy', { collections: ['other'] })
  await report(CHANGEWELL_TOKEN, 'worker', { failed: true })
  await admin('tokens', 'revoke', 'laptop')

  const status = await admin('status')
  t.equal(status.code, 0)
  t.strictSame(status.stderr.split('\n').filter((line) => line.startsWith('1 ')), [
    '1 consumer has failed: worker in acme/production.',
    '1 consumer has rejected a revision: proxy in acme/production.',
    '1 consumer has stopped reporting: script in acme/production.',
  ])
  t.strictSame(JSON.parse((await admin('status', '--json')).stdout).consumers.counts, { rejected: 1, late: 0, silent: 1, current: 0, failed: 1 })
  t.match((await admin('consumers')).stdout, /script\t\tsilent\t.*can no longer read the tenant$/m)
  const { text } = await site.node.get('/metrics', { authorization: `Bearer ${CHANGEWELL_TOKEN}` })
  for (const state of ['failed', 'rejected', 'silent']) t.match(text, `changewell_consumers{state="${state}"} 1`)
  matches(t, await admin('put', 'acme/production/config', 'a', '2', '--wait', '1s', '--revert-on-failure'), {
    code: 1,
    stderr: containing(`ignored 2 silent or failed consumers:
  worker in acme/production: failed with revision ${revision}: no
  script in acme/production: lost its access at revision ${revision - 1}
changewell: no consumer runs with revision ${revision + 1}, because they have failed or ended.
Nothing was undone.`),
  })
})

test('marks only the lists of a tenant whose reports found no room as incomplete', async (t) => {
  const site = await Site.start(t, { consumersMax: 4 })
  const { node } = site
  await node.post('/tenants', { name: 'greedy' })
  const report = async (path: string, instance: string) => (await node.post(`${path}/consumers`, { name: 'job', instance, revision: 1 })).status
  for (const instance of 'abcd') await report('/tenants/greedy', instance)
  t.strictSame([await report('/tenants/greedy', 'e'), await report(production, 'a')], [429, 200])
  matches(t, (await node.get('/tenants/acme/consumers?descendants=true')).body, { counts: { current: 1 }, full: [], incompleteSeconds: 0 })
  await node.post('/tenants/greedy/collections', { name: 'config' })
  matches(t, await site.run(['put', 'greedy/config', 'k', '1', '--wait', '1s']), {
    code: 1, stderr: containing('has no room for more reports (CHANGEWELL_CONSUMERS_MAX)'),
  })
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
  await leader.call('POST', '/tenants', { name: 'other' })
  await report(second!, { name: 'bad', instance: 'b-1', revision: 1, rejected: { revision: 2, reason: 'line 1\n\x1b[2Jline 2' } })
  await report(leader, { name: 'moved', revision: 2 })
  await report(leader, { name: 'ended', revision: 1, stopped: true })
  const list = () => run(t, ['consumers', 'acme', '--url', first!.url])
  t.equal((await list()).stdout.replaceAll(/\d{4}-\S+Z/g, 'TIME'),
    'acme\tbad\tb-1\trejected\t1\t0\tTIME\t2: line 1\\n\\u001b[2Jline 2\nacme\tmoved\t\tcurrent\t2\t0\tTIME\t\n')
  await second!.kill()
  const { code, stdout, stderr } = await list()
  t.equal(code, 0)
  t.match(stdout, /^acme\tmoved[^\n]*\n$/)
  t.match(stderr, new RegExp(`no response from ${second!.name}\\.`))

  await leader.call('POST', '/tenants/other/collections', { name: 'config' })
  matches(t, await run(t, ['put', 'other/config', 'k', '1', '--wait', '1s', '--url', leader.url]), {
    code: 0, stderr: containing('No live consumer reads this data'),
  }, 'the node had no consumer of this tenant')
})
