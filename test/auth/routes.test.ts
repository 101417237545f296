import type { FastifyInstance, HTTPMethods } from 'fastify'
import { test, type Test } from 'tap'
import { bearer, files } from './files.ts'
import { matches } from '../support/matches.ts'
import { buildNode, startNode } from '../support/node.ts'

const policy = {
  identities: {
    reader: { read: ['acme'] },
    writer: { write: ['acme'] },
    other: { read: ['initech'], write: ['initech'] },
    all: { read: ['*'], write: ['*'] },
    ops: { admin: true },
    prometheus: { metrics: true },
    auditor: { audit: true },
    none: {},
  },
}

type Identity = keyof typeof policy.identities | 'anonymous'

const identities = ['anonymous', ...Object.keys(policy.identities)] as Identity[]
const data: Identity[] = ['reader', 'writer', 'other', 'all']

const open = identities
const any = [...data, 'ops', 'prometheus', 'auditor'] as Identity[]
const admin: Identity[] = ['ops']
const audit: Identity[] = ['ops', 'auditor']
const readsAcme: Identity[] = ['reader', 'all']
const writesAcme: Identity[] = ['writer', 'all']
/** All callers that can read at least one tenant. Other tests check that a response contains only the visible data. */
const readsSomething: Identity[] = ['reader', 'other', 'all']
const writesSomething: Identity[] = ['writer', 'other', 'all']

interface Case {
  allowed: Identity[]
  /** Path of the request, if it differs from the path of the route. */
  url?: string
  body?: object
  /** Media type of the body, if it is not `application/json`. */
  type?: string
}

const acme = '/tenants/acme'
const settings = `${acme}/collections/settings`
const member = '/cluster/members/0123456789abcdef'
const lease = '/leases/0123456789abcdef'
const id = '/cluster/members/:id'
const nodes = '/tenants/_system/collections/nodes/keys'
const put = { tenant: 'acme', data: 1 }
const putKey = { ...put, collection: 'settings', key: 'imported' }

/**
 * The callers that are allowed to send each request. The requests use the tenant `acme`. Requests that
 * would change the cluster have an invalid body, so an allowed caller gets a validation error.
 */
