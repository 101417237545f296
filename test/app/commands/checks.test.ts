import t from 'tap'
import { startEndpoint } from '../../rollouts/endpoint.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { commandsOf } from '../command.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)
const settings = async () => (await node.get('/cluster/settings')).body
const stored = async (name: string) => (
  (await settings()).healthChecks?.find((check: { name: string }) => check.name === name))

const responses: Record<string, [status: number, body: unknown]> = {
  good: [200, { status: 'success', data: { resultType: 'scalar', result: [1, '1'] } }],
  bad: [200, { status: 'success', data: { resultType: 'scalar', result: [1, '0'] } }],
  empty: [200, { status: 'success', data: { resultType: 'vector', result: [] } }],
  typo: [400, { status: 'error', errorType: 'bad_data', error: `parse error\u001b${'x'.repeat(1000)}` }],
  locked: [401, 's3cret'],
  other: [400, { error: 's3cret' }],
}
const server = await startEndpoint(t, (request, response) => {
  const [, name = ''] = request.url!.split('/')
  if (name === 'down') return void response.destroy()
  const [status, body] = responses[name] ?? [404, '']
  response.writeHead(status).end(JSON.stringify(body))
})
const set = (name: string, ...options: string[]) => changewell('checks', 'set', name, `${server}/${name}`, '--query', 'up', ...options)

t.test('prints the result of a test call, and stores the check', async (t) => {
  const cases = {
    good: /test call: healthy/, bad: /test call: unhealthy \(the query returns 0\)/, empty: /no result. This is normal/,
  }
  for (const [name, stderr] of Object.entries(cases)) {
    matches(t, await set(name, '--strict'), { code: 0, stderr })
    t.ok(await stored(name), name)
  }
  matches(t, await changewell('checks', 'set', 'smoke', `${server}/{name}`, '--strict'), { code: 0, stderr: /status 404. This is normal/ })
})

t.test('warns about a server that is not ready, and fails with --strict', async (t) => {
  const cases = {
    down: /ECONNRESET.*each node can reach/,
    locked: /status 401\..*--headers-file/,
    other: /status 400\..*Check the URL/,
  }
  for (const [name, stderr] of Object.entries(cases)) {
    matches(t, await set(name, '--strict'), { code: 1, stderr })
    t.equal(await stored(name), undefined)
    const result = await set(name)
    matches(t, result, { code: 0, stderr })
    t.notMatch(result.stderr, 's3cret')
    t.ok(await stored(name), name)
  }
})

t.test('refuses an invalid query, and quotes only the start of the error', async (t) => {
  matches(t, await set('typo'), { code: 1, stderr: /invalid: status 400: parse error x{188}\. Nothing was stored/ })
  const misplaced = await changewell('checks', 'set', 'typo', `${server}/good`, '--query', 'up{pod="{hosts}"}')
  matches(t, misplaced, { code: 1, stderr: /only in a label matcher such as instance=~"\{hosts\}"/ })
  t.equal(await stored('typo'), undefined)
})

t.test('uses plain HTTP to another host only with --allow-http', async (t) => {
  // This address reaches the local server, but is not a loopback address.
  const url = `${server.replace('127.0.0.1', '0.0.0.0')}/good`
  matches(t, await changewell('checks', 'set', 'plain', url), { code: 1, stderr: /add --allow-http/ })
  const check = { name: 'plain', url }
  matches(t, (await node.post('/cluster/health-checks/test', check)).body, { code: 'INVALID_FIELD', field: '/url' })
  matches(t, (await node.put('/cluster/settings', { healthChecks: [check] })).body, { field: '/healthChecks/0/url' })
  matches(t, (await node.put('/cluster/settings', { webhooks: [{ ...check, allowHttp: true }] })).body, { code: 'INVALID_FIELD' })
  matches(t, await changewell('checks', 'set', 'plain', url, '--allow-http'), { code: 0, stderr: /test call: healthy/ })
  matches(t, await stored('plain'), { url, allowHttp: true })
})

t.test('applies only one of two updates with the same entity tag', async (t) => {
  const condition = { 'if-match': (await node.get('/cluster/settings')).headers.etag as string }
  const results = await Promise.all([1, 2].map((historyDays) => node.put('/cluster/settings', { historyDays }, condition)))
  t.strictSame(results.map(({ status }) => status).sort(), [200, 412])
  t.equal((await settings()).historyDays, results.findIndex(({ status }) => status === 200) + 1)
})

t.test('accepts a percentage as a default stage', async (t) => {
  await node.post('/tenants', { name: 'acme' })
  matches(t, await changewell('rollouts', 'defaults', 'acme', '5%:1m'), { code: 0, stdout: 'acme\t5%:1m\n' })
})
