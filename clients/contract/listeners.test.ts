import type { Test } from 'tap'
import { matches } from '../../test/support/matches.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import type { Adapter } from './adapter.ts'
import { startSharedNode, testClients } from './case.ts'
import type { OpenOptions } from './replica.ts'
import { collectReports } from './reports.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

async function listen (t: Test, adapter: Adapter, fault: string, consumer: OpenOptions['consumer'] = {}, reportSeconds = 3600) {
  const tenant = await Tenant.create(node)
  await node.post(`/tenants/${tenant.name}/collections`, { name: 'other' })
  const { proxy, reports } = await collectReports(t, node.url, reportSeconds)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, consumer })
  await replica.call('listen', { fault })
  /** Waits for a report that the replica has created after this call. */
  const nextReport = async (): Promise<void> => {
    const { length } = reports
    await waitFor(() => reports.length >= length + 2, 'two reports')
  }
  return { tenant, replica, reports, nextReport }
}

testClients('rejects a step whose listener throws, until the undo', async (t, adapter) => {
  const { tenant, reports } = await listen(t, adapter, 'throwOnBad')
  const good = await tenant.put('mode', 'good')
  await waitFor(() => reports.at(-1)?.revision >= good, 'the confirmation')
  // The step has two revisions, and a report must confirm neither.
  const changes = [{ key: 'mode', data: 'bad' }, { key: 'more', data: 1 }]
    .map((change) => ({ tenant: tenant.name, collection: 'settings', ...change }))
  const bad = (await node.post('/changes', { changes })).body.changes[0].revision
  await waitFor(() => reports.at(-1).rejected !== undefined, 'the rejection')
  matches(t, reports.at(-1).rejected, { reason: /^A listener failed: .*cannot apply bad$/ })
  t.ok(reports.at(-1).rejected.revision >= bad)
  t.strictSame(reports.filter(({ revision }) => revision >= bad), [])

  const undo = await tenant.put('mode', 'good')
  await waitFor(() => reports.at(-1).revision >= undo, 'the confirmation of the undo')
  t.equal(reports.at(-1).rejected, undefined)
})

testClients('keeps the rejection of a listener after a write to another key', async (t, adapter) => {
  const { tenant, replica, reports, nextReport } = await listen(t, adapter, 'throwOnBad', {}, 1)
  const bad = await tenant.put('mode', 'bad')
  await waitFor(() => reports.at(-1)?.rejected !== undefined, 'the rejection')
  const first = reports.length - 1
  await replica.reached(await tenant.put('unrelated', 1))
  await nextReport()
  t.strictSame(reports.slice(first).filter(({ revision, rejected }) => revision >= bad || rejected === undefined), [])
})

testClients('does not confirm a step while its listener hangs', async (t, adapter) => {
  const { tenant, replica, reports, nextReport } = await listen(t, adapter, 'hangOnBad', {}, 1)
  const bad = await tenant.put('mode', 'bad')
  await replica.reached(bad)
  const { revision: last } = await replica.reached(await tenant.put('unrelated', 1))
  await nextReport()
  t.strictSame(reports.filter(({ revision, rejected }) => revision >= bad || rejected !== undefined), [])
  await replica.call('resume')
  await t.resolves(waitFor(() => reports.at(-1).revision >= last, 'the confirmation'))
})

testClients('does not wait for a listener with a collection that the consumer does not use', async (t, adapter) => {
  const { tenant, reports } = await listen(t, adapter, 'hangOnBad', { collections: ['other'] })
  const bad = await tenant.put('mode', 'bad')
  await t.resolves(waitFor(() => reports.at(-1)?.revision >= bad, 'the confirmation'))
})

testClients('ignores its listeners in manual mode', async (t, adapter) => {
  for (const fault of ['throwOnBad', 'hangOnBad']) {
    const { tenant, replica, reports } = await listen(t, adapter, fault, { manual: true })
    const { revision } = await replica.reached(await tenant.put('mode', 'bad'))
    await replica.call('confirm', { revision })
    await waitFor(() => reports.at(-1)?.revision >= revision, 'the confirmation')
    t.strictSame(reports.filter(({ rejected }) => rejected !== undefined), [], fault)
  }
})
