import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { gzipSync } from 'node:zlib'
import { test, type Test } from 'tap'
import { RequestMeter } from '../../cli/commands/agent/requests/meter.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { counters, counts, histogram } from './pages.ts'

/** A meter with a manual clock. Its address refuses connections until `serve`. */
async function start (t: Test, timeoutMs = 60_000) {
  const port = await freePort()
  const address = `http://127.0.0.1:${port}/stats`
  const notices: string[] = []
  let nowMs = 0
  const meter = new RequestMeter({
    url: `http://ann:secret@127.0.0.1:${port}/stats?token=secret`,
    onNotice: (level, text) => notices.push(`${level}: ${text.replace(address, 'URL')}`),
    now: () => nowMs,
    timeoutMs,
  })
  const server = createServer()
  t.teardown(() => { server.close().closeAllConnections() })
  return {
    meter,
    notices,
    wait (seconds: number): void { nowMs += seconds * 1000 },
    async serve (page: string | RequestListener): Promise<void> {
      server.removeAllListeners('request').on('request', typeof page === 'string' ? (_, response) => response.end(page) : page)
      if (!server.listening) await once(server.listen(port, '127.0.0.1'), 'listening')
    },
  }
}

const status = (code: number, headers = {}): RequestListener => (_, response) => response.writeHead(code, headers).end('secret')

test('says once what it has found, and has counters only while they are fresh', async (t) => {
  const { meter, notices, serve, wait } = await start(t)
  for (const page of [undefined, status(503), status(404)]) {
    if (page !== undefined) await serve(page)
    await meter.scrape()
    wait(50)
  }
  t.strictSame([meter.counts, notices], [undefined, []], 'a slow start causes no warning')
  await serve('jvm_threads_live_threads 20\n')
  await meter.scrape()
  t.strictSame(meter.counts, counts(0))
  const page = ['/stats', '/shop'].map((path) => histogram('http_request_duration_seconds', `path="${path}",code="500"`, 3, { 1.5: 2 })).join('')
  await serve(page)
  await meter.scrape()
  t.strictSame(meter.counts, counts(3, 3, 0, 1))
  await serve((_, response) => {
    response.writeHead(200, { 'content-length': 1000 }).write(counters({ 200: 1 }), () => response.destroy())
  })
  await meter.scrape()
  t.equal(meter.counts, undefined, 'a page that is cut off is not used')
  await serve(page)
  await meter.scrape()
  t.strictSame(meter.counts, counts(3, 3, 0, 1))
  wait(15)
  t.equal(meter.counts, undefined)
  t.strictSame(notices, [
    'info: URL has counted no requests yet',
    'info: counting requests with http_request_duration_seconds from URL. Slow means over 1.5 s.',
  ])
})

test('warns once of an address without usable metrics, without its credentials', async (t) => {
  const cases: [string | RequestListener | undefined, string][] = [
    [undefined, 'cannot be read (connection refused). Check'],
    [status(404), 'responds with status 404. Use the path'],
    [status(401), 'responds with status 401. Allow'],
    [status(500), 'responds with status 500. Look'],
    [status(302, { location: 'http://localhost:1/secret' }), 'redirects to another host.'],
    [status(302, { location: '/stats' }), 'redirects too often.'],
    [status(200, { 'content-encoding': 'gzip' }), 'cannot be read (request failed (Z_DATA_ERROR)).'],
    ['<html>secret', 'responds with HTML. Use the path'],
    ['promhttp_metric_handler_requests_total{code="200"} 3\n', 'still has no known metric of requests. If'],
    ['http_requests_total{path="/secret"} 3\n', 'has http_requests_total without a status. Add'],
    [() => {}, 'sends no complete page within 0.05 s.'],
  ]
  for (const [page, cause] of cases) {
    const { meter, notices, serve, wait } = await start(t, cause.includes('within') ? 50 : undefined)
    if (page !== undefined) await serve(page)
    for (let i = 0; i < 3; i++) {
      await meter.scrape()
      wait(120)
    }
    await meter.scrape()
    matches(t, notices.filter((text) => text.startsWith('warn')), [containing(`warn: requests are not counted, because URL ${cause}`)], cause)
    t.strictSame([meter.counts, notices.join().includes('secret')], [undefined, false])
  }
})

test('waits without a warning for the first request of a declared metric', async (t) => {
  const { meter, notices, serve, wait } = await start(t)
  await serve('# TYPE http_requests_total counter\n')
  await meter.scrape()
  wait(3600)
  await meter.scrape()
  t.strictSame([meter.counts, notices], [counts(0), ['info: URL has counted no requests yet']])
})

test('warns of workers with their own counters, and reports none', async (t) => {
  const { meter, notices, serve } = await start(t)
  let turn = 0
  await serve((_, response) => response.end(counters({ 200: ++turn % 2 === 0 ? 5 : 50 })))
  for (let i = 0; i < 8; i++) await meter.scrape()
  t.equal(meter.counts, undefined)
  matches(t, notices, [
    /^info: .* most slow requests are unknown\. Without a path label/,
    /^warn: .*several workers.*PROMETHEUS_MULTIPROC_DIR/,
  ])
})

test('counts from zero after a restart that its owner has announced', async (t) => {
  const { meter, serve } = await start(t)
  for (const count of [50, 40, 30, 20]) {
    meter.noteRestart()
    await serve(counters({ 200: count }))
    await meter.scrape()
  }
  t.strictSame(meter.counts, counts(140))
})

test('sends the credentials, follows a redirect, and reads gzip', async (t) => {
  const { meter, serve } = await start(t)
  await serve(({ url, headers }, response) => {
    if (headers.authorization !== `Basic ${btoa('ann:secret')}`) response.writeHead(401).end()
    else if (url !== '/stats/') response.writeHead(307, { location: '/stats/' }).end()
    else response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(counters({ 200: 1e6 })))
  })
  await meter.scrape()
  t.strictSame(meter.counts, counts(1e6))
})

test('counts a page of 20 MB, and rests after it', async (t) => {
  const { meter, serve, wait } = await start(t)
  const lines = Array.from({ length: 100_000 }, (_, i) => `http_requests_total{code="${i % 10 === 0 ? 500 : 200}",path="/${'a'.repeat(150)}/${i}"} 2\n`)
  let scrapes = 0
  await serve((_, response) => response.end(scrapes++ === 0 ? lines.join('') : ''))
  await meter.scrape()
  await meter.scrape()
  t.strictSame([meter.counts, scrapes], [counts(200_000, 20_000), 1])
  wait(3600)
  await meter.scrape()
  t.equal(scrapes, 2)
})

test('ends a scrape at its signal, and starts no second one before', async (t) => {
  const { meter, notices, serve } = await start(t)
  const stop = new AbortController()
  let scrapes = 0
  await serve(() => {
    scrapes++
    stop.abort()
  })
  await Promise.all([meter.scrape(stop.signal), meter.scrape()])
  t.strictSame([scrapes, notices], [1, []])
})
