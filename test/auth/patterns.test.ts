import assert from 'node:assert/strict'
import t from 'tap'
import { put } from '../proposals/team.ts'
import { files, bearer } from './files.ts'
import { secure, type Credentials } from './secured.ts'

const policy = { anonymous: { metrics: true }, identities: { ci: { read: ['*'], write: ['*'], admin: true } } }
const { node, admin, create } = await secure(t, files(t, { tokens: ['ci'], policy }).config, { caller: bearer('ci') })
const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
const stages = [{ ring: 'canary', seconds: 600 }]

async function accepted (request: Promise<{ status: number, text: string, body: any }>): Promise<any> {
  const { status, text, body } = await request
  assert.ok(status < 300, text)
  return body
}

const send = (changes: object[], fields = {}): Promise<any> => accepted(node.post('/imports', { changes, ...fields }, admin))

// No role of a caller below matches a tenant in `hidden`. Each of its names and texts contains this word.
const tenants = ['acme', 'acme/staging', 'acme/staging/web', 'hidden', 'hidden/production']
const { revision } = await send([
  ...tenants.flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }]),
  { type: 'tenant-create', tenant: 'hidden/canary', ring: true },
  put('K', 1, 'hidden'),
])
await accepted(node.put('/tenants/hidden/collections/env/schemas/K', { schema: { title: 'hidden' } }, admin))
await accepted(node.post(`${pathOf('hidden/production')}/consumers`, { name: 'hidden', revision: 1, rejected: { revision, reason: 'hidden' } }, admin))
const rollout = await send([put('K', 2, 'hidden'), put('K', 2, 'acme/staging')], { stages })
for (const tenant of tenants) {
  await accepted(node.put(`${pathOf(tenant)}/protection`, { stages }, admin))
  await accepted(node.put(`${pathOf(tenant)}/freeze`, { reason: `incident in ${tenant}` }, admin))
}

async function guardedFor (caller: Credentials): Promise<string[]> {
  const { protections, freezes } = await accepted(node.get('/protections', caller))
  const namesOf = (entries: Array<{ tenant: string }>): string[] => entries.map(({ tenant }) => tenant)
  assert.deepEqual(namesOf(freezes), namesOf(protections))
  return namesOf(freezes)
}

t.test('lists the protections and freezes of an ancestor only if the caller knows its name', async (t) => {
  const all = tenants.slice(0, 3)
  const cases: Array<[object, string[]]> = [
    [{ read: ['*/staging'] }, all],
    [{ write: ['*/staging'] }, all],
    [{ propose: ['*/*/web'] }, all],
    [{ approve: ['*/staging/web'] }, all],
    [{ read: ['*/*/missing'] }, []],
    [{ read: ['acme/*/missing'] }, ['acme']],
    [{ read: ['acme/staging/missing'] }, ['acme', 'acme/staging']],
  ]
  for (const [at, [rights, expected]] of cases.entries()) {
    t.strictSame(await guardedFor(await create(`case-${at}`, rights)), expected, JSON.stringify(rights))
  }
})

t.test('names no hidden tenant in any read of a caller with patterns', async (t) => {
  const own = ['*/staging']
  const caller = await create('developer', { read: own, write: own, approve: own })
  const { id: hiddenId } = await accepted(node.get('/tenants/hidden', admin))
  const queries = ['', '?all=true', '?descendants=true', '?inherit=true', '?since=0']
  const routes = node.app.access.routes.filter(({ method, role }) => method === 'GET' && role !== 'open')
  const paths = new Set(routes.flatMap(({ url }) => ['acme%2Fstaging', hiddenId].map((tenant) => {
    const params: Record<string, unknown> = { tenant, collection: 'env', id: rollout.id, revision }
    return url.replace(/:(\w+)/g, (_, name) => String(params[name] ?? 'K'))
  })))
  const answered = new Set<string>()
  for (const path of paths) {
    for (const { status, text } of await Promise.all(queries.map((query) => node.get(path + query, caller)))) {
      if (status === 200) answered.add(path)
      assert.doesNotMatch(text, /hidden/, path)
    }
  }
  const expected = ['/protections', '/metrics', '/consumers', '/rollouts', '/changes', '/tenants', '/usage']
  t.strictSame(expected.filter((path) => !answered.has(path)), [])
})

t.test('names no hidden tenant in the refusal of a write', async (t) => {
  const caller = await create('writer', { read: ['*/staging'], write: ['*/staging'] })
  const { id } = await accepted(node.get('/tenants/hidden', admin))
  const refusals = await Promise.all([
    node.post('/imports', { changes: [put('OTHER', 3, 'acme/staging')] }, caller),
    node.post('/imports', { changes: [put('OTHER', 3, id)] }, caller),
    node.delete(`/tenants/${id}/freeze`, caller),
    node.post(`/rollouts/${rollout.id}/abort`, {}, caller),
    node.post(`/changes/${revision}/undo`, {}, caller),
  ])
  t.strictSame(refusals.map(({ body }) => body.code), ['TENANT_FROZEN', 'FORBIDDEN', 'FORBIDDEN', 'PROPOSAL_NOT_FOUND', 'FORBIDDEN'])
  for (const { text } of refusals) t.notMatch(text, 'hidden')
})
