/* The field `isRevert` of an import. test/tree/git-units.test.ts has the jobs that use it. */
import t from 'tap'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, create, write, valueOf } = await startTeam(t)

const revert = (changes: object[], fields = {}, caller = admin) => node.post('/imports', { changes, isRevert: true, ...fields }, caller)
const refused = { status: 409, body: { code: 'REVERT_REFUSED' } }
const service = `${production}/shop`
const inService = { tenant: service, collection: 'env' }

await write(put('A', 1), put('B', 1), put('A', 1, 'acme/staging'), put('OLD', 1),
  { type: 'tenant-create', tenant: service }, { type: 'collection-create', ...inService }, put('C', 1, service))
await write(put('A', 2), put('B', 2), put('A', 2, 'acme/staging'))
await write({ type: 'delete', ...inService, key: 'C' }, { type: 'collection-delete', ...inService }, { type: 'tenant-delete', tenant: service })
await write({ type: 'collection-update', tenant: production, collection: 'env', pattern: 'A', schema: { maximum: 9 } })
await write(put('OLD', 2))
await write(put('OLD', 3))
await node.put(`/tenants/${encodeURIComponent(production)}/freeze`, { reason: 'Incident 212' }, admin)

t.test('refuses a part of a write, a further change, a temporary value and an older value', async (t) => {
  matches(t, await revert([put('A', 1)]), refused)
  matches(t, await revert([put('A', 1), put('B', 1), put('NEW', 1)]), refused)
  matches(t, await revert([put('A', 1), { ...put('B', 1), ttlSeconds: 60 }]), refused)
  matches(t, await revert([put('OLD', 1)]), refused)
  matches(t, await revert([put('A', 1), put('B', 1)], { rollout: true }), refused)
  t.strictSame([await valueOf(production, 'A'), await valueOf(production, 'OLD')], [2, 3])
})

t.test('refuses an idempotency key, because a retry would not get the first outcome', async (t) => {
  const changes = [put('A', 1), put('B', 1)]
  matches(t, await revert(changes, {}, { ...admin, 'idempotency-key': 'one' } as typeof admin), refused)
  t.equal(await valueOf(production, 'A'), 2)
})

t.test('needs the role read, and for a write also the role write', async (t) => {
  const changes = [put('A', 1), put('B', 1)]
  const reader = await create('reader', { read: [production] })
  matches(t, await revert(changes, { dryRun: true }, reader), { status: 200 })
  matches(t, await revert(changes, {}, reader), { status: 403 })
  matches(t, await revert(changes, {}, await create('writer', { write: [production] })), { status: 403 })
})

t.test('passes a freeze with the part of a write in a tenant, a deleted tenant and a schema', async (t) => {
  const changes = [
    put('A', 1), put('B', 1),
    { type: 'tenant-create', tenant: service }, { type: 'collection-create', ...inService }, put('C', 1, service),
    { type: 'collection-update', tenant: production, collection: 'env', pattern: 'A', schema: null },
  ]
  matches(t, await node.post('/imports', { changes }, admin), { body: { code: 'TENANT_FROZEN' } })
  matches(t, await revert(changes), { status: 200 })
  t.strictSame([await valueOf(production, 'A'), await valueOf(service, 'C'), await valueOf('acme/staging', 'A')], [1, 1, 2])
})
