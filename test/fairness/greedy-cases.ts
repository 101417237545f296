/** The requests of a caller with `read` and `write` on the tenant `greedy`. */

export interface GreedyRequest {
  path: string
  body?: unknown
  type?: string
}

/** Returns the request with this number. One request of a case must get `status`, which is 200 by default. */
export type GreedyCase = { status?: number, request: (at: number) => GreedyRequest }

export const tenant = '/tenants/greedy'
export const data = `${tenant}/collections/data`
export const large = 'x'.repeat(1_000_000)

const schemas = `${tenant}/collections/checked/schemas`
const place = { tenant: 'greedy', collection: 'data' }
const changes = Array.from({ length: 200 }, (_, at) => ({ ...place, key: `small${at}`, data: at }))
const flags = JSON.stringify(Object.fromEntries(Array.from({ length: 20_000 }, (_, at) => [`u${at}`, {}])))

const get = (path: string, status = 200): GreedyCase => ({ status, request: () => ({ path }) })
const send = (path: string, body: unknown, status = 200): GreedyCase => ({ status, request: () => ({ path, body }) })
const each = (request: GreedyCase['request'], status = 200): GreedyCase => ({ status, request })

const collection = '/tenants/:tenant/collections/:collection'
const key = `${collection}/keys/:key`

/**
 * The cases run in this order. Routes for administrators, auditors and metrics need none, because they refuse the
 * caller.
 */
