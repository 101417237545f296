import { test } from 'tap'
import { noRights, Rights } from '../../plugins/auth/rights/rights.ts'
import { LockManager } from '../../plugins/locks/manager.ts'
import { Catalog } from '../../storage/rows/catalog.ts'

const segments = (count: number): string => Array.from({ length: count }, () => 'a').join('/')

test('looks up only the possible ancestors of a tenant to check a permission', async (t) => {
  const rights = new Rights({ ...noRights, read: ['b'], write: [segments(16)] })
  const lookups = t.capture(rights.tenants('read') as Set<string>, 'has', Set.prototype.has)
  t.equal(rights.covers('read', segments(8000)), false)
  t.equal(lookups().length, 18)
  t.strictSame([15, 16, 17, 8000].map((count) => rights.covers('write', segments(count))), [false, true, true, true])
})

test('locks only the possible ancestors of a tenant', async (t) => {
  const manager = new LockManager({ catalog: () => new Catalog(), waitSeconds: 1, waitersMax: 1 })
  const draft = { kind: 'write' as const, compare: [], then: [{ type: 'put' as const, tenant: segments(256) }] }
  manager.acquire({ draft, requestId: 'request', pass: () => {}, refuse: () => {} })
  t.equal(manager.resources().length, 17)
})
