import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type Test } from 'tap'
import { openCall } from '../../cli/api/call.ts'
import { StreamReader } from '../feeds/stream-reader.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { startNginx } from '../support/proxies.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { UploadClient } from '../uploads/upload-client.ts'
import { nginxExample } from './examples.ts'

const skip = without('nginx')

/**
 * Starts nginx with the configuration from the documentation, and returns the URL of the node behind nginx.
 *
 * @param directives additional directives for the `http` block
 */
async function startDocumentedNginx (t: Test, nodeUrl: string, directives = ''): Promise<string> {
  const url = await startNginx(t, (port) => directives + nginxExample(nodeUrl, port))
  return `${url}/config`
}

function send (method: string, url: string | URL, body?: unknown): Promise<Response> {
  if (body === undefined) return fetch(url, { method })
  return fetch(url, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
}

test('sends the outcomes of an upload through nginx while the request is open', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const client = new UploadClient(await startDocumentedNginx(t, node.url))
  for (let count = 1; count <= 3; count++) {
    await client.send([{ data: count }])
    await client.waitForOutcomes(count)
  }
  t.equal((await client.finish()).length, 3)
})

test('returns URLs that work with a path prefix in nginx', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const url = await startDocumentedNginx(t, node.url)

  await t.test('on the start page', async (t) => {
    const page = await fetch(`${url}/`, { headers: { accept: 'text/html' } })
    matches(t, page, { status: 200, url: `${url}/documentation` })
    const { links } = await (await fetch(`${url}/`)).json() as { links: Record<string, string> }
    for (const link of Object.values(links)) t.equal((await fetch(new URL(link, `${url}/`))).status, 200, link)
  })

  await t.test('in Location headers', async (t) => {
    const requests: Array<[method: string, path: string, body: object, location: string]> = [
      ['POST', '/tenants', { name: 'acme/eu' }, '/tenants/acme%2Feu'],
      ['POST', '/tenants/acme%2Feu/collections', { name: 'a/b' }, '/tenants/acme%2Feu/collections/a%2Fb'],
      ['POST', '/changes?ack=leader', { data: 1 }, '/receipts/'],
      ['PUT', `${keysPath}/size?ack=queue`, { data: 1 }, '/receipts/'],
    ]
    for (const [method, path, body, expected] of requests) {
      const response = await send(method, url + path, body)
      const location = new URL(response.headers.get('location')!, response.url)
      t.ok(location.href.startsWith(url + expected), `${method} ${path}: ${location}`)
      t.equal((await fetch(location)).status, 200)
    }
  })

  await t.test('in Link headers', async (t) => {
    const linkOf = (response: Response): URL => new URL(/^<([^>]+)>/.exec(response.headers.get('link')!)![1]!, response.url)
    for (const path of ['/changes?since=1&limit=1', '/changes', '/tenants/acme/changes?limit=1']) {
      const next = linkOf(await fetch(url + path))
      t.ok(next.href.startsWith(`${url}${path.split('?')[0]}?`), next.href)
      t.equal((await fetch(next)).status, 200)
    }
    await send('PUT', `${url}/cluster/settings`, { historyChanges: 1 })
    for (let count = 0; count < 3; count++) await send('POST', `${url}/changes`, { data: 'x' })
    await waitFor(() => node.app.database.firstRevision > 2, 'the history to be trimmed')
    for (const path of ['/changes?since=0', '/changes/1']) {
      t.equal(linkOf(await fetch(url + path)).href, `${url}/snapshot`)
    }
  })

  await t.test('on the documentation pages', async (t) => {
    for (const path of ['/documentation', '/documentation/']) {
      const html = await (await fetch(url + path)).text()
      const assets = [...html.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, asset]) => new URL(asset!, url + path))
      t.ok(assets.length > 5)
      for (const asset of assets) t.equal((await fetch(asset)).status, 200, asset.href)
    }
    for (const path of ['/openapi.json', '/documentation/json']) {
      const response = await fetch(url + path)
      t.equal(response.status, 200)
      const { servers } = await response.json() as { servers: Array<{ url: string }> }
      t.strictSame(servers.map((server) => new URL(server.url, response.url).href), [`${url}/`])
    }
  })

  await t.test('in commands', async (t) => {
    t.equal((await (await openCall(url))('GET', '/cluster')).status, 200)
  })
})

test('changes only the requested key through nginx', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const keys = `${await startDocumentedNginx(t, node.url)}${keysPath}`
  t.equal((await send('PUT', `${keys}/colour`, { data: 'red' })).status, 201)
  for (const key of ['/colour', './colour', 'drafts/../colour', 'a//b', '%2F', '?x=1', 'é b']) {
    const url = `${keys}/${encodeURIComponent(key)}`
    t.equal((await send('DELETE', url)).status, 404, key)
    t.equal((await send('PUT', url, { data: key })).status, 201, key)
    t.equal((await (await fetch(`${url}?consistency=local`)).json() as { data: string }).data, key)
  }
  t.equal((await (await fetch(`${keys}/colour`)).json() as { data: string }).data, 'red')
})

test('accepts the entity tag of a response that nginx has compressed', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const url = await startDocumentedNginx(t, node.url, 'gzip on; gzip_types application/json; gzip_min_length 1;')
  const key = `${url}${keysPath}/colour`
  await send('PUT', key, { data: 'red' })
  const tag = (await fetch(key)).headers.get('etag')!
  t.equal(tag, 'W/"3"')
  t.equal((await fetch(key, { headers: { 'if-none-match': tag } })).status, 304)
  t.equal((await fetch(key, { method: 'DELETE', headers: { 'if-match': tag } })).status, 200)
})

test('streams changes through nginx without delay', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const url = await startDocumentedNginx(t, node.url)
  for (const framing of ['sse', 'ndjson'] as const) {
    const reader = await StreamReader.open(t, `${url}/changes?since=now`, { framing })
    const { revision } = (await node.post('/changes', { data: 1 })).body
    await t.resolves(waitFor(() => reader.changes.at(-1)?.revision === revision, `the change as ${framing}`))
  }
})

test('sends a write only once through nginx if the node closes the connection', { skip }, async (t) => {
  const requests: string[] = []
  const server = createServer((request, response) => {
    requests.push(`${request.method} ${request.url}`)
    if (request.url === '/first') response.end()
    else request.socket.destroy()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  const url = await startDocumentedNginx(t, `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  for (const method of ['PUT', 'DELETE']) {
    // nginx retries a request on a reused connection even if there is only one node.
    await (await fetch(`${url}/first`)).text()
    t.equal((await send(method, `${url}/second`)).status, 502)
  }
  t.strictSame(requests, ['GET /first', 'PUT /second', 'GET /first', 'DELETE /second'])
})
