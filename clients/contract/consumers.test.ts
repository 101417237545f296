import type { Socket } from 'node:net'
import { hostname } from 'node:os'
import { json } from 'node:stream/consumers'
import type { Consumer } from '../../model/consumer.ts'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { startSharedNode, testClients } from './case.ts'
import { FaultProxy, hangUp, problem, respond, silence } from './fault-proxy.ts'
import { collectReports, interceptReports } from './reports.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

async function consumersOf ({ name }: Tenant): Promise<Consumer[]> {
  return (await node.get(`/tenants/${name}/consumers`)).body.consumers
}

/** Waits until the only consumer of the tenant meets the condition. */
async function reported (tenant: Tenant, condition: (consumer: Consumer) => boolean): Promise<Consumer> {
  let consumers: Consumer[] = []
  await waitFor(async () => {
    consumers = await consumersOf(tenant)
    return consumers.length === 1 && condition(consumers[0]!)
  }, String(condition))
  return consumers[0]!
}

testClients('is listed as a consumer by default, until it closes', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const options = { urls: [node.url], tenant: tenant.name }
  await adapter.open(t, { ...options, consumer: false })
  const replicas = [await adapter.open(t, options), await adapter.open(t, options)]
  await waitFor(async () => (await consumersOf(tenant)).length === 2, 'one consumer for each replica that reports')
  await replicas[0]!.close()
  const revision = await tenant.put('second', 2)
  const consumer = await reported(tenant, (each) => each.revision >= revision)
  matches(t, consumer, { name: /^adapter$/i, state: 'current', inherit: false })
  t.match(consumer.instance, new RegExp(`^${hostname()}:${adapter.process.pid}:\\d{8}$`))
  await replicas[1]!.close()
  await waitFor(async () => (await consumersOf(tenant)).length === 0, 'the last report')
})

testClients('falls silent when it is killed, but not when a proxy cuts its stream', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  // With this interval, only the streams can show the difference.
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const { url, headers } = exchange.request
    const report = { ...await json(exchange.request) as object, intervalSeconds: 3600 }
    const { text } = await node.post(url!, report, { 'changewell-consumer': String(headers['changewell-consumer']) })
    respond(200, text)(exchange)
  })
  const options = { urls: [proxy.url], tenant: tenant.name }
  const cut = await adapter.open(t, { ...options, consumer: { name: 'cut' } })
  await cut.reached(await tenant.put('key', 1))
  await reported(tenant, ({ state }) => state === 'current')
  proxy.disconnect()
  const doomed = Adapter.start(t, language)
  await doomed.open(t, { ...options, consumer: { name: 'killed' } })
  await tenant.put('key', 2)
  const states = async () => (await consumersOf(tenant)).map(({ name, state }) => `${name} ${state}`).join(', ')
  await waitFor(async () => await states() === 'cut current, killed current', 'both reports')
  await doomed.kill()
  await waitFor(async () => (await states()).includes('silent'), 'a silent consumer')
  t.equal(await states(), 'killed silent, cut current')
})

testClients('opens no third connection to a slow node without WebSockets', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url, 'hide')
  const sockets = new Set<Socket>()
  proxy.seesReports = true
  proxy.fault = (exchange) => {
    sockets.add(exchange.request.socket)
    setTimeout(() => proxy.forward(exchange), 500)
  }
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  const { revision } = await replica.reached(await tenant.put('key', 1))
  await reported(tenant, (consumer) => consumer.revision >= revision)
  t.equal(sockets.size, 2)
})

testClients('keeps a connection for its reports, and replaces it when it closes', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const sockets: Socket[] = []
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const { socket } = exchange.request
    await json(exchange.request)
    respond(200, '{"reportSeconds":1}')(exchange)
    sockets.push(socket)
  })
  await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await waitFor(() => new Set(sockets).size < sockets.length, 'two reports on one connection')
  const closed = sockets.at(-1)!.end()
  await t.resolves(waitFor(() => sockets.at(-1) !== closed, 'a report on another connection'))
})

