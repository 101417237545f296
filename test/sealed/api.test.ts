import { join } from 'node:path'
import t from 'tap'
import { versionRefusal } from '../../model/cluster-version.ts'
import { seal } from '../../model/sealed/cipher.ts'
import type { Recipient } from '../../model/sealed/recipient.ts'
import type { AccessCommand } from '../../model/types.ts'
import { renumber } from '../../plugins/raft/recovery/renumber.ts'
import { unusedRecipient } from '../../storage/read/recipients.ts'
import { run } from '../app/command.ts'
import { secure } from '../auth/secured.ts'
import { matches } from '../support/matches.ts'
import { startNode, type ApiResponse } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { newRecipient } from './keys.ts'

const { node, admin, create } = await secure(t)
const [offline, billing] = [newRecipient('offline'), newRecipient('billing')]
const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
const add = (tenant: string, { name, publicKey }: Recipient, caller = admin): Promise<ApiResponse> => (
  node.put(`${pathOf(tenant)}/recipients/${name}`, { publicKey }, caller))
const namesOf = async (tenant: string, at = node): Promise<string[]> => (
  (await at.get(`${pathOf(tenant)}/recipients`, admin)).body.recipients.map((each: any) => `${each.name} of ${each.tenant}`))
const put = (tenant: string, key: string, data: unknown): Promise<ApiResponse> => (
  node.put(`${pathOf(tenant)}/collections/env/keys/${key}`, { data }, admin))
const sealed = async (key: string): Promise<unknown> => JSON.parse(await seal('"x"', { collection: 'env', key }, [offline]))

for (const name of ['acme', 'acme/production', 'acme/production/eu', 'acme/staging', 'acme/old']) {
  await node.post('/tenants', { name }, admin)
  await node.post(`${pathOf(name)}/collections`, { name: 'env' }, admin)
}
await add('acme', offline)
await add('acme/production', billing)

t.test('lists the recipients of a tenant and its ancestors', async (t) => {
  t.strictSame(await namesOf('acme/production/eu'), ['offline of acme', 'billing of acme/production'])
  t.strictSame(await namesOf('acme/staging'), ['offline of acme'])
  await node.post('/tenants', { name: 'acme/production/canary', ring: true }, admin)
  t.strictSame(await namesOf('acme/production/canary'), await namesOf('acme/production'))
})

t.test('shows recipients to those who read, write or propose, and lets only administrators change them', async (t) => {
  for (const role of ['read', 'write', 'propose']) {
    const caller = await create(role, { [role]: ['acme/production'] })
    const statuses = [
      await node.get('/tenants/acme%2Fproduction/recipients', caller), await node.get('/tenants/acme/recipients', caller),
      await node.get('/tenants/missing/recipients', caller), await add('acme/production', newRecipient('own'), caller),
    ].map(({ status }) => status)
    t.strictSame(statuses, [200, 403, 403, 403], role)
  }
})

t.test('audits each change once, and never replaces a key', async (t) => {
  const temporary = newRecipient('temporary')
  const { body: { keyId } } = await add('acme', temporary)
  t.equal((await add('acme', temporary)).status, 200)
  t.equal((await add('acme', newRecipient('temporary'))).body.code, 'RECIPIENT_EXISTS')
  t.equal((await node.delete('/tenants/acme/recipients/temporary', admin)).status, 204)
  const record = { identity: 'token:admin', target: 'temporary', details: { tenant: 'acme', keyId } }
  matches(t, (await node.get('/audit?limit=2', admin)).body.records, [{ ...record, action: 'recipient-delete' }, { ...record, action: 'recipient-add' }])
})

t.test('rejects a private key and a point that is not on the curve', async (t) => {
  const refusal = await add('acme', { name: 'wrong', publicKey: billing.privateKey })
  t.strictSame([refusal.status, refusal.text.includes(billing.privateKey.d)], [400, false])
  t.match((await add('acme', { name: 'wrong', publicKey: { ...billing.publicKey, y: offline.publicKey.y } })).text, /not a point/)
})

t.test('accepts 16 of many concurrent recipients', async (t) => {
  await node.post('/tenants', { name: 'crowded' }, admin)
  const responses = await Promise.all(Array.from({ length: 20 }, (_, at) => add('crowded', newRecipient(`r${at}`))))
  t.equal(responses.filter(({ status }) => status === 200).length, 16)
})