const table: Record<string, Case[]> = {
  'GET /': [{ allowed: open }],
  'GET /console/:file': [{ allowed: open, url: '/console/main.js' }],
  'GET /docs': [{ allowed: open }],
  'GET /docs/*': [{ allowed: open, url: '/docs/start/undo' }],
  'GET /livez': [{ allowed: open }],
  'GET /readyz': [{ allowed: open }],
  'GET /health': [{ allowed: open }],
  'PUT /health': [{ allowed: admin, body: { up: true } }],
  'GET /metrics': [{ allowed: ['prometheus'] }],
  'GET /openapi.json': [{ allowed: open }],
  'GET /documentation': [{ allowed: open }],
  'GET /documentation/*': [{ allowed: open, url: '/documentation/static/swagger-ui.css' }],
  'GET /documentation/errors': [{ allowed: open }],

  'GET /changes': [
    { allowed: readsSomething },
    { allowed: readsAcme, url: '/changes?tenant=acme' },
    { allowed: readsAcme, url: '/changes?tenant=1' },
    { allowed: ['all'], url: '/changes?tenant=nothing' },
  ],
  'GET /changes/:revision': [{ allowed: readsAcme, url: '/changes/1' }, { allowed: ['other', 'all'], url: '/changes/3' }],
  'POST /changes': [
    { allowed: writesAcme, body: put },
    { allowed: writesAcme, body: { changes: [put] } },
    { allowed: ['all'], body: { data: 'without tenant' } },
    { allowed: ['all'], body: { changes: [put, { ...put, tenant: 'initech' }] } },
    { allowed: ['all'], body: { changes: [put, { data: 'without tenant' }] } },
  ],
  'POST /transactions': [
    { allowed: writesAcme, body: { then: [put] } },
    { allowed: ['all'], body: { then: [put], else: [{ ...put, tenant: 'initech' }] } },
    { allowed: ['all'], body: { compare: [{ tenant: 'acme', collection: 'settings', key: 'k', revision: 0 }], then: [put] } },
  ],
  'POST /leases': [{ allowed: writesSomething, body: { ttlSeconds: 600 } }],
  'GET /leases': [{ allowed: any }],
  'GET /leases/:id': [{ allowed: any, url: lease }],
  'POST /leases/:id/renew': [{ allowed: writesSomething, url: `${lease}/renew` }],
  'DELETE /leases/:id': [{ allowed: any, url: lease }],
  'POST /imports': [
    { allowed: writesAcme, body: { changes: [putKey] } },
    { allowed: ['reader', ...writesAcme], body: { changes: [putKey], dryRun: true } },
    { allowed: ['all'], body: { changes: [putKey], propose: true } },
    { allowed: readsAcme, body: { changes: [{ ...putKey, ifRevision: 0 }], dryRun: true } },
    { allowed: writesAcme, body: { changes: [{ type: 'collection-update', tenant: 'acme', collection: 'none', shared: true }] } },
    { allowed: ['all'], body: { changes: [{ type: 'collection-update', tenant: 'acme', collection: 'none', pattern: '*', schema: true }] } },
    { allowed: writesAcme, body: { changes: [{ type: 'collection-delete', tenant: 'acme', collection: 'none' }] } },
    { allowed: ['all'], body: { changes: [{ type: 'tenant-delete', tenant: 'acme' }] } },
    { allowed: ['all'], body: { changes: [putKey, { type: 'tenant-create', tenant: 'initech' }] } },
  ],
  // Requires the read role on both tenants too, because the response contains their values.
  'POST /promotions': [
    { allowed: ['all'], body: { from: 'initech', to: 'acme', dryRun: true } },
    { allowed: ['all'], body: { from: 'acme', to: 'initech', dryRun: true } },
    { allowed: ['other', 'all'], body: { from: 'initech', to: 'initech' } },
  ],
  'POST /tenants/:tenant/collections/:collection/reach': [{ allowed: readsAcme, url: `${settings}/reach`, body: { keys: ['k'] } }],
  // Requires the admin role, and the read role for the data.
  'GET /backup': [{ allowed: [] }],
  'GET /snapshot': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/snapshot?tenant=acme' }],

  'GET /usage': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/usage?tenant=acme' }],
  'GET /tenants': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/tenants?parent=acme' }],
  'POST /tenants': [{ allowed: writesAcme, body: { name: 'acme/new' } }, { allowed: ['all'], body: { name: 'globex' } }],
  'GET /tenants/:tenant': [{ allowed: readsAcme, url: acme }, { allowed: readsAcme, url: `${acme}%2Fnothing` }, { allowed: ['all'], url: '/tenants/9' }],
  'PUT /tenants/:tenant': [
    { allowed: ['all'], url: acme, body: { name: 'acme' } },
    { allowed: writesAcme, url: `${acme}%2Fnothing`, body: { name: 'acme/new' } },
    { allowed: ['all'], url: `${acme}%2Fnothing`, body: { name: 'hooli/new' } },
  ],
  'DELETE /tenants/:tenant': [{ allowed: writesAcme, url: `${acme}%2Fnothing` }, { allowed: ['all'], url: acme }],
  'GET /tenants/:tenant/changes': [{ allowed: readsAcme, url: `${acme}/changes` }],
  'GET /consumers': [{ allowed: readsSomething }],
  'GET /tenants/:tenant/consumers': [{ allowed: readsAcme, url: `${acme}/consumers` }],
  'GET /tenants/:tenant/failing-programs': [{ allowed: readsAcme, url: `${acme}/failing-programs` }],
  'POST /tenants/:tenant/consumers': [{ allowed: readsAcme, url: `${acme}/consumers`, body: { name: 'web', revision: 1 } }],
  'POST /verdicts': [
    { allowed: readsAcme, body: { tenants: ['acme'], since: 3, until: 4 } },
    { allowed: readsAcme, body: { tenants: ['1', 'acme/nothing'], since: 3, until: 4 } },
    { allowed: ['all'], body: { tenants: ['acme', 'initech'], since: 3, until: 4 } },
    { allowed: ['all'], body: { tenants: ['9'], since: 3, until: 4 } },
  ],
  'GET /tenants/:tenant/collections': [{ allowed: readsAcme, url: `${acme}/collections` }],
  'POST /tenants/:tenant/collections': [{ allowed: writesAcme, url: `${acme}/collections`, body: { name: 'settings' } }],
  'GET /tenants/:tenant/collections/:collection': [{ allowed: readsAcme, url: settings }],
  'DELETE /tenants/:tenant/collections/:collection': [{ allowed: writesAcme, url: settings }],
  'PUT /tenants/:tenant/collections/:collection/sharing': [{ allowed: writesAcme, url: `${settings}/sharing` }],
  'DELETE /tenants/:tenant/collections/:collection/sharing': [{ allowed: writesAcme, url: `${settings}/sharing` }],
  'GET /tenants/:tenant/collections/:collection/keys': [{ allowed: readsAcme, url: `${settings}/keys` }],
  'GET /tenants/:tenant/collections/:collection/keys/:key': [{ allowed: readsAcme, url: `${settings}/keys/k` }],
  'PUT /tenants/:tenant/collections/:collection/keys/:key': [{ allowed: writesAcme, url: `${settings}/keys/k`, body: { data: 1 } }],
  'DELETE /tenants/:tenant/collections/:collection/keys/:key': [{ allowed: writesAcme, url: `${settings}/keys/none` }],
  // Requires the read role too, because errors reveal the value.
  'PATCH /tenants/:tenant/collections/:collection/keys/:key': [
    { allowed: ['all'], url: `${settings}/keys/k`, body: { a: 1 }, type: 'application/merge-patch+json' },
  ],
  'GET /tenants/:tenant/collections/:collection/keys/:key/text': [{ allowed: readsAcme, url: `${settings}/keys/k/text` }],
  'PUT /tenants/:tenant/collections/:collection/keys/:key/text': [{ allowed: writesAcme, url: `${settings}/keys/k/text`, body: {}, type: 'text/plain' }],
  'GET /tenants/:tenant/collections/:collection/keys/:key/history': [{ allowed: readsAcme, url: `${settings}/keys/k/history` }],
  'POST /tenants/:tenant/collections/:collection/keys/:key/check': [{ allowed: writesAcme, url: `${settings}/keys/k/check`, body: { data: 1 } }],
  'GET /tenants/:tenant/collections/:collection/schemas': [{ allowed: readsAcme, url: `${settings}/schemas` }],
  'GET /tenants/:tenant/collections/:collection/schemas/:pattern': [{ allowed: readsAcme, url: `${settings}/schemas/k` }],
  // The check of the existing values requires the read role too.
  'PUT /tenants/:tenant/collections/:collection/schemas/:pattern': [
    { allowed: ['all'], url: `${settings}/schemas/k`, body: { schema: true } },
    { allowed: ['all'], url: `${settings}/schemas/k?force=true&dryRun=true`, body: { schema: true } },
    { allowed: writesAcme, url: `${settings}/schemas/k?force=true`, body: { schema: true } },
  ],
  'DELETE /tenants/:tenant/collections/:collection/schemas/:pattern': [{ allowed: writesAcme, url: `${settings}/schemas/none` }],
  'GET /tenants/:tenant/history': [{ allowed: readsAcme, url: `${acme}/history` }],
  'GET /tenants/:tenant/rollouts': [{ allowed: readsAcme, url: `${acme}/rollouts` }],
  // Requires the read role too, because the response contains current values.
  'POST /tenants/:tenant/revert': [{ allowed: ['all'], url: `${acme}/revert`, body: { revision: 2, dryRun: true } }],
  'POST /changes/:revision/undo': [{ allowed: ['all'], url: '/changes/2/undo', body: { dryRun: true } }],

  'DELETE /proposals/:id': [{ allowed: admin, url: '/proposals/99' }],
  // test/proposals checks the roles for each proposal.
  'GET /proposals': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/proposals?tenant=acme' }],
  'GET /proposals/events': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/proposals/events?tenant=1' }],
  'GET /rollouts': [{ allowed: readsSomething }, { allowed: readsAcme, url: '/rollouts?tenant=acme' }],
  ...Object.fromEntries([
    'GET /proposals/:id', 'GET /proposals/:id/effects', 'GET /rollouts/:id',
    ...['approve', 'reject', 'withdraw', 'renew'].map((action) => `POST /proposals/:id/${action}`),
    ...['pause', 'resume', 'abort', 'finish'].map((action) => `POST /rollouts/:id/${action}`),
  ].map((route) => [route, [{
    allowed: readsSomething, url: route.split(' ')[1]!.replace(':id', '99'), ...route.startsWith('POST') && { body: {} },
  }]])),

  // test/protection checks the role `approve`.
  'GET /protections': [{ allowed: any }],
  'PUT /tenants/:tenant/protection': [{ allowed: admin, url: `${acme}/protection`, body: {} }],
  'DELETE /tenants/:tenant/protection': [{ allowed: admin, url: `${acme}/protection` }],
  'PUT /tenants/:tenant/freeze': [{ allowed: writesAcme, url: `${acme}/freeze`, body: { reason: 'r' } }],
  'DELETE /tenants/:tenant/freeze': [{ allowed: writesAcme, url: `${acme}/freeze` }],

  'GET /tenants/:tenant/marks/:kind': [{ allowed: readsAcme, url: `${acme}/marks/git` }],
  'GET /tenants/:tenant/left-out': [{ allowed: readsAcme, url: `${acme}/left-out` }],
  'DELETE /tenants/:tenant/marks/:kind': [{ allowed: writesAcme, url: `${acme}/marks/git` }],
  'PUT /tenants/:tenant/marks/:kind': [{ allowed: writesAcme, url: `${acme}/marks/git`, body: { ifVersion: 99, parts: [] } }],

  'GET /receipts/:id': [{ allowed: any, url: '/receipts/none' }],
  'GET /queue': [{ allowed: admin }],
  'GET /locks': [{ allowed: admin }],
  'GET /v1/kv/*': [{ allowed: ['reader', 'other', 'all'], url: '/v1/kv/settings/k' }],
  'PUT /v1/kv/*': [{ allowed: ['writer', 'other', 'all'], url: '/v1/kv/settings/k?flags=none' }],
  'DELETE /v1/kv/*': [{ allowed: ['writer', 'other', 'all'], url: '/v1/kv/settings/none' }],
  'GET /v1/agent/self': [{ allowed: any }],
  'GET /v1/status/leader': [{ allowed: open }],

  'GET /cluster': [{ allowed: any }],
  'GET /whoami': [{ allowed: any }],
  'GET /access': [{ allowed: audit }],
  'POST /auth/enable': [{ allowed: admin, body: { nothing: 1 } }],
  'GET /auth': [{ allowed: audit }],
  'POST /auth/enforce': [{ allowed: admin, body: { nothing: 1 } }],
  'GET /tokens': [{ allowed: any }],
  'POST /tokens': [{ allowed: any, body: {} }],
  'POST /tokens/:name/rotate': [{ allowed: any, url: '/tokens/none/rotate', body: {} }],
  'DELETE /tokens/:name': [{ allowed: any, url: '/tokens/none' }],
  'GET /tenants/:tenant/recipients': [{ allowed: ['reader', 'writer', 'all', 'ops'], url: `${acme}/recipients` }],
  'PUT /tenants/:tenant/recipients/:name': [{ allowed: admin, url: `${acme}/recipients/none`, body: {} }],
  'DELETE /tenants/:tenant/recipients/:name': [{ allowed: admin, url: `${acme}/recipients/none` }],
  'GET /rules': [{ allowed: audit }],
  'PUT /rules/:subject': [{ allowed: admin, url: '/rules/user:none', body: {} }],
  'DELETE /rules/:subject': [{ allowed: admin, url: '/rules/user:none' }],
  'GET /issuers': [{ allowed: admin }],
  'PUT /issuers/:name': [{ allowed: admin, url: '/issuers/none', body: {} }],
  'DELETE /issuers/:name': [{ allowed: admin, url: '/issuers/none' }],
  'POST /issuers/:name/refresh': [{ allowed: admin, url: '/issuers/none/refresh', body: {} }],
  'GET /auth/sso': [{ allowed: open }],
  'POST /auth/sso/:name/authorize': [{ allowed: open, url: '/auth/sso/none/authorize', body: {} }],
  'POST /auth/sso/:name/device': [{ allowed: open, url: '/auth/sso/none/device', body: {} }],
  'POST /auth/sso/:name/token': [{ allowed: open, url: '/auth/sso/none/token', body: {} }],
  'POST /auth/sso/:name/revoke': [{ allowed: open, url: '/auth/sso/none/revoke', body: {} }],
  'POST /auth/login': [{ allowed: any, body: { nothing: 1 } }],
  'GET /audit': [{ allowed: audit }],
  'GET /cluster/health': [{ allowed: admin }],
  'GET /cluster/settings': [{ allowed: admin }],
  'PUT /cluster/settings': [{ allowed: admin, body: { nothing: 1 } }],
  'POST /cluster/health-checks/test': [{ allowed: admin, body: {} }],
  'GET /cluster/slow-writes': [{ allowed: admin }],
  'GET /cluster/members': [{ allowed: admin }],
  'POST /cluster/members': [{ allowed: admin, body: {} }],
  [`GET ${id}`]: [{ allowed: admin, url: member }],
  [`PUT ${id}`]: [{ allowed: admin, url: member, body: {} }],
  [`DELETE ${id}`]: [{ allowed: admin, url: member }],
  'PUT /cluster/leader': [{ allowed: admin, body: { id: '0123456789abcdef' } }],
  [`GET ${nodes}`]: [{ allowed: admin }],
  [`GET ${nodes}/:key`]: [{ allowed: admin, url: `${nodes}/0123456789abcdef` }],
}

