import type { Socket } from 'node:net'
import { matches } from '../../test/support/matches.ts'
import { startNode, type TestNode } from '../../test/support/node.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { askUntilMoved } from './ask-until-moved.ts'
import { startSharedNode, testClients, testWriters } from './case.ts'
import { FaultProxy, hangUp, problem, respond, silence, type Exchange } from './fault-proxy.ts'
import { languages } from './languages.ts'
import { Reader } from './reader.ts'
import type { Replica } from './replica.ts'
import { Rollout, Service } from './service.ts'
import { Tenant } from './tenant.ts'

const shared = await startSharedNode()

const isStream = (url = ''): boolean => url.startsWith('/changes?')
const hasReport = ({ requests, links }: FaultProxy): boolean => (
  requests.some(({ url }) => url.endsWith('/consumers')) || links.some(({ reports }) => reports.length > 0))
const keysIn = async (replica: Replica): Promise<string[]> => (
  (await replica.steps()).flatMap(({ changes }) => changes.map(({ key }) => key)))

async function moveStream (node: TestNode, load: string): Promise<void> {
  const [old] = node.app.feed.listStreams()
  await askUntilMoved(() => old!.askToMove(load), () => old!.hasEnded)
}

testClients('moves to another URL on request, and stays if the attempt fails', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  const proxies = await Promise.all([1, 2].map(() => FaultProxy.open(t, node.url)))
  for (const proxy of proxies) proxy.seesReports = true
  const replica = await adapter.open(t, { urls: proxies.map(({ url }) => url), tenant: tenant.name, inherit: true })
  await replica.reached(await tenant.put('before', 1))
  await replica.steps()
  const [used, other] = proxies.toSorted((a, b) => b.requests.length - a.requests.length) as [FaultProxy, FaultProxy]
  const [old] = node.app.feed.listStreams()
  t.ok(old!.canMove)

  const otherCluster = respond(200, '', { 'changewell-cluster-id': 'other', 'changewell-inherit': 'true' })
  const faults = { refused: problem(409, 'MOVE_REFUSED', node.app.database.clusterId!), hangUp, silence, otherCluster }
  for (const [name, fault] of Object.entries(faults)) {
    const { length } = other.requests
    other.fault = fault
    old!.askToMove('all')
    await waitFor(() => other.requests.length > length, 'the attempt')
    t.equal((await replica.reached(await tenant.put(name, 1))).state, 'current', name)
    t.notOk(old!.hasEnded, `the old stream remains: ${name}`)
  }
  t.notOk(hasReport(other), 'reports stay too')

  const attempts: unknown[] = []
  let during: Promise<number> | undefined
  other.fault = async (exchange) => {
    if (isStream(exchange.request.url)) {
      attempts.push([exchange.request.headers['changewell-move'], old!.hasEnded])
      await (during ??= tenant.put('during', 1))
    }
    other.forward(exchange)
  }
  await moveStream(node, '500')
  await waitFor(() => hasReport(other), 'a report to the new node')
  await replica.reached(await tenant.put('after', 1))
  t.strictSame(attempts.at(-1), ['500', false], 'the old stream is open during the attempt')
  t.strictSame(await keysIn(replica), [...Object.keys(faults), 'during', 'after'])
  t.strictSame([used.catchUps, other.catchUps], [1, 0], 'the replica has never lost its feed')
  await waitFor(() => node.app.feed.streams === 1, 'the end of all other streams')
})

testClients('moves its stream and its reports to new connections behind one URL', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const exchanges: Exchange[] = []
  proxy.seesReports = true
  proxy.fault = (exchange) => {
    exchanges.push(exchange)
    proxy.forward(exchange)
  }
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('before', 1))
  const path = `/tenants/${tenant.name}/consumers`
  await waitFor(async () => (await node.get(path)).body.counts.current === 1, 'the confirmation')
  const earlier = new Set(exchanges.splice(0).map(({ request }) => request.socket))
  await moveStream(node, 'all')
  await waitFor(() => [...earlier].every(({ destroyed }) => destroyed), 'the end of the earlier connections')
  await replica.reached(await tenant.put('after', 1))
  await waitFor(async () => (await node.get(path)).body.counts.current === 1, 'the next confirmation')
  t.strictSame(await keysIn(replica), ['before', 'after'])
  t.equal(proxy.catchUps, 1)
})

