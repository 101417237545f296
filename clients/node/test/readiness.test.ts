import { json } from 'node:stream/consumers'
import Fastify from 'fastify'
import t from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { startNodeWithCollection } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { problem, respond } from '../../contract/fault-proxy.ts'
import { collectReports, interceptReports } from '../../contract/reports.ts'
import changewell from '../src/fastify.ts'
import { openReplica } from '../src/index.ts'

const node = await startNodeWithCollection(t)
const tenant = 'acme'

t.test('refuses invalid options for the readiness', async (t) => {
  const open = (consumer: object): Promise<unknown> => openReplica({ url: node.url, tenant, consumer })
  await t.rejects(open({ ready: true }), /"consumer.ready" must be a function, but it is true/)
  await t.rejects(open({ ready: () => true, readyTimeoutMs: 0 }), /consumer.readyTimeoutMs must be between 1/)
})

t.test('calls the function only after Fastify has the replica, and aborts it at the end', async (t) => {
  const app = Fastify()
  const calls: Array<{ signal: AbortSignal, state?: string }> = []
  const ready = (signal: AbortSignal) =>
    new Promise<void>(() => calls.push({ signal, state: app.replica?.status.state }))
  await app.register(changewell, { url: node.url, tenant, consumer: { ready } })
  await waitFor(() => calls.length > 0, 'a call')
  await app.close()
  matches(t, calls, [{ state: 'current', signal: { aborted: true } }])
})

t.test('reports the readiness and the end that a command passes', async (t) => {
  const { proxy, reports } = await collectReports(t, node.url)
  const replica = await openReplica({ url: proxy.url, tenant, consumer: { manual: true } })
  replica.reportReadiness({ state: 'unready', reason: 'x'.repeat(2000) })
  await waitFor(() => reports.at(-1)?.readiness !== undefined, 'the readiness')
  t.strictSame(reports.at(-1).readiness, { state: 'unready', reason: 'x'.repeat(1000) })
  await replica.close({ endedBy: 'request' })
  await waitFor(() => reports.at(-1).stopped, 'the goodbye')
  t.equal(reports.at(-1).endedBy, 'request')
})

t.test('reports a failure without its cause to a node of 0.4.0', async (t) => {
  const received: object[] = []
  const proxy = await interceptReports(t, node.url, async (exchange) => {
    const report = await json(exchange.request) as object
    received.push(report)
    if ('endedBy' in report) problem(400, 'INVALID_FIELD', node.app.database.clusterId!)(exchange)
    else respond(200, '{}')(exchange)
  })
  const replica = await openReplica({ url: proxy.url, tenant })
  await replica.fail(1, 'exit code 1', { endedBy: 'program' })
  matches(t, received.slice(-2), [{ failed: true, endedBy: 'program' }, { failed: true, endedBy: undefined }])
})

t.test('closes as a callback that gets any argument', async (t) => {
  for (const argument of [null, 'SIGTERM']) {
    const replica = await openReplica({ url: node.url, tenant })
    await Reflect.apply(replica.close, replica, [argument])
    t.equal(replica.status.state, 'closed')
  }
})
