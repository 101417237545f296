import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { test, type Test } from 'tap'
import { probeUrl } from '../../cli/commands/agent/probe-url.ts'
import { authority, leaf } from '../support/certificates.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { keyPair, portOf } from '../tls/https.ts'

const probe = (url: string, signal = new AbortController().signal) => probeUrl(new URL(url), signal)

/** Returns the address with its port. */
async function listen (t: Test, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { server.close().closeAllConnections() })
  return `127.0.0.1:${portOf(server)}`
}

const serve = (t: Test, listener: RequestListener): Promise<string> => listen(t, createServer(listener))

test('passes with a status from 200 to 399, and reports neither the password nor the body', async (t) => {
  let last!: IncomingMessage
  const address = await serve(t, (request, response) => {
    last = request
    response.writeHead(Number(request.url!.slice(1))).end('body')
  })
  const results = []
  for (const status of [200, 204, 302, 399, 400, 500]) results.push(await probe(`http://ann:secret@${address}/${status}`))
  t.strictSame(results, [null, null, null, null, 'status 400', 'status 500'])
  matches(t, last.headers, { 'user-agent': /^changewell-probe\/\d/, connection: 'close', authorization: `Basic ${btoa('ann:secret')}` })
})

test('follows redirects only to the same host, and not without end', async (t) => {
  const paths: string[] = []
  const address: string = await serve(t, ({ url }, response) => {
    paths.push(url!)
    const location = { '/same': '/broken', '/other': `http://${address.replace('127.0.0.1', 'localhost')}/broken`, '/loop': '/loop' }[url!]
    response.writeHead(location === undefined ? 503 : 302, { ...location && { location } }).end()
  })
  t.equal(await probe(`http://${address}/same`), 'status 503')
  t.equal(await probe(`http://${address}/other`), null)
  t.strictSame(paths, ['/same', '/broken', '/other'])
  t.equal(await probe(`http://${address}/loop`), 'too many redirects')
})

test('reads only the start of a body, and ends with the signal', async (t) => {
  const limit = new AbortController()
  const address = await serve(t, ({ url }, response) => url === '/endless' ? response.write('x'.repeat(20_000)) : limit.abort())
  t.equal(await probe(`http://${address}/endless`), null)
  t.not(await probe(`http://${address}/silent`, limit.signal), null)
})

test('accepts large headers, such as a content security policy', async (t) => {
  const address = await serve(t, (_, response) => response.setHeader('content-security-policy', 'x'.repeat(20_000)).end())
  t.equal(await probe(`http://${address}`), null)
})

test('accepts any certificate', async (t) => {
  const address = await listen(t, createSecureServer(keyPair(leaf(authority())), (_, response) => response.end()))
  t.equal(await probe(`https://${address}`), null)
  t.equal(await probe(`https://${await serve(t, () => {})}`), 'TLS handshake failed')
})

test('passes with a TCP connection, and says if it is refused', async (t) => {
  t.equal(await probe(`tcp://${await serve(t, () => {})}`), null)
  const port = await freePort()
  for (const scheme of ['tcp', 'http']) t.equal(await probe(`${scheme}://127.0.0.1:${port}`), 'connection refused')
})