t.test('keeps recipients through a rename and an undone deletion, but not for a new tenant with the name', async (t) => {
  const { access, catalog } = node.app.database
  await add('acme/old', billing)
  await node.put(pathOf('acme/old'), { name: 'acme/new' }, admin)
  await node.delete(`${pathOf('acme/new')}?recursive=true`, admin)
  t.equal(unusedRecipient(access, catalog)?.name, 'billing')
  t.equal((await node.post(`/changes/${await node.revision()}/undo`, {}, admin)).status, 200)
  t.strictSame(await namesOf('acme/new'), ['offline of acme', 'billing of acme/new'])
  t.equal(unusedRecipient(access, catalog), undefined)
  await node.delete(`${pathOf('acme/new')}?recursive=true`, admin)
  await node.post('/tenants', { name: 'acme/new' }, admin)
  t.strictSame(await namesOf('acme/new'), ['offline of acme'])
})

t.test('needs cluster version 3, and follows its tenant in a recovery', async (t) => {
  const recipient = { name: 'billing', publicKey: billing.publicKey, tenantId: 12, keyId: 'id' }
  const command: AccessCommand = { kind: 'access', timestamp: 0, epoch: 0, change: { action: 'recipient-add', tenant: 'acme', recipient } }
  t.equal(versionRefusal(command, 2)?.code, 'CLUSTER_VERSION_TOO_LOW')
  matches(t, renumber(command, 10, 100), { change: { recipient: { tenantId: 102 } } })
})

t.test('restores recipients from a backup', async (t) => {
  const [file, dataDir] = [join(tempDir(t), 'all.backup'), join(tempDir(t), 'data')]
  await run(t, ['backup', '--url', node.url, '--token', admin.authorization.slice(7), file])
  await run(t, ['restore', file, '--data-dir', dataDir])
  t.strictSame(await namesOf('acme/production', await startNode(t, { dataDir })), ['offline of acme', 'billing of acme/production'])
})

t.test('promotes no key that is sealed in either tenant', async (t) => {
  await put('acme/staging', 'A', await sealed('A'))
  await put('acme/staging', 'B', 'for tests')
  await put('acme/staging', 'PORT', 80)
  for (const key of ['B', 'C']) await put('acme/production', key, await sealed(key))
  const { body } = await node.post('/promotions', { from: 'acme/staging', to: 'acme/production', delete: true }, admin)
  matches(t, body, { sealedCount: 3, sealed: [{ key: 'A' }, { key: 'B' }, { key: 'C' }], changes: [{ key: 'PORT' }] })
})

t.test('requires sealing with a schema, and never repeats the value', async (t) => {
  const setSchema = (pattern: string, schema: object): Promise<ApiResponse> => (
    node.put(`/tenants/acme/collections/env/schemas/${pattern}`, { schema }, admin))
  await put('acme/staging', 'OLD_PASSWORD', 'hunter2')
  const refusals = [await setSchema('*_PASSWORD', { 'x-sealed': true })]
  await put('acme/staging', 'OLD_PASSWORD', await sealed('OLD_PASSWORD'))
  t.equal((await setSchema('*_PASSWORD', { 'x-sealed': true })).status, 200)
  // The fault of this schema would quote the value.
  await setSchema('DB_*', { type: 'object', maxProperties: 1 })
  const valid = await sealed('DB_PASSWORD') as object
  t.equal((await put('acme/production', 'DB_PASSWORD', valid)).status, 201)
  for (const data of ['hunter2', { hunter2: 1 }, { $sealed: 'hunter2' }, { ...valid, password: 'hunter2' }, await sealed('OTHER')]) {
    refusals.push(await put('acme/production', 'DB_PASSWORD', data))
  }
  for (const { status, body, text } of refusals) {
    matches(t, { status, violations: body.violations }, { status: 422, violations: [{ rule: 'x-sealed' }] })
    t.notMatch(text, /hunter2/)
  }
  for (const schema of [{ 'x-sealed': 'true' }, { properties: { password: { 'x-sealed': true } } }]) {
    t.equal((await setSchema('db', schema)).body.code, 'INVALID_SCHEMA')
  }
})