testClients('moves to another WebSocket, and does not lose its feed if the upgrade is dropped', async (t, adapter, { name }) => {
  const node = await startNode(t)
  const reader = await Reader.open(t, adapter, node)
  const { proxy } = reader
  const { feed } = node.app
  async function move (): Promise<void> {
    await waitFor(() => feed.streams === 1, 'one stream')
    await moveStream(node, 'all')
  }

  await move()
  await waitFor(() => reader.link.reports.length > 0, 'a report without a write')
  await reader.confirms('moved', 1)
  t.strictSame([proxy.links[0]!.isOpen, reader.link.isOpen, reader.posts], [false, true, 0])

  const { length } = proxy.positions
  const { upgradeCount, onUpgrade } = reader
  reader.onUpgrade = respond(403)
  feed.listStreams()[0]!.askToMove('all')
  await waitFor(() => reader.upgradeCount > upgradeCount, 'the attempt')
  await reader.confirms('refused', 1)
  t.strictSame([proxy.positions.length, reader.link.isOpen], [length + 1, true], 'a move makes no second attempt')

  reader.onUpgrade = onUpgrade
  proxy.upgrades = 'hide'
  // Java cannot read the response to its request for a WebSocket, so it stays.
  if (name !== 'Java') {
    await move()
    await reader.confirms('plain', 1)
    const { upgradeCount } = reader
    await move()
    t.equal(reader.upgradeCount, upgradeCount, 'a plain stream moves without an upgrade')
  }
  await reader.confirms('last', 1)
  t.equal(proxy.catchUps, 1, 'the replica has never lost its feed')
}, process.env.CONTRACT_UPGRADES === 'drop' ? [] : languages)

testClients('keeps its trial and a rejected state through a move', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  const picked = await new Service(t, tenant, { rejectText: '"bad"' }).add(adapter)
  const { replica, proxy, reports } = picked
  async function move (): Promise<void> {
    await waitFor(() => node.app.feed.streams === 1, 'the stream')
    const { length } = reports
    await moveStream(node, 'all')
    await waitFor(() => reports.length > length, 'a report after the move')
  }

  const revision = await tenant.put('first', 'bad')
  const { rejected } = await picked.reported((report) => report.rejected?.revision === revision)
  await move()
  t.strictSame(reports.at(-1)!.rejected, rejected)
  matches(t, await replica.status(), { state: 'stale', problem: { code: 'REJECTED' } })
  await tenant.put('held', 1)
  const repaired = await tenant.put('first', 2)
  t.strictSame(await picked.changes(2), ['settings/first: 2', 'settings/held: 1'])
  await picked.reported((report) => report.revision >= repaired && report.rejected === undefined)

  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 3 }], 5)
  t.strictSame(await picked.changes(), ['settings/first: 3'])
  const { trial } = await picked.reported((report) => report.trial !== undefined)
  const { length } = reports
  await move()
  t.equal(reports[length]!.trial, trial)
  await rollout.reached('applied')
  await tenant.put('mark', 1)
  t.strictSame(await picked.changes(), ['settings/mark: 1'], 'the value of the trial has never left')
  t.equal(proxy.catchUps, 1)
})

testClients('ends both streams if it closes during a move', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await waitFor(() => node.app.feed.streams === 1, 'the stream')
  const attempt = new Promise<Exchange>((resolve) => { proxy.nextFault = resolve })
  node.app.feed.listStreams()[0]!.askToMove('all')
  const { request: { socket } } = await attempt
  await replica.call('close')
  await t.resolves(waitFor(() => socket.destroyed && node.app.feed.streams === 0, 'the end of both streams'))
})

testWriters('finishes a running write after a move', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await waitFor(() => node.app.feed.streams === 1, 'the stream')
  const writes: Exchange[] = []
  proxy.fault = (exchange) => exchange.request.method === 'GET' ? proxy.forward(exchange) : writes.push(exchange)
  const written = replica.call('put', { collection: 'settings', key: 'key', text: '1' })
  await waitFor(() => writes.length === 1, 'the write')
  await moveStream(node, 'all')
  await replica.reached(await tenant.put('after', 1))
  proxy.forward(writes[0]!)
  await written
  t.equal(writes.length, 1, 'the write is sent once')
})

testClients('catches up and follows a node up to 0.4.0 on one connection', async (t, adapter) => {
  const tenant = await Tenant.create(shared)
  const proxy = await FaultProxy.open(t, shared.url, 'hide')
  const sockets = new Map<string, Socket>()
  proxy.fault = (exchange) => {
    const { url, socket } = exchange.request
    if (url!.includes('/changes?')) sockets.set(isStream(url) ? 'stream' : 'catch-up', socket)
    proxy.forward(exchange)
  }
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  for (const moment of ['at the start', 'after a lost connection']) {
    await waitFor(() => sockets.size === 2, 'both requests')
    await replica.reached(await tenant.put('key', moment))
    t.ok(sockets.get('stream') === sockets.get('catch-up'), moment)
    sockets.clear()
    proxy.disconnect()
  }
})
