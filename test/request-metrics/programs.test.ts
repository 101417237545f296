/* Sends known requests to real programs, and compares them with the counts of a meter. */
import { writeFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { once } from 'node:events'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { test, type Test } from 'tap'
import { RequestMeter } from '../../cli/commands/agent/requests/meter.ts'
import type { RequestCounts } from '../../model/requests.ts'
import { instrumentedGo, instrumentedNode, instrumentedPython, instrumentedSpring, programPath } from '../prepare/instrumented.ts'
import { startInBackground, type Background } from '../support/background.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { javaOptions } from '../support/maven.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { portOf } from '../tls/https.ts'
import { counts } from './pages.ts'

interface Program {
  words: string[]
  skip: string | false
  family: string
  variables?: NodeJS.ProcessEnv
  metricsPath?: string
}

const node = (file: string, variables = {}) => ({
  words: [process.execPath, programPath(file)],
  skip: instrumentedNode.missing,
  variables: { NODE_PATH: instrumentedNode.path('node_modules'), NODE_OPTIONS: '', ...variables },
})
const python = (file: string) => ({
  words: ['python3', '-B', programPath(file)], skip: instrumentedPython.missing, variables: { PYTHONPATH: instrumentedPython.folder },
})
const go = (library: string) => ({ words: [instrumentedGo.path('shop'), library], skip: instrumentedGo.missing })
const spring = (...properties: string[]) => ({
  words: ['java', ...javaOptions, '-cp', `${instrumentedSpring.path('classes')}:${instrumentedSpring.path('*')}`, 'shop.Shop',
    '--server.address=127.0.0.1', '--server.port=${PORT}', '--management.endpoints.web.exposure.include=prometheus', ...properties], // eslint-disable-line no-template-curly-in-string
  skip: instrumentedSpring.missing,
  family: 'http_server_requests_seconds',
  metricsPath: '/actuator/prometheus',
})

const programs: Record<string, Program> = {
  'Spring Boot': spring(),
  'Spring Boot with a bucket': spring('--management.metrics.distribution.slo.http.server.requests=1s'),
  'fastify-metrics': { ...node('fastify.cjs'), family: 'http_request_duration_seconds' },
  promhttp: { ...go('promhttp'), family: 'http_requests_total' },
  FastAPI: { ...python('with_fastapi.py'), family: 'http_requests_total' },
  Flask: { ...python('with_flask.py'), family: 'flask_http_request_duration_seconds' },
  Django: { ...python('with_django.py'), family: 'django_http_responses_total_by_status_view_method_total' },
  'OpenTelemetry for Go': { ...go('opentelemetry'), family: 'http_server_request_duration_seconds' },
  'OpenTelemetry with the old conventions': { ...node('opentelemetry.cjs'), family: 'http_server_duration' },
  'OpenTelemetry with both conventions': {
    ...node('opentelemetry.cjs', { OTEL_SEMCONV_STABILITY_OPT_IN: 'http/dup' }), family: 'http_server_request_duration',
  },
}

const paths = [200, 200, 200, 201, 404, 429, 500, 503, 503].map((code) => `/status/${code}`).concat('/slow')
const expected = counts(10, 3, 2, 1)

/** Uses a new connection, so that each worker gets requests. */
function send (port: number, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path, agent: false }, (response) => response.resume().on('end', resolve))
      .on('error', reject)
  })
}

async function watch (program: Background, url: string) {
  const notices: string[] = []
  const meter = new RequestMeter({ url, ignoredPaths: ['/up'], onNotice: (level, text) => notices.push(`${level}: ${text}`) })
  await program.waitFor(() => meter.scrape().then(() => meter.counts !== undefined), 'the first page')
  return { meter, notices }
}

