import { test } from 'tap'
import { counters, counts, countsOf, histogram, readingOf } from './pages.ts'

test('reads each spelling of the format, in chunks of any size', async (t) => {
  const plain = 'http_requests_total{code="200"} 90\nhttp_requests_total{code="503"} 10\n'
  const pages = {
    plain,
    'BOM and CRLF': `\uFEFF${plain.replaceAll('\n', '\r\n')}`,
    'no last line break': plain.trimEnd(),
    spaces: '\n  http_requests_total { code = "200" , }\t90 \n\nhttp_requests_total{code="503",}10\n',
    numbers: 'http_requests_total{code="200"} 9e+01\nhttp_requests_total{code="503"} +10.0 1700000000000\n',
    escapes: plain.replace('{', String.raw`{note="grün \"code=\"500\"} 7 # \n\\",`),
    OpenMetrics: '# TYPE http_requests counter\nhttp_requests_total{code="200"} 90.0 1.7e9 # {trace_id="a",code="500"} 1 1.7e9\n' +
      'http_requests_created{code="200"} 1.7e9\nhttp_requests_total{code="503"} 10.0 # {} 1\n# EOF\n',
    'quoted names': '{"http.server.request.duration_seconds_count","http.response.status_code"="200","größe"="1"} 90\n' +
      '{"http.server.request.duration_seconds_count", "http.response.status_code"="503"} 10\n',
    'values that are no counts': plain + ['NaN', '+Inf', '-Inf', '-3', '1e300'].map((value, i) => `http_requests_total{code="40${i}"} ${value}\n`).join(''),
    'a long line': `other{text="${'x'.repeat(70_000)}http_requests_total{code="500"} 1"} 1\n${plain}`,
    'other damaged lines': `other{a="\n${plain}<b>\n`,
  }
  for (const [name, page] of Object.entries(pages)) {
    const found = [page.length > 1000 ? 999 : 1, 2 ** 20].map((chunkBytes) => countsOf(page, { chunkBytes }))
    t.strictSame(found, [counts(100, 10), counts(100, 10)], name)
  }
})

test('rejects other formats, and a page that ends inside the labels', async (t) => {
  t.throws(() => readingOf('<!doctype html>\n<p>\nup 1\n'), { message: 'responds with HTML' })
  t.throws(() => readingOf('{"names":["http.server.requests"]}'), { message: 'responds with JSON' })
  t.throws(() => readingOf('{\n  "status": "UP"\n}\n'), { message: 'responds with JSON' })
  for (const text of ['OK', 'Page not found', 'It is 5 past 12']) {
    t.throws(() => readingOf(text), { message: 'responds with text without metrics' })
  }
  for (const end of ['{code="50', '{code="500"', '{code="500"} ', '{code="500"} 1e']) {
    t.throws(() => readingOf(`${counters({ 200: 1 })}http_requests_total${end}`), /incomplete or invalid line of http_requests_total/)
  }
})

test('counts one family of a page, and never the metrics of clients or scrapes', async (t) => {
  const others = histogram('http_client_requests_seconds', 'status="500"', 7, { 1: 0 }) +
    histogram('http_client_request_duration_seconds', 'http_response_status_code="500"', 7, { 1: 0 }) +
    'promhttp_metric_handler_requests_total{code="200"} 7\nhttp_server_requests_active_seconds_count{status="200"} 7\n'
  t.equal(readingOf(others).family, undefined)
  const fastify = 'http_request_summary_seconds_count{status_code="404"} 5\n' + counters({ 404: 5 }) +
    histogram('http_request_duration_seconds', 'status_code="404"', 5, { 1: 3 })
  t.strictSame(countsOf(others + fastify), counts(5, 0, 5, 2))
  const fastApi = 'http_requests_total{handler="/a",status="2xx"} 6.0\nhttp_requests_total{handler="/a",status="5xx"} 2.0\n' +
    histogram('http_request_duration_seconds', 'handler="/a"', 8, { '1.0': 5 })
  t.strictSame(countsOf(fastApi), counts(8, 2, 0, 3))
})

test('takes the bucket that is nearest to a second as the limit of slow requests', async (t) => {
  const slow = (name: string, buckets: Record<string, number>): number => countsOf(histogram(name, 'code="200"', 10, buckets)).slow
  t.equal(slow('http_request_duration_seconds', { 0: 0, 0.3: 2, 1.5: 7, 10: 9 }), 3)
  t.equal(slow('http_request_duration_seconds', { 0.5: 2, 2: 6 }), 4)
  t.equal(slow('http_server_duration_milliseconds', { 1: 0, 750: 2, 1000: 5, 2500: 9 }), 5)
  t.equal(slow('http_server_duration', { 1: 0, 1000: 9 }), 1)
  const cut = 'http_request_duration_seconds_count{code="200"} 10\nhttp_request_duration_seconds_bucket{code="200",le="0.1"} 2\n'
  t.strictSame(countsOf(cut), counts(10), 'ignores buckets that end too soon')
})

test('derives the least number of slow requests from a timer without buckets', async (t) => {
  const slow = (count: number, sum: number, max: number): number => countsOf(Object.entries({ count, sum, max })
    .map(([part, value]) => `http_server_requests_seconds_${part}{status="200"} ${value}\n`).join('')).slow
  t.strictSame([slow(10, 30, 3), slow(10, 20, 3), slow(10, 40, 31), slow(10, 9, 5), slow(10, 30, 0)], [10, 5, 1, 0, 1])
})

test('ignores probes and scrapes, but not the root or similar paths', async (t) => {
  const total = (label: string): number => countsOf(`http_requests_total{code="200",${label}} 1\n`, { probes: ['/', '/up/', '/gr%C3%BCn'] }).total
  const probes = ['uri="/actuator/health/**"', 'route="/up"', 'path="/grün"', 'handler="GET /healthz"', 'view="shop.views.health"', 'http_route="metrics/"']
  t.strictSame(probes.filter((label) => total(label) > 0), [])
  const real = ['route="/"', 'route=""', 'uri="/**"', 'path="/health/records"', 'path="/upload"', 'team="health"']
  t.strictSame(real.filter((label) => total(label) === 0), [])
})

test('counts a request of Caddy once, also if an old version has no status for it', async (t) => {
  const handler = (name: string, byCode: Record<number, number>, errors = 0, withoutStatus = 0): string => {
    const labels = `handler="${name}",server="srv0"`
    const requests = Object.values(byCode).reduce((sum, count) => sum + count, withoutStatus)
    const histograms = Object.entries(byCode).map(([code, count]) => (
      histogram('caddy_http_request_duration_seconds', `code="${code}",${labels}`, count, { 1: count })))
    return `${histograms.join('')}caddy_http_request_errors_total{${labels}} ${errors}\ncaddy_http_requests_total{${labels}} ${requests}\n`
  }
  const current = handler('headers', { 200: 30, 404: 2, 502: 3 }, 5) + handler('reverse_proxy', { 200: 20, 502: 3 }, 3) +
    handler('file_server', { 200: 10, 404: 2 }, 2) + handler('metrics', { 200: 99 })
  t.strictSame(countsOf(current), counts(35, 3, 2))
  const old = handler('headers', { 200: 30 }, 5, 5) + handler('reverse_proxy', { 200: 20 }, 3, 3) + handler('file_server', { 200: 10 }, 2, 2)
  t.strictSame(countsOf(old), counts(35, 3, 2))
  t.strictSame(countsOf(handler('subroute', {}, 4, 4)), counts(4, 4))
})
