import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { callOnce } from '../../cli/api/call.ts'
import { startNode } from '../support/node.ts'

const eventOf = (megabytes: number): object => ({ data: 'x'.repeat(megabytes * 1_000_000) })

test('gets the refusal of a body that is too large for the node', async (t) => {
  const { url } = await startNode(t)
  for (let count = 0; count < 3; count++) await t.rejects(callOnce(url, 'POST', '/changes', eventOf(30)), { code: 'BODY_TOO_LARGE' })
})

test('sends a large body only after the consent of the server', async (t) => {
  const server = createServer().on('checkContinue', async (request, response) => {
    response.writeContinue()
    response.setHeader('content-type', 'application/json').end(String((await text(request)).length))
  }).on('request', (_, response) => response.writeHead(400).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { server.close() })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  t.equal(await callOnce(url, 'POST', '/changes', eventOf(2)), JSON.stringify(eventOf(2)).length)
})