export const greedyCases: Record<string, GreedyCase> = {
  'GET /changes': get('/changes?tenant=greedy&inherit=true&since=4'),
  'GET /changes/:revision': get('/changes/7'),
  'GET /tenants/:tenant/changes': get(`${tenant}/changes`),
  'GET /snapshot': get('/snapshot?tenant=greedy'),
  [`GET ${collection}/keys`]: get(`${data}/keys`),
  [`GET ${key}`]: get(`${data}/keys/large0?revision=10`),
  [`GET ${key}/text`]: get(`${data}/keys/large0/text`),
  [`GET ${key}/history`]: get(`${data}/keys/large0/history`),
  'GET /tenants/:tenant/history': get(`${tenant}/history`),
  'GET /tenants/:tenant/rollouts': get(`${tenant}/rollouts`),
  'GET /v1/kv/*': get('/v1/kv/data/?recurse'),
  'POST /tenants/:tenant/revert': send(`${tenant}/revert`, { revision: 6, dryRun: true }),
  'POST /changes/:revision/undo': send('/changes/7/undo', { dryRun: true }),
  'POST /tenants': each((at) => ({ path: '/tenants', body: { name: `greedy/t${at}` } }), 201),
  'POST /promotions': send('/promotions', { from: 'greedy', to: 'greedy/t0', dryRun: true }),
  'GET /tenants': get('/tenants'),
  'GET /usage': get('/usage'),
  'GET /tenants/:tenant': get(tenant),
  'GET /tenants/:tenant/recipients': get(`${tenant}/recipients`),
  [`PUT ${collection}/sharing`]: get(`${data}/sharing`),
  [`POST ${collection}/reach`]: send(`${data}/reach`, { keys: changes.slice(0, 100).map((change) => change.key) }),
  [`DELETE ${collection}/sharing`]: get(`${data}/sharing`),
  'PUT /tenants/:tenant': each((at) => ({ path: `${tenant}%2Ft${at}`, body: { name: `greedy/u${at}` } })),
  'DELETE /tenants/:tenant': each((at) => ({ path: `${tenant}%2Fu${at}` })),
  'POST /tenants/:tenant/collections': each((at) => ({ path: `${tenant}/collections`, body: { name: `c${at}` } }), 201),
  'GET /tenants/:tenant/collections': get(`${tenant}/collections`),
  [`GET ${collection}`]: get(data),
  [`DELETE ${collection}`]: each((at) => ({ path: `${tenant}/collections/c${at}` })),
  [`PUT ${key}`]: each((at) => ({ path: `${data}/keys/k${at}`, body: { data: large } }), 201),
  [`PATCH ${key}`]: each((at) => ({ path: `${data}/keys/k${at}`, body: flags, type: 'application/merge-patch+json' })),
  [`PUT ${key}/text`]: each((at) => ({ path: `${data}/keys/k${at}/text`, body: large, type: 'text/plain' })),
  [`DELETE ${key}`]: each((at) => ({ path: `${data}/keys/k${at}` })),
  'PUT /v1/kv/*': send('/v1/kv/data/consul', large.slice(0, 100_000)),
  'DELETE /v1/kv/*': get('/v1/kv/data/consul?recurse'),
  'POST /changes': each(() => ({ path: '/changes', body: changes.map((one) => JSON.stringify(one)).join('\n'), type: 'application/x-ndjson' })),
  'POST /transactions': send('/transactions', { then: changes }),
  'POST /imports': each((at) => ({
    path: '/imports',
    body: at % 2 === 0 ? { changes, dryRun: true } : { changes: [...changes, { ...place, key: 'large0', data: 0 }], propose: true },
  }), 202),
  'GET /proposals': get('/proposals?all=true'),
  'GET /proposals/events': get('/proposals/events?since=0'),
  'GET /proposals/:id': get('/proposals/1'),
  'GET /proposals/:id/effects': get('/proposals/1/effects'),
  'POST /proposals/:id/approve': send('/proposals/1/approve', {}, 403),
  'POST /proposals/:id/reject': send('/proposals/1/reject', {}),
  'POST /proposals/:id/renew': send('/proposals/1/renew', {}, 202),
  'POST /proposals/:id/withdraw': each((at) => ({ path: `/proposals/${at + 2}/withdraw`, body: {} })),
  'PUT /tenants/:tenant/freeze': send(`${tenant}/freeze`, { reason: 'x'.repeat(250) }),
  'PUT /tenants/:tenant/marks/:kind': each((at) => ({ path: `${tenant}%2Fm${at}/marks/git`, body: { ifVersion: 0, parts: Array(8).fill('A'.repeat(60_000)) } })),
  'DELETE /tenants/:tenant/marks/:kind': each((at) => ({ path: `${tenant}%2Fm${at}/marks/folder` })),
  'GET /tenants/:tenant/marks/:kind': get(`${tenant}%2Fm0/marks/git`),
  'GET /tenants/:tenant/left-out': get(`${tenant}/left-out`),
  'GET /protections': get('/protections'),
  'DELETE /tenants/:tenant/freeze': get(`${tenant}/freeze`),
  'GET /rollouts': get('/rollouts?all=true'),
  'GET /rollouts/:id': get('/rollouts/1', 404),
  ...Object.fromEntries(['pause', 'resume', 'abort', 'finish'].map((action) => (
    [`POST /rollouts/:id/${action}`, send(`/rollouts/1/${action}`, {}, 404)]))),
  [`PUT ${collection}/schemas/:pattern`]: each((at) => ({ path: `${schemas}/k${at}`, body: { schema: { description: large.slice(0, 5000) } } })),
  [`GET ${collection}/schemas`]: get(schemas),
  [`GET ${collection}/schemas/:pattern`]: get(`${schemas}/k0`),
  [`POST ${key}/check`]: send(`${tenant}/collections/checked/keys/k0/check`, { data: large }),
  [`DELETE ${collection}/schemas/:pattern`]: each((at) => ({ path: `${schemas}/k${at}` })),
  'POST /tenants/:tenant/consumers': each((at) => ({ path: `${tenant}/consumers`, body: { name: `c${at}`, revision: 4, collections: [`c${at}`] } })),
  'GET /tenants/:tenant/consumers': get(`${tenant}/consumers?since=4`),
  'GET /tenants/:tenant/failing-programs': get(`${tenant}/failing-programs`),
  'GET /consumers': get('/consumers'),
  'POST /verdicts': send('/verdicts', { tenants: Array(10_000).fill('greedy'), since: 4, until: 7 }),
  'POST /leases': send('/leases', { ttlSeconds: 3600 }, 201),
  'GET /leases': get('/leases'),
  'GET /leases/:id': get('/leases/0123456789abcdef', 404),
  'POST /leases/:id/renew': get('/leases/0123456789abcdef/renew', 404),
  'DELETE /leases/:id': get('/leases/0123456789abcdef', 404),
  'POST /tokens': each((at) => ({ path: '/tokens', body: { name: `t${at}`, read: ['greedy'] } }), 201),
  'GET /tokens': get('/tokens'),
  'POST /tokens/:name/rotate': each((at) => ({ path: `/tokens/t${at}/rotate`, body: {} })),
  'DELETE /tokens/:name': each((at) => ({ path: `/tokens/t${at}` })),
  'GET /receipts/:id': get('/receipts/unknown', 404),
  'GET /whoami': get('/whoami'),
  'GET /cluster': get('/cluster'),
  'GET /v1/agent/self': get('/v1/agent/self'),
  'GET /v1/status/leader': get('/v1/status/leader'),
  'GET /livez': get('/livez'),
  'GET /readyz': get('/readyz'),
  'GET /health': get('/health'),
  'GET /openapi.json': get('/openapi.json'),
  'GET /documentation/errors': get('/documentation/errors'),
  'GET /documentation': get('/documentation'),
  'GET /documentation/*': get('/documentation/static/swagger-ui.css'),
  'GET /': get('/'),
  'GET /console/:file': get('/console/missing.js', 404),
  'GET /docs': get('/docs', 302),
  'GET /docs/*': get('/docs/missing.png', 404),
  'GET /auth/sso': get('/auth/sso'),
  // The node has no issuer, and the caller has no password. These cases reach only the checks of the request.
  'POST /auth/login': send('/auth/login', { large }, 400),
  'POST /auth/sso/:name/authorize': send('/auth/sso/missing/authorize', { large }, 400),
  'POST /auth/sso/:name/device': send('/auth/sso/missing/device', { large }, 400),
  'POST /auth/sso/:name/token': send('/auth/sso/missing/token', { large }, 400),
  'POST /auth/sso/:name/revoke': send('/auth/sso/missing/revoke', { large }, 400),
}
