/* Runs @fastify/otel, @fastify/rate-limit and @fastify/helmet together, in a process of their own. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { test } from 'tap'
import { WebSocket } from 'ws'
import { run } from '../app/command.ts'
import { addConsole, openPage } from './page.ts'
import { fastifyPlugins } from '../prepare/npm.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { connectionTo, example } from '../extensions/support.ts'

test('exports a span for each read, and serves streams and the console', { skip: without('chromium') || fastifyPlugins.missing }, async (t) => {
  const spans: any[] = []
  const forwarded: any[] = []
  const collector = createServer(async (request, response) => {
    const body = await json(request) as any
    if (request.url === '/changes') forwarded.push(body)
    else spans.push(...body.resourceSpans[0].scopeSpans[0].spans)
    response.end('{}')
  }).listen(0, '127.0.0.1')
  t.teardown(() => collector.close())
  await once(collector, 'listening')
  const endpoint = `http://127.0.0.1:${(collector.address() as AddressInfo).port}`
  await addConsole()
  const unchanged = ['helmet', 'rate-limit'].map((name) => fastifyPlugins.path(`node_modules/@fastify/${name}/index.js`))
  const node = await startNodeProcess(t, {
    CHANGEWELL_PLUGINS: [await example(t, 'traces.mjs', fastifyPlugins.path('')), ...unchanged, await example(t, 'forwarder.mjs')].join(),
    OTEL_EXPORTER_OTLP_ENDPOINT: endpoint,
    FORWARD_URL: `${endpoint}/changes`,
  })
  await run(t, ['collections', 'create', 'shop/env', '--parents', '--url', node.url])
  const path = '/tenants/shop/collections/env/keys/LIMIT'
  const send = connectionTo(t, node.url)
  const page = await openPage(t, node.url, 'changes')
  let streamed = ''
  new WebSocket(`${node.url}/changes`).on('message', (message) => { streamed += message })
  await send(path, 'PUT', '{"data":1}')
  await t.resolves(page.getByText(/LIMIT/).first().waitFor(), 'console')
  await t.resolves(waitFor(() => streamed.includes('LIMIT'), 'the change'), 'WebSocket')
  await t.resolves(waitFor(() => forwarded.some(({ key }) => key === 'LIMIT'), 'the change'), 'calls of a plugin')
  await page.goto(`${node.url}/#/operations`)
  await t.resolves(page.getByText(/^Plugins: forwarder .*helmet .*rate-limit .*traces /).waitFor())
  await page.goto('about:blank')
  for (let n = 0; n < 100; n++) await send(path)
  await node.kill('SIGTERM')
  t.equal((await node.ended).code, 0)
  const requests = spans.filter(({ name, attributes }) => name === 'request' && JSON.stringify(attributes).includes(`"${path}"`))
  t.equal(requests.length, 101)
})
