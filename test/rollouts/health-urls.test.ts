import t from 'tap'
import type { HealthCheck } from '../../model/rollout-record.ts'
import { callHealthCheck } from '../../plugins/features/delivery/rollouts/health-check.ts'
import { namesInstances } from '../../plugins/features/delivery/rollouts/health-urls.ts'
import { healthRequests } from '../../plugins/features/delivery/rollouts/health-urls.ts'
import { startEndpoint } from './endpoint.ts'

type Programs = Record<string, string[]>

const origin = 'https://status.test'
const targetOf = (programs: Programs) => ({ ring: '5%', tenant: 'acme/production', programs: new Map(Object.entries(programs)) })
const urlsOf = (path: string, programs: Programs, type: HealthCheck['type'] = 'http') => (
  healthRequests({ url: origin + path, type }, targetOf(programs)).map(({ url }) => url.slice(origin.length)))
const parametersOf = (url: string) => Object.fromEntries(new URL(url, origin).searchParams)
const queriesOf = (query: string, programs: Programs) => (
  urlsOf(`/?${new URLSearchParams({ query })}`, programs, 'prometheus').map((url) => parametersOf(url).query))
const call = (url: string, programs: Programs, timeoutMs = 60_000) => (
  callHealthCheck({ name: 'smoke', type: 'http', headers: {}, url, timeoutMs }, targetOf(programs), new AbortController().signal))
const programsOf = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, at) => [`p${at}`, ['a']]))

t.test('needs instances only for the placeholders that name them', async (t) => {
  for (const url of ['/{name}', '?a={instances}', '?a=%7bhosts%7D']) t.ok(namesInstances({ url }), url)
  // eslint-disable-next-line no-template-curly-in-string
  for (const url of ['/{ring}/{tenant}', '?a=${name}', '?a=%24%7Bname%7D', '/{names}']) t.notOk(namesInstances({ url }), url)
  t.strictSame(urlsOf('/{ring}?a={tenant}&b&c=d+e', {}), ['/5%25?a=acme%2Fproduction&b&c=d+e'])
})

t.test('sends one request for each program only with {name}', async (t) => {
  const programs = { web: ['a.b:1:11', 'a.b:2:22'], api: ['c:/etc/app.env:33', 'web-1'] }
  t.strictSame(queriesOf('up{job="{name}",pod=~"{hosts}"}', programs), ['up{job="web",pod=~"(?:a\\\\.b)"}', 'up{job="api",pod=~"(?:c|web-1)"}'])
  t.strictSame(urlsOf('/?hosts={hosts}', programs).map(parametersOf), [{ hosts: '(?:a\\.b|c|web-1)' }])
})

t.test('keeps a name inside its path segment or parameter', async (t) => {
  for (const name of ['a&b=c#d?e', '%2e%2e', '..;', '{ring}', '$&', "ü '+"]) {
    const url = new URL(urlsOf('/a/{name}/b?name={name}&c=d', { [name]: [] })[0]!, origin)
    t.strictSame(url.pathname.split('/').map(decodeURIComponent), ['', 'a', name, 'b'])
    t.strictSame(parametersOf(url.href), { name, c: 'd' })
  }
  for (const name of ['.', '..', '../admin', 'a\\b']) t.throws(() => urlsOf('/a/{name}/b', { [name]: [] }), /has a slash or only dots/, name)
})

t.test('refuses a placeholder where a name would not stay text', async (t) => {
  const programs = { web: ['a'] }
  for (const query of ['{name}_total', 'up{pod="{hosts}"}', 'label_replace(up, "a", "b", "job", "{name}")', 'up{job="{name}}']) {
    t.throws(() => queriesOf(query, programs), /only in a label matcher/, query)
  }
  t.throws(() => urlsOf('/{instances}', programs), /only in its query/)
  t.throws(() => urlsOf('/?{name}=1', programs), /name of a parameter/)
})

t.test('splits a long list into short URLs that name each instance once', async (t) => {
  const instances = Array.from({ length: 10_000 }, (_, at) => `checkout-${at}:1:12345678`)
  const urls = urlsOf('/?a={instances}', { web: instances })
  t.ok(urls.every((url) => (origin + url).length <= 8000))
  t.strictSame(urls.flatMap((url) => parametersOf(url).a!.slice(3, -1).split('|')), instances)
})

t.test('takes the worst result of all requests, and names its program', async (t) => {
  const url = await startEndpoint(t, (request, response) => {
    response.writeHead(Number(request.url!.slice(1)) || 200).end()
  })
  t.strictSame(await call(`${url}/{name}`, programsOf(20)), { result: 'good' })
  t.strictSame(await call(`${url}/{name}`, { ...programsOf(20), 404: [] }), { result: 'unknown', reason: 'status 404 (program "404")' })
  t.strictSame(await call(`${url}/{name}`, { ...programsOf(20), 404: [], 503: [] }), { result: 'failed', reason: 'status 503 (program "503")' })
})

t.test('sends no request without names, or if it would need too many', async (t) => {
  let requests = 0
  const url = await startEndpoint(t, (_, response) => response.end(String(requests++)))
  const nameless = { result: 'unknown', reason: 'the URL needs the names of instances, but no instance with the values has a name' }
  t.strictSame(await call(`${url}/{name}`, {}), nameless)
  t.strictSame(await call(`${url}/{name}`, { '': ['a'] }), nameless)
  t.strictSame(await call(`${url}/?a={hosts}`, { web: ['', ':1:2'] }), nameless)
  t.strictSame(await call(`${url}/{name}`, programsOf(501)), { result: 'unknown', reason: 'the URL needs more than 500 requests for these instances' })
  t.equal(requests, 0)
})

t.test('stops calling a server that does not respond', async (t) => {
  let requests = 0
  const url = await startEndpoint(t, () => { requests++ })
  t.strictSame(await call(`${url}/{name}`, programsOf(100), 50), { result: 'unknown', reason: 'no response within 50 ms (program "p0")' })
  t.ok(requests <= 8)
})
