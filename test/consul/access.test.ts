import pino from 'pino'
import { test } from 'tap'
import { basic, bearer, files, tokenOf } from '../auth/files.ts'
import { secure } from '../auth/secured.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { Kv, share, waitForWaiters } from './kv.ts'

const rights = (...tenants: string[]): object => ({ read: tenants, write: tenants })
const identities = {
  root: rights('*'),
  acme: rights('acme'),
  production: rights('acme/production'),
  staging: rights('acme/staging'),
  both: rights('acme/staging', 'initech'),
  reader: { read: ['acme/production'] },
  writer: { write: ['acme/production'] },
}

for (const consulTenant of ['acme/production', '']) {
  test(`access to the Consul API with CHANGEWELL_CONSUL_TENANT=${consulTenant}`, async (t) => {
    const { config, write } = files(t, { tokens: Object.keys(identities), users: ['staging'], policy: { identities } })
    const log: string[] = []
    const logger = pino({ level: 'trace' }, { write: (line) => log.push(line) })
    const node = await startNode(t, { ...config, consulTenant, allowedOrigins: 'https://tool.example' }, logger)
    const as = (name: string, headers = {}): Kv => new Kv(node.url, { 'x-consul-token': tokenOf(name), ...headers })
    for (const name of ['acme', 'acme/production', 'acme/staging']) await node.post('/tenants', { name }, bearer('root'))
    await share(node, 'config', { name: 'default' }, bearer('root'))
    for (const name of ['production', 'staging']) await as(name).put('config/name', name)

    await t.test('selects the tenant of the setting, or else the only tenant of the token', async (t) => {
      const results: Record<string, string> = {}
      for (const name of Object.keys(identities)) {
        const { status, body } = await as(name).get('config/name?raw')
        results[name] = status === 200 ? body : `${status} ${body.code}`
      }
      const common = { production: 'production', staging: 'staging', reader: 'production', writer: '403 FORBIDDEN' }
      t.strictSame(results, consulTenant === ''
        ? { ...common, root: '403 CONSUL_DISABLED', acme: 'default', both: '403 CONSUL_DISABLED' }
        : { ...common, root: 'production', acme: 'production', both: '403 FORBIDDEN' })
    })

    await t.test('skips a repeated write only for a caller who may read the value', async (t) => {
      const before = node.app.database.revision
      await as('production').put('config/name', 'production')
      t.equal(node.app.database.revision, before)
      await as('writer').put('config/name', 'production')
      t.equal(node.app.database.revision, before + 1)
      t.equal((await as('reader').send('PUT', 'config/name', 'production')).status, 403)
    })

    await t.test('accepts a token in the query and in both headers, and a password', async (t) => {
      const token = tokenOf('staging')
      t.equal((await new Kv(node.url).get(`config/name?raw&token=${token}`)).body, 'staging')
      for (const headers of [bearer('staging'), basic('staging'), { ...basic('proxy'), 'x-consul-token': token }]) {
        t.equal((await new Kv(node.url, headers).get('config/name?raw&token=')).body, 'staging')
      }
      t.equal((await node.get(`/whoami?token=${token}`, { 'x-consul-token': token })).status, 401, 'other routes ignore them')
    })

    await t.test('rejects callers without permission, also for missing keys', async (t) => {
      const before = await node.revision()
      const responses = [
        await new Kv(node.url).get('missing?recurse'),
        await as('unknown').get('missing'),
        await as('reader').send('PUT', 'config/name', 'x'),
        await as('reader').send('DELETE', 'missing'),
        await as('writer').send('PUT', 'config/name?cas=1', 'x'),
        await as('writer').send('DELETE', 'config/name?cas=1'),
      ]
      t.strictSame(responses.map(({ status }) => status), [401, 401, 403, 403, 403, 403])
      t.equal(await node.revision(), before)
    })

    await t.test('records the author', async (t) => {
      await as('writer').put('config/new', '1')
      await as('production').delete('config/new')
      const { body } = await node.get(`/changes?since=${await node.revision() - 2}`, bearer('root'))
      matches(t, body.changes, [{ type: 'put', author: 'writer' }, { type: 'delete', author: 'production' }])
    })

    await t.test('rejects requests from web pages of other origins', async (t) => {
      for (const headers of [{ origin: 'https://shop.example' }, { origin: 'null' }, { 'sec-fetch-site': 'cross-site' }, { 'sec-fetch-site': 'same-site' }]) {
        for (const method of ['GET', 'PUT', 'DELETE']) {
          matches(t, await as('staging', headers).send(method, 'config/name'), { status: 403, body: { code: 'ORIGIN_NOT_ALLOWED' } })
        }
      }
      for (const headers of [{ origin: 'https://tool.example', 'sec-fetch-site': 'cross-site' }, { 'sec-fetch-site': 'none' }]) {
        t.equal((await as('staging', headers).get('config/name?raw')).body, 'staging')
      }
    })

    await t.test('serves a raw value so that a browser does not run it', async (t) => {
      await as('staging').put('config/page', '<script>alert(1)</script>')
      const { headers } = await as('staging').get('config/page?raw')
      matches(t, Object.fromEntries(headers), { 'content-type': /^text\/plain/, 'x-content-type-options': 'nosniff', 'content-security-policy': /sandbox/ })
    })

    await t.test('ends a blocking query when its token is revoked', async (t) => {
      const blocked = as('staging').get(`config/?recurse&index=${await node.revision()}`)
      await waitForWaiters(node)
      write('tokens', `${tokenOf('root')} root\n`)
      await node.app.access.reload()
      t.equal((await blocked).status, 401)
    })

    await t.test('logs no token', async (t) => {
      for (const path of ['%ff?', 'k?index=%ff&', 'k?acquire&', '../txn?', 'k?']) await as('root').get(`${path}token=${tokenOf('root')}`)
      t.ok(log.some((line) => line.includes('/v1/kv/%ff')))
      t.strictSame(log.filter((line) => line.includes(tokenOf(''))), [])
    })
  })
}

test('rejects an anonymous request with the host name of a web page', async (t) => {
  const node = await startNode(t, { consulTenant: 'acme' })
  t.equal((await node.put('/v1/kv/k', '1', { host: 'shop.example' })).body.code, 'HOST_NOT_ALLOWED')
})

test('selects the tenant of a replicated token, unless its rights are a pattern', async (t) => {
  const { node, admin } = await secure(t)
  await node.post('/tenants', { name: 'shop' }, admin)
  const withRights = async (name: string, tenant: string): Promise<Kv> => {
    const { body } = await node.post('/tokens', { name, read: [tenant], write: [tenant] }, admin)
    return new Kv(node.url, { 'x-consul-token': body.secret })
  }
  const kv = await withRights('one', 'shop')
  await kv.put('web/port', '80')
  t.equal((await node.get('/tenants/shop/collections/web/keys/port', admin)).body.data, 80)
  t.equal((await (await withRights('many', 'shop/*')).get('web/port')).body.code, 'CONSUL_DISABLED')
})