testClients('reports after each write and each reconnection, but combines frequent writes', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const { proxy, reports } = await collectReports(t, node.url, 3600)
  const consumer = { name: 'checkout', instance: 'web "1"', collections: ['settings'] }
  const startedAt = performance.now()
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, inherit: true, consumer })
  let revision = 0
  for (let n = 0; n < 40; n++) await replica.reached(revision = await tenant.put('key', n))
  await waitFor(() => reports.at(-1)?.revision >= revision, 'the report of the last write')
  t.ok(reports.length <= 1 + (performance.now() - startedAt) / 240, `${reports.length} reports`)

  const event = await node.post('/changes', { tenant: tenant.name, collection: 'settings', data: 'deployed' })
  await waitFor(() => reports.at(-1).revision >= event.body.revision, 'the report of a write that changes no key')
  const { length } = reports
  proxy.disconnect()
  await waitFor(() => reports.length > length, 'a report for a node that may have restarted')
  await replica.close()
  await waitFor(() => reports.at(-1).stopped === true, 'the last report')
  t.strictSame({ ...reports.at(-1), revision }, { ...consumer, inherit: true, revision, stopped: true })
})

testClients('repeats its report in the interval that the node requests', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const { proxy, reports } = await collectReports(t, node.url, 1)
  await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await t.resolves(waitFor(() => reports.length >= 3, 'three reports'))
})

testClients('reports a rejection until the next step', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const revision = await tenant.put('port', 'eighty')
  // The program can name the revision of a value, which is older than the last step.
  await replica.reached(await tenant.put('host', 'localhost'))
  await replica.call('reject', { revision, reason: `\n${'🙂'.repeat(2000)}` })
  matches(t, await reported(tenant, ({ state }) => state === 'rejected'), {
    revision: revision - 1, rejected: { revision, reason: `\n${'🙂'.repeat(999)}` },
  })
  const corrected = await tenant.put('port', 80)
  const consumer = await reported(tenant, (each) => each.revision >= corrected)
  t.strictSame([consumer.state, consumer.rejected], ['current', undefined])
})

testClients('stays listed as failed after it has closed', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const revision = await tenant.put('port', 'eighty')
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  await replica.call('fail', { revision, reason: 'cannot listen' })
  matches(t, await reported(tenant, ({ state }) => state === 'failed'), { rejected: { revision, reason: 'cannot listen' } })
  t.equal((await replica.status()).state, 'closed')
})

testClients('reports a failure as a rejection to a node that does not know failures', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const accepted: any[] = []
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const report: any = await json(exchange.request)
    if ('failed' in report) return problem(400, 'INVALID_FIELD', node.app.database.clusterId!)(exchange)
    accepted.push(report)
    respond(200, '{"reportSeconds":3600}')(exchange)
  })
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.call('fail', { revision: 1, reason: 'cannot listen' })
  matches(t, accepted.at(-1), { stopped: true, rejected: { revision: 1, reason: 'cannot listen' } })
})

testClients('reports only confirmed steps in manual mode', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  await node.post(`/tenants/${tenant.name}/collections`, { name: 'other' })
  const options = { urls: [node.url], tenant: tenant.name, folder: tempDir(t) }
  await (await adapter.open(t, { ...options, consumer: false })).close()
  const replica = await adapter.open(t, { ...options, consumer: { manual: true, collections: ['settings'] } })
  matches(t, await reported(tenant, () => true), { revision: 0, state: 'late' }, 'the first copy needs a confirmation')
  const first = (await replica.status()).revision
  await replica.call('confirm', { revision: first })
  await reported(tenant, ({ state }) => state === 'current')

  const bad = await tenant.put('port', 'eighty')
  await replica.reached(bad)
  await replica.call('reject', { revision: bad, reason: 'not a number' })
  await reported(tenant, ({ state }) => state === 'rejected')
  const { revision: good } = await replica.reached(await tenant.put('port', 80))
  const receivedAt = Date.now()
  matches(t, await reported(tenant, ({ reportedAt }) => Date.parse(reportedAt) > receivedAt), {
    revision: first, rejected: { revision: bad, reason: 'not a number' },
  }, 'a new step is not applied yet')

  await replica.call('confirm', { revision: good })
  t.equal((await reported(tenant, ({ revision }) => revision >= good)).state, 'current')
  const { body } = await node.put(`/tenants/${tenant.name}/collections/other/keys/key`, { data: 1 })
  await t.resolves(reported(tenant, ({ revision }) => revision >= body.revision), 'another collection needs no confirmation')
})