async function start (t: Test, { words, variables, metricsPath = '/metrics' }: Omit<Program, 'family'>) {
  const port = await freePort()
  const env = { ...process.env, ...variables, PORT: String(port) }
  const program = startInBackground(t, words[0]!, words.slice(1), { env })
  return { port, ...await watch(program, `http://127.0.0.1:${port}${metricsPath}`) }
}

/** A program can count a request after its response. */
async function expectCounts (t: Test, meter: RequestMeter, wanted: RequestCounts): Promise<void> {
  await waitFor(() => meter.scrape().then(() => isDeepStrictEqual(meter.counts, wanted)), 'the counts', 10).catch(() => {})
  await meter.scrape()
  t.strictSame(meter.counts, wanted)
}

for (const [name, program] of Object.entries(programs)) {
  test(`counts the requests of ${name}`, { skip: program.skip }, async (t) => {
    const { port, meter, notices } = await start(t, program)
    t.strictSame(meter.counts, counts(0))
    for (const path of ['/health', '/up', ...paths]) await send(port, path)
    await expectCounts(t, meter, expected)
    matches(t, notices.filter((text) => !text.endsWith('no requests yet')), [containing(`info: counting requests with ${program.family} from`)])
  })
}

test('warns of the workers of a Node.js cluster, and invents no failure', { skip: instrumentedNode.missing }, async (t) => {
  const { port, meter, notices } = await start(t, node('fastify.cjs', { WORKERS: '3' }))
  await send(port, '/status/500')
  let failed = 0
  await waitFor(async () => {
    await send(port, '/status/200')
    // The connections of `fetch` stay open, so some workers are busier.
    for (let i = 0; i < 5; i++) await (await fetch(`http://127.0.0.1:${port}/status/200`)).text()
    await meter.scrape()
    failed = Math.max(failed, meter.counts?.failed ?? 0)
    return notices.some((text) => text.includes('several workers'))
  }, 'the warning')
  t.ok(failed <= 1, `${failed} requests have failed`)
  t.equal(meter.counts, undefined)
})

for (const [name, host] of [['any host', ''], ['one host', '127.0.0.1']]) {
  test(`counts the requests of Caddy for ${name}, also after a reload`, { skip: without('caddy') }, async (t) => {
    const upstream = createServer(({ url }, response) => {
      if (url === '/slow') setTimeout(() => response.end(), 1200)
      else response.writeHead(Number(url!.slice(-3))).end()
    })
    await once(upstream.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => { upstream.close().closeAllConnections() })
    const [port, admin, closed] = [await freePort(), await freePort(), await freePort()]
    const caddyfile = (version: number): string => `{
      admin 127.0.0.1:${admin}
      servers {
        metrics
      }
    }
    http://${host}:${port} {
      bind 127.0.0.1
      header X-Version ${version}
      encode gzip
      respond /fixed 200
      reverse_proxy /down 127.0.0.1:${closed}
      reverse_proxy 127.0.0.1:${portOf(upstream)}
    }\n`
    const folder = tempDir(t)
    writeFileSync(join(folder, 'Caddyfile'), caddyfile(1))
    const program = startInBackground(t, 'caddy', ['run'], { cwd: folder, env: { PATH: process.env.PATH, HOME: folder } })
    await program.waitFor(() => program.output().includes('serving initial configuration'), 'the start of Caddy')
    const { meter, notices } = await watch(program, `http://127.0.0.1:${admin}/metrics`)
    for (const path of [...paths, '/fixed', '/down']) await send(port, path)
    await expectCounts(t, meter, counts(12, 4, 2, 1))

    const headers = { 'content-type': 'text/caddyfile', origin: `http://127.0.0.1:${admin}` }
    t.equal((await fetch(`http://127.0.0.1:${admin}/load`, { method: 'POST', headers, body: caddyfile(2) })).status, 200)
    for (const path of ['/fixed', '/down']) await send(port, path)
    await expectCounts(t, meter, counts(14, 5, 2, 1))
    t.strictSame(notices.filter((text) => text.startsWith('warn')), [])
  })
}
