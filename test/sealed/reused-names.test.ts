import assert from 'node:assert/strict'
import t from 'tap'
import { secure } from '../auth/secured.ts'
import type { ApiResponse } from '../support/node.ts'
import { startHook } from '../webhooks/hook.ts'
import { newRecipient } from './keys.ts'

const { node, admin, create: createToken } = await secure(t)
const { publicKey } = newRecipient('billing')

async function bodyOf (request: Promise<ApiResponse>): Promise<any> {
  const { status, body, text } = await request
  assert.ok(status < 300, text)
  return body
}

const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
const keyPath = (tenant: string, key = 'port'): string => `${pathOf(tenant)}/collections/env/keys/${key}`
const create = (name: string) => bodyOf(node.post('/tenants', { name }, admin))
const rename = (tenant: string, name: string) => bodyOf(node.put(pathOf(tenant), { name }, admin))
const remove = (tenant: string) => bodyOf(node.delete(`${pathOf(tenant)}?recursive=true`, admin))
const revert = (tenant: string, revision: number) => bodyOf(node.post(`${pathOf(tenant)}/revert`, { revision }, admin))
const undo = (revision: number) => bodyOf(node.post(`/changes/${revision}/undo`, {}, admin))
const addRecipient = (tenant: string) => bodyOf(node.put(`${pathOf(tenant)}/recipients/billing`, { publicKey }, admin))

async function recipientsOf (tenant: string): Promise<string[]> {
  const { recipients } = await bodyOf(node.get(`${pathOf(tenant)}/recipients`, admin))
  return recipients.map(({ name }: { name: string }) => name)
}

/** Returns the revision of the value. */
async function createWithValue (tenant: string): Promise<number> {
  await create(tenant)
  await bodyOf(node.post(`${pathOf(tenant)}/collections`, { name: 'env' }, admin))
  return (await bodyOf(node.put(keyPath(tenant), { data: 80 }, admin))).revision
}

for (const creator of ['user', 'revert']) {
  t.test(`gives no recipients of a later name to a tenant that a ${creator} creates`, async (t) => {
    const [a, b] = [`a-${creator}`, `b-${creator}`]
    await createWithValue(a)
    const revision = await createWithValue(`${a}/child`)
    await rename(a, b)
    for (const tenant of [b, `${b}/child`]) await addRecipient(tenant)
    await remove(b)
    const deletion = await node.revision()
    if (creator === 'user') await create(a)
    await revert(a, revision)
    t.equal((await bodyOf(node.get(keyPath(a), admin))).data, 80)
    t.strictSame([await recipientsOf(a), await recipientsOf(`${a}/child`)], [[], []])
    await undo(deletion)
    t.strictSame(await recipientsOf(b), ['billing'])
  })
}

t.test('restores recipients with their tenant, but not into a new tenant with its name', async (t) => {
  const revision = await createWithValue('reused')
  await addRecipient('reused')
  await remove('reused')
  await revert('reused', revision)
  t.strictSame(await recipientsOf('reused'), ['billing'])
  await remove('reused')
  await create('reused')
  await revert('reused', revision)
  t.strictSame(await recipientsOf('reused'), [])
})

t.test('gives the recipients to only one of two tenants that restore the same one', async (t) => {
  const revision = await createWithValue('twice')
  await addRecipient('twice')
  await remove('twice')
  await undo(revision + 1)
  await rename('twice', 'first')
  await undo(revision + 1)
  await rename('twice', 'second')
  await revert('twice', revision)
  t.strictSame(await Promise.all(['first', 'second', 'twice'].map(recipientsOf)), [['billing'], [], []])
})

t.test('does not revert a tenant that takes the name after the plan was made', async (t) => {
  const revision = await createWithValue('raced')
  await bodyOf(node.delete('/tenants/raced/collections/env?recursive=true', admin))
  const { raft } = node.app
  const { propose } = raft
  raft.propose = async (...write) => {
    raft.propose = propose
    await rename('raced', 'moved')
    await addRecipient('moved')
    await create('raced')
    return await raft.propose(...write)
  }
  t.equal((await node.post('/tenants/raced/revert', { revision }, admin)).body.code, 'TENANT_NOT_FOUND')
  t.strictSame(await recipientsOf('raced'), [])
})

t.test('applies no rights, limits, hooks or stages of a later name to a reverted tenant', async (t) => {
  const revision = await createWithValue('early')
  await rename('early', 'late')
  const { id } = await bodyOf(node.get('/tenants/late', admin))
  const late = await createToken('late', { read: ['late'] })
  await remove('late')
  const hook = await startHook(t)
  await bodyOf(node.put('/cluster/settings', {
    tenants: [id, 'late'].map((tenant) => ({ tenant, keysMax: 1 })),
    defaultStages: [id, 'late'].map((tenant) => ({ tenant, stages: [{ ring: 'canary', seconds: 60 }] })),
    webhooks: [{ name: 'late', url: hook.url, tenant: 'late' }],
  }, admin))
  await create('early')
  await revert('early', revision)
  t.equal((await node.get(keyPath('early'), late)).status, 403)
  await t.resolves(bodyOf(node.put(keyPath('early', 'second'), { data: 1 }, admin)))
  const changes = [{ type: 'put', tenant: 'early', collection: 'env', key: 'port', data: 81 }]
  t.strictSame((await bodyOf(node.post('/imports', { changes, propose: true, dryRun: true }, admin))).staging, {})
  t.strictSame(hook.calls, [])
})
