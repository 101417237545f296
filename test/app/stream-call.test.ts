import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test, type Test } from 'tap'
import { openCall, openStreamCall, type StreamCall } from '../../cli/api/call.ts'

/** Starts a server in place of a node, and returns a function that calls it. */
async function serve (t: Test, listener: RequestListener): Promise<{ url: string, send: StreamCall }> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, send: await openStreamCall(url) }
}

test('reads the source of an upload only as fast as the node accepts the data', async (t) => {
  const chunk = Buffer.alloc(64 * 1024)
  const chunks = 1000
  let produced = 0
  let received = 0
  let waitingMax = 0
  const { send } = await serve(t, async (request, response) => {
    for await (const part of request) received += (part as Buffer).length
    response.end(String(received))
  })
  function * source (): Generator<Buffer> {
    for (let count = 0; count < chunks; count++) {
      produced += chunk.length
      waitingMax = Math.max(waitingMax, produced - received)
      yield chunk
    }
  }
  const { status, body } = await send('POST', '/changes', {}, Readable.from(source()))
  t.equal(status, 200)
  t.equal(await text(body), String(chunks * chunk.length))
  t.ok(waitingMax < produced / 2, `${waitingMax} bytes waited`)
})

test('returns the start of a response while the request is still open', async (t) => {
  const { send } = await serve(t, (request, response) => { request.pipe(response) })
  const source = new Readable({ read () {} })
  source.push('first')
  const { body } = await send('POST', '/changes', {}, source)
  t.equal(String((await once(body, 'data'))[0]), 'first')
  source.push(' second')
  source.push(null)
  t.equal(await text(body), ' second')
})

test('distinguishes an unreadable source from a lost connection', async (t) => {
  const { url, send } = await serve(t, (request, response) => {
    if (request.method === 'POST') {
      request.resume()
      return
    }
    response.write('part', () => response.destroy())
  })
  await t.rejects(send('POST', '/changes', {}, createReadStream('/nowhere')), { code: 'ENOENT', path: '/nowhere' })
  const broken = new Readable({ read () { this.destroy(new Error('unreadable')) } })
  await t.rejects(send('POST', '/changes', {}, broken), { message: 'unreadable' }, 'the source fails before the connection is open')
  const { body } = await send('GET', '/snapshot')
  await t.rejects(text(body), { message: `the connection to ${url} was lost during the response (aborted). Run the command again.` })
})

test('reports the status of an error that is not JSON', async (t) => {
  const { url } = await serve(t, (_, response) => { response.writeHead(502).end('<h1>Bad Gateway</h1>') })
  await t.rejects((await openCall(url))('GET', '/cluster'), { message: `${url} returned status 502.` })
})