async function startNodeWithKey (t: Test): Promise<FastifyInstance> {
  const names = Object.keys(policy.identities)
  const { app } = await startNode(t, { ...files(t, { tokens: names, policy }).config, consulTenant: 'acme' })
  const send = async (method: HTTPMethods, url: string, payload: object): Promise<void> => {
    const { statusCode } = await app.inject({ method: method as 'POST', url, payload, headers: bearer('all') })
    t.equal(statusCode, 201, url)
  }
  await send('POST', '/tenants', { name: 'acme' })
  await send('POST', `${acme}/collections`, { name: 'settings' })
  await send('POST', '/tenants', { name: 'initech' })
  await send('PUT', `${settings}/keys/k`, { data: 1 })
  return app
}

test('the table in this file contains every route of the node', async (t) => {
  const { app: { access } } = await startNode(t)
  const routes = access.routes.filter(({ method }) => method !== 'HEAD').map(({ method, url }) => `${method} ${url}`)
  t.strictSame(routes.sort(), Object.keys(table).sort(), 'the table in this test contains all routes')
})

test('throws when a route without a valid access rule is added', async (t) => {
  const app = await buildNode(t)
  const handler = async (): Promise<string> => 'ok'
  t.throws(() => app.get('/new', handler), /GET \/new has no valid access rule/)
  t.throws(() => app.get('/new', { config: { role: 'read' } }, handler), /tenant/)
  t.throws(() => app.get('/new', { config: { role: 'admin', tenant: 'path' } }, handler), /no valid access rule/)
  t.throws(() => app.get('/new', { config: { role: 'read', tenant: 'body' } }, handler), /no valid access rule/)
  t.throws(() => app.get('/new', { config: { role: 'read', tenant: 'path' } }, handler), /no :tenant parameter in its path/)
  t.throws(() => app.get('/new', { config: { role: 'owner' as 'admin' } }, handler), /no valid access rule/)
})