testClients('refuses a consumer that no node would accept', async (t, adapter, language) => {
  const collections = Array.from({ length: 33 }, (_, at) => `collection-${at}`)
  // In Go, an empty name selects the default.
  const unnamed = language.name === 'Go' ? [] : [{ name: '' }]
  for (const consumer of [...unnamed, { name: 'x'.repeat(129) }, { name: 'web', instance: 'a\nb' }, { collections }]) {
    const opening = adapter.open(t, { urls: [node.url], tenant: 'acme', consumer })
    const code = /^(TypeError|IllegalArgumentException|ValueError|INVALID_OPTION)$/
    await t.rejects(opening, { code, message: /consumer|32/ })
  }
})

testClients('is not disturbed by failed reports, and repeats them', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const faults = [hangUp, respond(200, '<html>'), problem(403, 'FORBIDDEN', node.app.database.clusterId!)]
  await Promise.all(faults.map(async (fault) => {
    let reports = 0
    const proxy = await interceptReports(t, node.url, (exchange) => {
      reports++
      fault(exchange)
    })
    const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, onForbidden: 'clear' })
    await waitFor(() => reports >= 2, 'a second report')
    matches(t, await replica.status(), { state: 'current', problem: null })
    t.equal(proxy.catchUps, 1, 'the feed stays open')
  }))
})

testClients('closes and exits while a node does not answer a report', async (t, _adapter, language) => {
  const tenant = await Tenant.create(node)
  const adapter = Adapter.start(t, language)
  let reports = 0
  const proxy = await interceptReports(t, node.url, (exchange) => {
    reports++
    silence(exchange)
  })
  const options = { urls: [proxy.url], tenant: tenant.name }
  const [closed] = [await adapter.open(t, options), await adapter.open(t, options)]
  await waitFor(() => reports === 2, 'the reports')
  await closed.close()
  void adapter.call('exit').catch(() => {})
  await adapter.ended
  t.strictSame([adapter.process.exitCode, reports], [0, 2], 'the client has not waited for the timeout of a request')
})

for (const [name, fault] of Object.entries({ fails: respond(503, '', { 'retry-after': '300' }), hangs: silence })) {
  testClients(`reports at once after a reconnection, although its last report ${name}`, async (t, adapter) => {
    const tenant = await Tenant.create(node)
    const sockets: Socket[] = []
    const proxy = await interceptReports(t, node.url, (exchange) => {
      sockets.push(exchange.request.socket)
      fault(exchange)
    })
    const { fault: intercept } = proxy
    let stream: Socket | undefined
    proxy.fault = (exchange) => {
      if (exchange.request.url!.startsWith('/changes?')) stream = exchange.request.socket
      intercept!(exchange)
    }
    const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
    await waitFor(() => sockets.length > 0 && stream !== undefined, 'a report and a stream')
    // Before the response has started, a client would only repeat the request.
    await replica.reached(await tenant.put('key', 1))
    stream!.destroy()
    // A report times out after 20 seconds.
    await t.resolves(waitFor(() => sockets.length > 1, 'the next report', 18))
  })
}

for (const [ending, stopped] of [['exit', true], ['crash', undefined]] as const) {
  testClients(`says goodbye without close() only at a normal end: ${ending}`, async (t, _adapter, language) => {
    const tenant = await Tenant.create(node)
    const adapter = Adapter.start(t, language)
    const { proxy, reports } = await collectReports(t, node.url)
    await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
    await waitFor(() => reports.length > 0, 'a report')
    void adapter.call(ending).catch(() => {})
    await adapter.ended
    t.equal(adapter.process.exitCode === 0, ending === 'exit')
    t.strictSame([reports.at(-1).stopped, reports.at(-1).failed], [stopped, undefined])
  })
}