for (const identity of identities) {
  test(`allows or rejects each request of ${identity} as listed in the table`, async (t) => {
    let app = await startNodeWithKey(t)
    const initialRevision = app.database.revision
    for (const [route, cases] of Object.entries(table)) {
      // Starts a new node if the previous request changed data.
      if (app.database.revision !== initialRevision) app = await startNodeWithKey(t)
      const [method, path] = route.split(' ') as [HTTPMethods, string]
      for (const { allowed, url = path, body, type } of cases) {
        for (const sent of method === 'GET' ? ['GET', 'HEAD'] : [method]) {
          const before = app.database.revision
          const { statusCode, headers, payload } = await app.inject({
            method: sent as 'GET',
            url,
            headers: { ...(identity === 'anonymous' ? {} : bearer(identity)), ...(type === undefined ? {} : { 'content-type': type }) },
            ...(body === undefined ? {} : { payload: body }),
          })
          const name = `${sent} ${url} ${body === undefined ? '' : JSON.stringify(body)}`
          if (allowed.includes(identity)) {
            t.notOk([401, 403, 429, 500].includes(statusCode), `${name} is allowed: ${statusCode} ${payload.slice(0, 200)}`)
            continue
          }
          t.equal(statusCode, identity === 'anonymous' ? 401 : 403, `${name} is rejected`)
          t.equal(app.database.revision, before, 'writes nothing')
          if (identity === 'anonymous') t.match(headers['www-authenticate'], /^Bearer realm=/)
          if (sent !== 'HEAD' && identity !== 'anonymous') matches(t, JSON.parse(payload), { code: 'FORBIDDEN', identity })
        }
      }
    }
  })
}
